// RingService: runs the server as a node of a ring, if its configuration makes it one. It connects
// the NodeKeeper to the workers and to the Dynomite-compatible HTTP console, and owns the managed
// server.
//
// Threads: control.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/acl/user_registry.h"
#include "core/admin/admin_server.h"
#include "core/admin/metrics_model.h"
#include "core/base/result.h"
#include "ring/gossip/node_config.h"
#include "ring/managed/managed_server.h"
#include "ring/node/availability.h"
#include "ring/node/backup_record.h"
#include "ring/node/console_guard.h"
#include "ring/node/convergence_console.h"
#include "ring/node/join_gate.h"
#include "ring/node/node_keeper.h"
#include "ring/service/hub.h"
#include "server/runtime/control_context.h"
#include "server/runtime/reload/loaded_files.h"
#include "server/runtime/worker/worker_set.h"
#include "server/stats/stats_registry.h"

namespace kvferry::runtime {

class RingService final : private ring::ConvergenceControl {
 public:
  using OpenHints = std::function<base::Result<std::unique_ptr<convergence::HintQueues>>(
      const ring::ConvergenceOptions&)>;
  struct PortUse {
    std::uint64_t clients = 0;
    std::uint64_t redirects = 0;
  };

  /// The console reports the numbers that `collect_metrics` returns.
  /// The references must outlive the service. `open_hints` opens the queues of the writes
  /// that other nodes have missed.
  RingService(const ControlContext& control, const WorkerSet& workers,
              stats::StatsRegistry& registry, std::function<admin::MetricsModel()> collect_metrics,
              OpenHints open_hints, ring::OpenProvider open_provider)
      : control_(control),
        workers_(workers),
        registry_(registry),
        collect_metrics_(std::move(collect_metrics)),
        open_hints_(std::move(open_hints)),
        open_provider_(std::move(open_provider)) {}

  /// Fails with Unsupported if changing the running server to `node` needs a restart.
  base::Result<void> check_reloadable(const std::optional<ring::NodeConfig>& node) const;
  /// If `node` has a managed store, this checks it and points the node's pool in `model` at its
  /// socket. The server starts only in commit(). At a reload, this tries any new settings.
  base::Result<void> prepare_store(const std::optional<ring::NodeConfig>& node,
                                   config::Model& model);
  /// Gives a running managed server the settings that prepare_store() has tried. That cannot be
  /// undone, so it must be the last step of a reload that can fail.
  base::Result<void> change_store(const std::optional<ring::NodeConfig>& node);
  /// The first call opens the peer port and the console. Later calls read the certificates again.
  /// After an error nothing has changed; after a success the caller must call commit().
  base::Result<void> prepare(const ring::NodeConfig& node);
  /// The first call joins the ring, and must precede the workers' first listeners. Later calls
  /// apply a reloaded configuration.
  void commit(const ring::NodeConfig& node, LoadedFiles files = {},
              ring::ConsoleProtection protection = {});
  /// Leaves the console's listener and the managed server to a successor. The console's connections
  /// stay open.
  void step_down();
  /// A node that is about to stop gives up the leadership of its ranges.
  void set_stopping(bool is_stopping);
  PortUse cluster_port_use() const;
  /// Makes the reports of the next seconds include the loads of the peers.
  void ask_for_loads() const;
  /// Restarts a managed server that has ended, measures the node's load, reviews its settings, and
  /// resolves the peers' names again while the wrong node answers. Call it several times a second.
  void maintain(const acl::UserRegistry& users);
  /// Ends the managed server, unless a successor has it. The workers must have stopped.
  base::Result<void> stop_store(const std::function<bool()>& is_interrupted);

  // Workers report these, and only after commit().
  void on_gossip(std::string_view payload) { node_->on_gossip(payload); }
  void on_contacts(const std::vector<std::string>& hosts) { node_->on_contacts(hosts); }
  void on_peer_failed(const ring::PeerPlace& peer) { node_->on_peer_failed(peer); }
  void on_peer_arrived();

  /// Returns null if the server is not a node of a ring.
  const ring::NodeConfig* config() const { return node_ == nullptr ? nullptr : &node_->config(); }
  /// Returns the current members and levels, or null if the server is not a node of a ring.
  const ring::NodePlan* plan() const { return node_ == nullptr ? nullptr : node_->plan().get(); }
  /// Returns nothing with `convergence: off`.
  std::optional<convergence::Report> convergence_report() const {
    return convergence_ == nullptr ? std::nullopt : std::optional(report());
  }
  /// Returns why /readyz fails, or nothing.
  std::string_view unready_state();
  /// Returns true until the node knows the ring's members and has an address for each peer.
  bool is_discovering() const;
  /// Returns the sum over all workers. The server must be a ring node.
  ring::RingDetails details() const;
  /// The arguments are the results of details() and convergence_report().
  ring::Availability availability(const ring::RingDetails& links,
                                  const std::optional<convergence::Report>& engine) const;
  /// Returns how many connections to the console were above its limit.
  std::uint64_t console_rejections() const {
    return console_ == nullptr ? 0 : console_->rejected();
  }
  void add_metrics_to(admin::MetricsModel& model) const;

 private:
  base::Result<std::shared_ptr<convergence::Hub>> open_convergence(const ring::NodeConfig& node);
  void publish();
  void measure_load(base::Nanos elapsed);
  void review_settings(const acl::UserRegistry& users);

  // ring::ConvergenceControl
  convergence::Report report() const override;
  base::Result<void> command(const convergence::OperatorCommand& command) override {
    return convergence_->command(command);
  }

  const ControlContext& control_;
  const WorkerSet& workers_;
  stats::StatsRegistry& registry_;
  std::function<admin::MetricsModel()> collect_metrics_;
  OpenHints open_hints_;
  ring::OpenProvider open_provider_;
  std::unique_ptr<ring::ManagedServer> managed_;   // Null with any other store.
  std::shared_ptr<convergence::Hub> convergence_;  // Null with `convergence: off`.
  std::unique_ptr<ring::NodeKeeper> node_;
  ring::BackupRecord backups_;
  std::unique_ptr<admin::AdminServer> console_;
  std::unique_ptr<ring::ConsoleGuard> console_guard_;
  ring::JoinGate join_gate_;
  LoadedFiles files_;
  std::string changed_file_;  // As of the last review.
  ring::DiskUse disk_;        // Of the managed server.
  base::SteadyTime reviewed_at_{};
  std::uint64_t replies_ = 0;  // Of all listeners, at that time.
  bool has_joined_ = false;
};

}  // namespace kvferry::runtime
