// Server: a whole kvferry server. It owns the parts and orders their start, reload and drain.
// The snapshot is a file that keeps the embedded store's items across a restart.
//
//   open() --> start() --> run(): serving --request_drain()--> draining --> run() returns
//                                  ^    |
//                                  +----+ request_reload()
//
// A server leaves the process to the program that embeds it. It handles no signal, changes no
// limit or user, writes no pid file and never exits. Errors are returned, and diagnostic text goes
// to ServerOptions::diagnostics.
//
// Threads: the thread that calls open() is the control thread. It makes all other calls and
// destroys the server. Only the request_ functions may be called from any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "config/model.h"
#include "core/admin/report_port.h"
#include "core/base/log.h"
#include "core/base/result.h"
#include "core/net/loop.h"
#include "core/net/timer.h"
#include "core/net/tls_context.h"
#include "core/watch/hub.h"
#include "server/runtime/cluster_client_drain.h"
#include "server/runtime/control_context.h"
#include "server/runtime/control_inbox.h"
#include "server/runtime/fleet/configuration_view.h"
#include "server/runtime/listeners/user_accounts.h"
#include "server/runtime/management/admin_endpoint.h"
#include "server/runtime/management/metrics_collector.h"
#include "server/runtime/management/observation.h"
#include "server/runtime/management/operator_commands.h"
#include "server/runtime/management/stats_command.h"
#include "server/runtime/pools/pool_set.h"
#include "server/runtime/reload/auto_reload.h"
#include "server/runtime/reload/config_source.h"
#include "server/runtime/reload/plan_publisher.h"
#include "server/runtime/ring_service.h"
#include "server/runtime/scripts/script_control.h"
#include "server/runtime/sentinel_service.h"
#include "server/runtime/stores/durable_stores.h"
#include "server/runtime/stores/shared_store.h"
#include "server/runtime/takeover/succession.h"
#include "server/runtime/takeover/upgrade_sender.h"
#include "server/runtime/worker/worker_set.h"
#include "server/stats/stats_registry.h"

namespace kvferry::runtime {

/// What the embedding program provides.
struct ServerOptions {
  ConfigSource config{};
  /// The number of client connections for which the process has descriptors. The default suits the
  /// usual limit of 1024.
  std::size_t clients_max = 768;
  /// Receives the log, unless that goes to a file. If the log is text, this also receives the
  /// reports about scripts. It must not block.
  base::TextSink diagnostics = base::discard_text;
  /// Polled while the store's snapshot is read or written, when the control thread handles no
  /// requests. Returning true abandons the snapshot.
  std::function<bool()> is_interrupted = [] { return false; };
  /// Runs when open() has read the configuration and has opened nothing else. An error fails
  /// open().
  std::function<base::Result<void>(const config::Model&)> on_loaded{};
  /// Runs at the first request to stop, before `shutdown_delay`.
  std::function<void()> on_stopping = [] {};
  /// Runs after every reload, with an error that is empty if it succeeded.
  std::function<void(const std::string& error)> on_reloaded = [](const std::string&) {};
  /// Runs when a connection to another ring node is made or fails. A state may be repeated.
  std::function<void(const std::string& address, bool is_up)> on_peer_state = [](const std::string&,
                                                                                 bool) {};
  /// Runs about ten times a second during run().
  std::function<void()> on_tick = [] {};
  ring::OpenProvider open_seed_provider{};
  /// Certificates for the first configuration, read before the process gave up its privileges.
  std::vector<net::TlsContextPtr> preloaded_tls{};
  /// If set, nutcracker's statistics are served there.
  std::optional<net::Address> nutcracker_stats{};
  TakeoverOptions takeover{};
  /// Clients may move the store's clock, and every read from flash is asynchronous.
  bool has_test_hooks = false;
  /// With test hooks, in builds with checks: every n-th allocation of a script that serves a
  /// request fails. 0 disables this.
  std::uint64_t failing_allocation = 0;
};

class Server {
 public:
  /// Loads the configuration and opens the log and the flash tier. No worker runs and nothing
  /// listens yet.
  static base::Result<std::unique_ptr<Server>> open(ServerOptions options);
  /// Stops any workers that still run, without waiting for their clients.
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  /// Reads the snapshot, starts the workers, loads the scripts and binds the listeners. Call it
  /// once. After an error the server can only be destroyed.
  base::Result<void> start();
  /// Runs the control loop until a drain has finished, then writes the snapshot. start() must have
  /// succeeded. It fails if a store could not be saved or stopped, which is also logged.
  base::Result<void> run();

