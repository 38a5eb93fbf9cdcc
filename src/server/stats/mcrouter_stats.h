// McrouterStats answers `stats all` and `stats servers` under mcrouter's names, for its exporters.
// docs/reference/commands.md says where a figure means something else than in mcrouter.
//
// Source:  mcrouter at commit 9d7f4342.
// Threads: Any thread may call it. A lock guards its own members, never the counters.
#pragma once

#include <cstdint>
#include <ctime>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

#include "config/model.h"
#include "server/stats/stats_registry.h"

namespace kvferry::stats {

/// A rate is the average since a report that is at least this old, or else since the start.
inline constexpr std::time_t kMcrouterRateSeconds = 60;

class McrouterStats {
 public:
  /// Both must outlive this object. `settings` is the configuration at the start.
  McrouterStats(StatsRegistry& registry, const config::Model& settings)
      : registry_(registry), settings_(settings) {}

  /// Appends the whole reply. Returns false for other `words`, and if the server does not stand in
  /// for mcrouter.
  bool compose(std::string_view words, std::string& out);
  void on_reload(bool has_succeeded);

 private:
  using Counts = std::map<std::string, std::uint64_t>;

  struct Sample {
    std::time_t at = 0;
    Counts counts{};
  };

  void append_process(const config::McrouterCompat& compat, std::string& out);
  void append_counts(std::string& out);
  void append_server_totals(std::string& out);
  void append_servers(std::string& out);

  StatsRegistry& registry_;
  const config::Model& settings_;
  std::mutex mutex_;
  const std::time_t started_at_ = std::time(nullptr);
  std::time_t reload_tried_at_ = started_at_;
  std::time_t loaded_at_ = started_at_;
  std::uint64_t reload_failures_ = 0;
  Sample older_{started_at_};
  Sample newer_{started_at_};
};

}  // namespace kvferry::stats
