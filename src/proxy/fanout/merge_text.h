// The error replies to Redis commands that were divided among several servers.
//
// Threads: Any. The functions allocate, so they are meant for failures only.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "proxy/backend/options.h"

namespace kvferry::fanout {

/// The maximum length of an error line, including its line end.
inline constexpr std::size_t kFailureLineBytesMax = 512;

/// The outcome of a divided command, some of whose parts failed.
struct PartialResult {
  std::string_view command;          // Its name in the command table.
  std::size_t done = 0;              // The number of shards that succeeded.
  std::size_t total = 0;             // The number of shards involved.
  std::int64_t counted = 0;          // The sum of their integer replies.
  std::string_view first_failure{};  // The whole reply of the first failed shard.
};

/// Returns the PARTIAL error for `result`, in the pool's error style.
std::string partial_line(const backend::PoolOptions& options, const PartialResult& result);

/// Returns the text of an error reply ("-ERR x\r\n" or "!5\r\nERR x\r\n"), without its framing.
/// The result points into `reply`.
std::string_view error_text(std::string_view reply) noexcept;

/// Returns the client's error for a part that failed with `reply`: that reply, or twemproxy's text.
/// The result may point into `reply`.
std::string_view part_failure(const backend::PoolOptions& options, std::string_view reply) noexcept;

/// A part's reply has the wrong type for the command.
std::string bad_part_line(const backend::PoolOptions& options);
/// A part's reply was truncated.
std::string lost_part_line(const backend::PoolOptions& options);
/// The parts together exceed `max_merge_bytes`.
std::string too_large_line(const backend::PoolOptions& options);
/// The parts would use memory that is reserved for small requests (merge_limit.h).
std::string no_memory_line(const backend::PoolOptions& options);

}  // namespace kvferry::fanout
