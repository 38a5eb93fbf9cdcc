// EvictionGuard: keeps the reads of a copy from making its source evict keys, and tells a resize
// that a server has evicted some.
//
// Redis counts the replies that it buffers against `maxmemory`. The guard therefore tells the side
// how much memory is free, which bounds each request, and fails the side if a server evicts keys
// after all. A cache that was full and evicting from the start is exempt from that failure, because
// its own writers cause evictions all the time.
//
// Threads: one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "server/cli/copy/side.h"
#include "server/cli/copy/survey.h"

namespace kvferry::cli {

class EvictionGuard {
 public:
  /// Fails `source` if a server has evicted keys since the first call, or is nearly full when it is
  /// first seen. A server that was already evicting is exempt. Call it before the first read, and
  /// after each survey.
  void check(Side& source, const SurveyedServers& servers);
  /// Returns how many keys the server has evicted since it was first seen, unless it is exempt.
  std::optional<std::uint64_t> count_evicted(const ServerFacts& facts);

  bool has_seen_evictions() const noexcept { return has_seen_evictions_; }
  /// Returns a warning if a server is exempt, and otherwise an empty text.
  std::string warning() const;

 private:
  /// The count of evicted keys at the first survey, by run id. An exempt server has none.
  std::map<std::string, std::optional<std::uint64_t>> first_evictions_;
  bool has_seen_evictions_ = false;
};

/// Fails the side unless it can buffer a reply of `bytes` for `key`.
void require_free_bytes(Side& side, std::string_view key, std::uint64_t bytes);

}  // namespace kvferry::cli
