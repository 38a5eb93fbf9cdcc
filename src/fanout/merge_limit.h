// How much of the replies of several Redis servers may be kept until they are merged.
//
// A merge needs all of its parts, so none can be paused, and one client may have a thousand merges
// in flight. Large ones are therefore given up before the memory limit is reached: the last quarter
// of it stays for requests that keep little.
// Threads: that of the block pool.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "backend/options.h"
#include "base/byte_chain.h"
#include "fanout/merge_text.h"

namespace kvferry::fanout {

/// So much a merge may keep however little memory there is.
inline constexpr std::size_t kMergeBytesMin = std::size_t{16} * 1024;

/// Why a merge is given up.
enum class MergeRefusal : std::uint8_t { None, TooLarge, NoMemory };

/// What speaks against one merge keeping `bytes` in all.
inline MergeRefusal judge_merge(const backend::PoolOptions& options, base::BlockPool& blocks,
                                std::size_t bytes) noexcept {
  if (bytes > options.redis.max_merge_bytes) {
    return MergeRefusal::TooLarge;
  }
  if (bytes <= kMergeBytesMin) [[likely]] {
    return MergeRefusal::None;
  }
  // What one merge has given up stays charged for a while. It lets the others come to their end.
  const std::size_t limit = blocks.budget().limit_bytes();
  const bool is_scarce =
      limit != 0 && blocks.budget().used_bytes() >= limit - limit / 4 + blocks.spare_bytes();
  return is_scarce ? MergeRefusal::NoMemory : MergeRefusal::None;
}

/// The error that a client gets in the place of the merged reply; `refusal` is not None.
inline std::string merge_refusal_line(const backend::PoolOptions& options, MergeRefusal refusal) {
  return refusal == MergeRefusal::TooLarge ? too_large_line(options) : no_memory_line(options);
}

}  // namespace kvferry::fanout
