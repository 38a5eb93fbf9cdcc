// SentinelMaster: the shard of one master, as the most recent Sentinel report describes it.
//
// A reported primary is used only after it has confirmed its role. Until then the shard has no
// primary, so that no write reaches the old one.
//
// Threads: control.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "proxy/backend/topology_options.h"
#include "proxy/topology/layout.h"
#include "proxy/topology/node_connection.h"
#include "proxy/topology/node_rules.h"
#include "proxy/topology/sentinel_replies.h"
#include "proxy/topology/source.h"
#include "proxy/topology/warnings.h"

namespace kvferry::topology {

class SentinelMaster {
 public:
  /// The references outlive the master. `on_change` runs after each check of the role.
  SentinelMaster(const SourceContext& context, const NodeRules& rules, Warnings& warnings,
                 const backend::ServerGroup& group, std::function<void()> on_change);

  /// Takes over a report, and checks the role of its primary if that is a new one.
  void follow(const MasterReport& report);
  /// Checks the role again, unless a check is running.
  void check();

  const Shard& shard() const { return shard_; }
  /// The primary of the report that it follows. The host is empty before the first report.
  const ReportedAddress& reported() const { return reported_; }
  bool is_checking() const { return connection_ != nullptr && connection_->is_busy(); }
  bool has_primary() const { return !shard_.primary.host.empty(); }
  /// Whether the shard has a primary, or replicas of a primary that does not answer.
  bool can_serve() const { return has_primary() || (silent_since_ && !shard_.replicas.empty()); }
  bool is_settled() const { return has_primary() && !is_failing_; }
  /// Whether the reported primary has last said that it is a replica.
  bool is_demoted() const { return is_demoted_; }
  /// Since when no check has reached the reported primary. Empty if the last check has.
  std::optional<base::SteadyTime> silent_since() const { return silent_since_; }
  /// Why the reported primary is not in use, or an empty text.
  const std::string& problem() const { return problem_; }

 private:
  void switch_to(const ReportedAddress& primary);
  void take_replicas(const std::vector<ReportedReplica>& replicas);
  void on_role(const NodeConnection::Answer& answer);

  const SourceContext& context_;
  const NodeRules& rules_;
  Warnings& warnings_;
  std::function<void()> on_change_;
  Shard shard_;
  ReportedAddress reported_;
  std::unique_ptr<NodeConnection> connection_;  // To the reported primary, if that is allowed.
  std::string problem_;
  std::optional<base::SteadyTime> silent_since_;
  bool is_failing_ = false;
  bool is_demoted_ = false;
};

}  // namespace kvferry::topology
