// Refuses a value that the leader's store would take, but that of another node would not.
//
// Threads: a pure function.
#pragma once

#include <cstdint>
#include <string>

#include "ring/model/batch.h"

namespace kvferry::convergence {

/// An item of memcached or of the embedded store takes at most this much beside its key and value.
inline constexpr std::uint64_t kItemOverheadBytesMax = 128;

/// Returns the error reply for a write that carries a value above LogWork::peer_item_bytes_max,
/// and otherwise "". It does not see a value that the store computes, as for APPEND.
std::string peer_limit_error(const LogRequest& request, std::uint64_t peer_item_bytes_max,
                             bool is_redis);

}  // namespace kvferry::convergence
