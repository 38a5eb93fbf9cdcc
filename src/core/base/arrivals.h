// Tells the process that a large message is arriving, on any thread and from any source.
//
// Handling such a message pauses its thread, and a ring's node warns its peers of that beforehand.
//
// Threads: any.
#pragma once

#include <cstddef>

namespace kvferry::base {

/// Copying a message of this size takes long enough for others to notice.
inline constexpr std::size_t kLargeMessageBytes = std::size_t{4} << 20;

/// Reports that an incomplete message has grown to `bytes`.
void note_arrival(std::size_t bytes) noexcept;
/// Returns the largest size that was reported since the last call, or 0.
std::size_t take_largest_arrival() noexcept;

}  // namespace kvferry::base