  // These return at once. run() carries them out in order, and logs any failure.

  /// Loads the configuration again, and applies either all of it or none of it.
  void request_reload();
  /// Does the same, and passes the outcome to `done` once any Lua scripts have been reloaded too.
  /// A success has the warnings about moved keys, as lines of text. The error is Unsupported if a
  /// changed setting needs a restart.
  void request_reload(std::function<void(const base::Result<std::string>&)> done);
  /// Stops accepting clients after `shutdown_delay`, and lets requests finish within
  /// `drain_timeout`. Another request skips the rest of the delay, or else of the drain.
  void request_drain();
  /// Opens the log file again, for log rotation.
  void request_log_reopen();
  /// Starts a successor, which takes over through `takeover_socket`. run() returns if it succeeds.
  void request_upgrade();

  /// Reloads and returns the outcome. `text`, if set, replaces ConfigSource::text unless the reload
  /// fails. A server that is draining does nothing.
  base::Result<void> reload_now(const std::optional<std::string>& text);
  admin::MetricsModel collect_metrics() { return metrics_.collect(); }

  /// Returns the running configuration.
  const config::Model& config() const { return running_.model; }
  /// Returns the listeners with the addresses to which they are bound.
  const std::vector<ListenerPlan>& listeners() const { return plans_.listeners(); }
  /// Returns false while the workers have not been sent their first listeners.
  bool has_published_listeners() const { return plans_.has_sent_first_plan(); }
  const PoolSet& pools() const { return pools_; }
  const WorkerSet& workers() const { return workers_; }
  bool is_draining() const { return status_.is_draining; }
  base::Log& log() const { return *control_.log; }
  /// Returns the control thread's loop, on which the caller may watch descriptors of its own. Such
  /// a watch must be destroyed before the server.
  net::Loop& control_loop() const { return *control_.loop; }

 private:
  Server(ServerOptions options, Configuration first, ControlContext control,
         std::unique_ptr<flash::Log> flash);

  std::unique_ptr<ScriptControl> make_scripts();
  TakeoverContext takeover_context();
  base::Result<void> start_parts();
  base::Result<void> start_workers();
  base::TextSink script_report_sink() const;
  base::Result<void> open_nutcracker_stats();
  base::Result<void> load_and_apply();
  base::Result<void> apply(Configuration next);
  void limit_clients(const Configuration& next);
  std::string reload();
  base::Result<void> reload_configuration();
  base::Result<void> reload_secrets();
  base::Result<void> renew_certificates();
  void reload_certificates();
  bool postpones_drain();
  void on_shutdown_delay_over();
  void drain();
  void step_down();
  void tick();

  // Members are destroyed last to first, after ~Server() has stopped the worker threads. A member
  // may keep references only to those above it.
  ServerOptions options_;
  Configuration running_;
  ServerStatus status_;
  ControlContext control_;
  Observation observation_{control_};
  WorkerSet workers_;
  watch::Hub watch_{&base::WallTime::clock::now};
  SharedStore store_;
  DurableStores durable_{store_, log()};
  front::ClientLimit client_limit_;
  front::ClientRegistry clients_;
  UserAccounts users_;
  stats::StatsRegistry registry_;
  Succession succession_;
  UpgradeSender upgrade_sender_;  // A successor may wait until ring_ is destroyed.
  RingService ring_;
  PoolSet pools_;
  PlanPublisher plans_;
  SentinelService sentinel_{{control_, workers_, ring_, plans_, client_limit_}};
  ClusterClientDrain client_drain_{control_, ring_, sentinel_.cluster_map()};
  std::unique_ptr<ScriptControl> scripts_;  // Null if the configuration has no scripts.
  ConfigurationView view_{pools_, log()};
  StatsCommand stats_;
  OperatorCommands operators_;
  MetricsCollector metrics_;
  ControlInbox inbox_;
  AdminEndpoint admin_;
  std::unique_ptr<admin::ReportPort> nutcracker_stats_;
  AutoReload auto_reload_;
  bool is_stopping_ = false;
  net::Timer shutdown_timer_{net::Timer::Callback::to<&Server::on_shutdown_delay_over>(this)};
  net::Timer tick_timer_;
};

}  // namespace kvferry::runtime
