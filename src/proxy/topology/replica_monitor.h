// ReplicaMonitor: wraps a source, and adds what the servers themselves report to its layouts.
// A source discovers a pool's servers, and reports them by shard as a layout.
//
// Replicas are always asked for INFO replication, because a client's READONLY can use them under
// any read policy. Primaries are asked for a limit on lag, and when a replica's answer leaves open
// whether it follows them. A zone is asked for only if the pool uses zones and the configuration
// gives the server none, and only once per connection.
//
// A replica can restart between two polls, so the workers also check each new connection
// (proxy/backend/greeting.h).
//
// Threads: control.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "core/net/timer.h"
#include "proxy/topology/layout.h"
#include "proxy/topology/node_connection.h"
#include "proxy/topology/replica_state.h"
#include "proxy/topology/reply_value.h"
#include "proxy/topology/source.h"
#include "proxy/topology/warnings.h"

namespace kvferry::topology {

/// With a limit on lag, the servers are asked at least this often.
inline constexpr base::Millis kLagCheckIntervalMax{1000};

class ReplicaMonitor final : public Source {
 public:
  using Factory = std::function<std::unique_ptr<Source>(SourceContext context)>;

  /// Calls `make_inner` once, before it returns, to create the wrapped source.
  ReplicaMonitor(SourceContext context, const Factory& make_inner);

  void start() override { inner_->start(); }
  void refresh() override { inner_->refresh(); }
  void confirm() override { inner_->confirm(); }
  void on_server_failed(const placement::ServerOptions& server) override;
  SourceMemory memory() const override { return inner_->memory(); }
  SentinelCount sentinels() const override { return inner_->sentinels(); }

 private:
  struct Server {
    std::unique_ptr<NodeConnection> connection;
    bool is_replica = false;
    std::string primary_key;  // Of the last known primary of a replica.
    bool has_state = false;   // Its last answer is in `as_replica`.
    bool refuses_info = false;
    std::string problem;  // It applies to a replica without a state.
    ReplicaRecord as_replica;
    PrimaryRecord as_primary;
    std::string zone;
  };

  void on_layout(Layout layout);
  void on_success();
  /// `primary` is the primary of a replica, which may be unknown. It is null for a primary.
  void watch(std::map<std::string, Server>& watched, const placement::ServerOptions& options,
             const placement::ServerOptions* primary);
  bool needs_zone(const placement::ServerOptions& server) const;
  void poll();
  void ask(Server& server);
  void on_answer(Server& server, base::SteadyTime time, const NodeConnection::Answer& answer);
  void take_state(Server& server, base::SteadyTime time, const ReplyValue& info);
  void note_alive(Server& primary, base::SteadyTime time);
  bool is_asking() const;
  /// Reports the layout if the answers have changed it.
  void conclude();
  Layout annotated() const;
  void report(Layout layout);

  SourceContext context_;
  Warnings warnings_;
  net::Timer poll_timer_;
  net::Timer slow_timer_;
  std::map<std::string, Server> servers_;  // By address.
  Layout found_;                           // As the inner source has reported it.
  std::optional<Layout> reported_;
  std::vector<std::string> unmatched_zones_;  // The patterns that the log has named.
  std::unique_ptr<Source> inner_;
};

}  // namespace kvferry::topology
