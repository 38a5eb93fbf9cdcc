// The limits on the replies of several Redis servers that are buffered for a merge.
//
// A merge needs all of its parts, so none can be paused, and one client may have a thousand merges
// in flight. Large merges therefore fail before the memory limit is reached, which reserves its
// last quarter for small requests.
//
// Threads: That of the block pool.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "core/base/byte_chain.h"
#include "proxy/backend/options.h"
#include "proxy/fanout/merge_text.h"

namespace kvferry::fanout {

/// A merge may always buffer this much, however little memory is left.
inline constexpr std::size_t kMergeBytesMin = std::size_t{16} * 1024;

enum class MergeRefusal : std::uint8_t { None, TooLarge, NoMemory };

/// Returns why one merge may not buffer `bytes` in total, or None if it may.
inline MergeRefusal judge_merge(const backend::PoolOptions& options, base::BlockPool& blocks,
                                std::size_t bytes) noexcept {
  if (bytes > options.redis.max_merge_bytes) {
    return MergeRefusal::TooLarge;
  }
  if (bytes <= kMergeBytesMin) [[likely]] {
    return MergeRefusal::None;
  }
  // The blocks of a failed merge stay charged for a while, and other merges can finish in them.
  const std::size_t limit = blocks.budget().limit_bytes();
  const bool is_scarce =
      limit != 0 && blocks.budget().used_bytes() >= limit - limit / 4 + blocks.spare_bytes();
  return is_scarce ? MergeRefusal::NoMemory : MergeRefusal::None;
}

/// Returns the error that replaces the merged reply. `refusal` must not be None.
inline std::string merge_refusal_line(const backend::PoolOptions& options, MergeRefusal refusal) {
  return refusal == MergeRefusal::TooLarge ? too_large_line(options) : no_memory_line(options);
}

}  // namespace kvferry::fanout
