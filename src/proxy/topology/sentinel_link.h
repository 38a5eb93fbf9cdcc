// SentinelLink: the queries and the subscription to one Sentinel, and what it has last reported.
//
// A report outlives the connection. An unreachable Sentinel therefore still outweighs one that
// lags behind it.
//
// Threads: control.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/placement/server_options.h"
#include "proxy/topology/node_connection.h"
#include "proxy/topology/sentinel_replies.h"
#include "proxy/topology/source.h"
#include "proxy/topology/warnings.h"

namespace kvferry::topology {

class SentinelLink {
 public:
  /// `on_change` runs after each query and each +switch-master, and may destroy the link.
  /// `context` and `warnings` must outlive the link.
  SentinelLink(const SourceContext& context, const placement::ServerOptions& server,
               Warnings& warnings, std::function<void()> on_change);

  /// Starts a query unless one is running, and checks or renews the subscription.
  void poll();

  const placement::ServerOptions& server() const { return queries_.server(); }
  const std::string& label() const { return label_; }
  /// Empty until it has answered, and for Sentinels before Redis 6.2.
  const std::string& id() const { return id_; }
  bool is_asking() const { return queries_.is_busy(); }
  /// Whether its first query has ended.
  bool was_asked() const { return was_asked_; }

  // `master` is an index into TopologyOptions::masters.
  /// Returns null if there is none.
  /// Do not keep the pointer, because a later answer or forget() replaces the report.
  const MasterReport* report(std::size_t master) const;
  /// Why the last query gave no report, or an empty text.
  const std::string& problem(std::size_t master) const { return masters_[master].problem; }
  void forget(std::size_t master) { masters_[master].report.reset(); }

 private:
  struct Master {
    std::optional<MasterReport> report;
    std::string problem;
    bool has_switched = false;  // The running query began before a +switch-master.
  };

  void query();
  void on_answer(const NodeConnection::Answer& answer);
  void subscribe();
  void on_event(std::string_view channel, std::string_view payload);

  const SourceContext& context_;
  Warnings& warnings_;
  std::function<void()> on_change_;
  std::string label_;
  std::string id_;
  NodeConnection queries_;
  NodeConnection events_;
  std::vector<Master> masters_;
  bool was_asked_ = false;
  bool is_outdated_ = false;  // An event has arrived during the running query.
};

}  // namespace kvferry::topology
