// The contract between a session and a target that serves a multi-key get one key at a time.
// A session is one client connection, and a target is the pool, route or ring that serves it.
#pragma once

#include <cstdint>

namespace kvferry::call {

/// A target keeps at most this many keys of one get in flight, so that a single request cannot fill
/// a backend's queue. The keys of a wider get are still being sent after Target::send() has
/// returned. The session therefore sends no later request until that get is answered; otherwise a
/// later write could overtake the read of its key.
inline constexpr std::uint32_t kGetWindowKeys = 1024;

}  // namespace kvferry::call
