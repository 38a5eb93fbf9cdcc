// SentinelSource: follows the masters that Sentinels monitor.
//
// Every Sentinel is asked and subscribed to on its own, so a slow one delays nothing. For each
// master, the report with the highest config-epoch applies. At equal epochs, as before the first
// failover, the primary that most Sentinels name wins, then the one in use, and then one that is
// not reported as down. A changed layout is reported at once, also between refreshes.
//
// Threads: control.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "core/net/timer.h"
#include "proxy/topology/layout.h"
#include "proxy/topology/node_rules.h"
#include "proxy/topology/refresh_schedule.h"
#include "proxy/topology/sentinel_link.h"
#include "proxy/topology/sentinel_master.h"
#include "proxy/topology/source.h"
#include "proxy/topology/warnings.h"

namespace kvferry::topology {

/// The last report of an unreachable Sentinel gives way to those of the others once its primary has
/// not answered for this long.
inline constexpr base::Seconds kSilentPrimaryPeriod{10};

class SentinelSource final : public Source {
 public:
  explicit SentinelSource(SourceContext context);

  void start() override { schedule_.start(); }
  void refresh() override { schedule_.request(); }
  SourceMemory memory() const override;
  SentinelCount sentinels() const override;

 private:
  /// What the Sentinels say that name one primary at one epoch.
  struct Support {
    std::size_t votes = 0;
    bool is_up = false;  // At least one of them does not report it as failing.
  };

  void add_link(const placement::ServerOptions& server);
  void begin_round();
  void on_change();
  void on_slow();
  Support support_for(std::size_t master, const MasterReport& report) const;
  /// Returns null if no Sentinel has reported that master.
  const MasterReport* best_report(std::size_t master) const;
  /// Returns true if some Sentinels that answer report `master`, but none with the primary in use.
  bool is_disputed(std::size_t master) const;
  void follow_reports();
  void track_sentinels();
  bool is_waiting() const;
  void end_round();
  /// Returns why a master has no confirmed primary, or an empty text.
  std::string problem_of(std::size_t master) const;
  Layout layout() const;

  SourceContext context_;
  NodeRules rules_;
  Warnings warnings_;
  RefreshSchedule schedule_;
  net::Timer slow_timer_;
  std::vector<std::unique_ptr<SentinelLink>> links_;  // The configured ones come first.
  std::vector<std::unique_ptr<SentinelMaster>> masters_;
  bool is_overdue_ = false;    // The refresh has run for kSlowServerWait.
  bool is_following_ = false;  // The first Sentinels have had their time to answer.
  std::optional<Layout> reported_;
};

}  // namespace kvferry::topology
