#include "server/runtime/server.h"

#include <array>
#include <chrono>
#include <climits>
#include <string>
#include <unistd.h>
#include <utility>

#include "config/access_reader.h"
#include "core/admin/admin_server.h"
#include "core/admin/nutcracker_stats.h"
#include "core/base/file.h"
#include "core/protocol/http/query.h"
#include "server/runtime/listeners/descriptor_plan.h"
#include "server/runtime/management/key_report.h"
#include "server/runtime/management/ring_report.h"
#include "server/runtime/management/topology_report.h"
#include "server/runtime/management/traffic_routes.h"
#include "server/runtime/reload/move_pause.h"
#include "server/runtime/stores/cache_use.h"
#include "server/runtime/stores/flash_tier.h"

namespace kvferry::runtime {
namespace {

/// The interval at which the log is flushed and the store reclaims expired items.
constexpr base::Millis kTick{100};

std::string own_host_name() {
  std::array<char, HOST_NAME_MAX + 1> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "unknown";
}

ring::ConsoleProtection console_protection(const config::ProcessOptions& process,
                                           const AdminEndpoint& admin) {
  const config::Secret token = process.admin ? process.admin->token : config::Secret();
  return {.token = admin.token(),
          .token_path = token.kind == config::Secret::Kind::File ? token.text : "",
          .tls = admin.tls(),
          .has_passwords = !process.users.empty() || !process.acl_file.empty()};
}

/// A node keeps its console while its configuration file changes, so kvferry-deploy and the
/// backup's unit read the address from a file beside the takeover socket.
void publish_console_address(const Configuration& running, base::Log& log) {
  const std::string& socket = running.model.process.takeover_socket;
  if (!running.node || socket.empty()) {
    return;
  }
  const std::string line = running.node->admin_listen.to_string() + "\n";
  if (const auto written = base::replace_file(socket + ".console", line); !written) {
    log.write(base::LogLevel::Error, "admin", "cannot record the address of the console",
              {{"error", written.error().text()}});
  }
}

/// Each request reads the current state of `model`, `pools` and `ring`.
void add_topology_routes(admin::AdminServer& server, const config::Model& model,
                         const PoolSet& pools, const RingService& ring) {
  server.add_route(
      "GET", "/explain",
      [&model, &pools, &ring](const http::Request& request) -> http::Response {
        const std::optional<std::string> key = http::query_value(request.query, "key");
        if (!key) {
          return {.status = 400, .body = "write /explain?key=KEY, with KEY percent-encoded\n"};
        }
        return {.content_type = "application/json",
                .body = compose_key_report(*key, model, pools, ring)};
      },
      "?key=KEY: where requests for a key go now");
  server.add_route(
      "GET", "/topology.json",
      [&pools](const http::Request&) {
        return http::Response{
            .content_type = "application/json",
            .body = compose_topology_report(pools, std::chrono::steady_clock::now())};
      },
      "the shards of each pool, with their primaries and replicas");
  server.add_route(
      "GET", "/ring.json",
      [&ring](const http::Request&) {
        return http::Response{.content_type = "application/json",
                              .body = compose_ring_report(ring)};
      },
      "the nodes of the ring, and how far each is behind");
}

base::Result<void> prepare_node(const std::optional<ring::NodeConfig>& node, RingService& service,
                                SentinelService& sentinel) {
  if (!node) {
    return {};
  }
  if (auto prepared = service.prepare(*node); !prepared) {
    return prepared;
  }
  return sentinel.prepare(*node);
}

/// Returns the memory limit that suits the workers, and warns if `wanted_bytes` does not.
std::uint64_t fit_memory_limit(const WorkerSet& workers, std::uint64_t wanted_bytes,
                               base::Log& log) {
  const WorkerSet::MemoryLimit limit = workers.fit_memory_limit(wanted_bytes);
  if (!limit.warning.empty()) {
    log.write(base::LogLevel::Warning, "app", limit.warning);
  }
  return limit.bytes;
}

}  // namespace

base::Result<std::unique_ptr<Server>> Server::open(ServerOptions options) {
  auto first = options.config.load();
  if (!first) {
    return std::move(first).error();
  }
  if (options.on_loaded) {
    if (auto accepted = options.on_loaded(first->model); !accepted) {
      return std::move(accepted).error();
    }
  }
  const config::ProcessOptions& process = first->model.process;
  auto control = ControlContext::open(process, options.diagnostics);
  if (!control) {
    return std::move(control).error();
  }
  log_warnings(first->warnings, *control->log);
  warn_of_unused_cache(first->model, *control->log);
  auto flash = open_flash_tier(first->model, *control->log, options.is_interrupted);
  if (!flash) {
    return std::move(flash).error();
  }
  return std::unique_ptr<Server>(new Server(std::move(options), std::move(first).value(),
                                            std::move(control).value(), std::move(flash).value()));
}

Server::Server(ServerOptions options, Configuration first, ControlContext control,
               std::unique_ptr<flash::Log> flash)
    : options_(std::move(options)),
      running_(std::move(first)),
      control_(std::move(control)),
      workers_(config().process),
      store_({.options = config().process.store,
              .workers = workers_.count(),
              .budget = *control_.budget,
              .watch = watch_,
              .log = log(),
              .is_interrupted = options_.is_interrupted},
             std::move(flash)),
      client_limit_(plan_descriptors(running_, workers_.count(), options_.clients_max).clients_max),
      users_(clients_, log()),
      succession_(
          takeover_context(),
          {.is_resolving = [this] { return pools_.is_resolving() || ring_.is_discovering(); },
           .publish =
               [this] {
                 plans_.release_first_plan();
                 plans_.publish();
               }}),
      upgrade_sender_(takeover_context(),
                      {.console = [this]() -> auto& { return operators_.redis().console(); },
                       .is_taking_over = [this] { return succession_.holds_clients(); },
                       .client_drain = [this]() -> auto& { return client_drain_; },
                       .step_down = [this] { step_down(); }}),
      ring_(
          control_, workers_, registry_, [this] { return metrics_.collect(); },
          [this](const auto& hints) { return succession_.open_hints(hints); },
          options_.open_seed_provider),
      pools_(control_, [this] { plans_.publish(); }),
      plans_({.control = control_,
              .model = config(),
              .workers = workers_,
              .pools = pools_,
              .durable = durable_,
              .ring = ring_,
              .registry = registry_,
              .listener_sources = {.tls_monitor = control_.tls.get(),
                                   .preloaded_tls = std::move(options_.preloaded_tls),
                                   .has_ring_engine =
                                       running_.node && running_.node->convergence.is_on}}),
      scripts_(make_scripts()),
      stats_({.control = control_,
              .settings = config(),
              .workers = workers_.count(),
              .registry = registry_,
              .store = store_,
              .clients = client_limit_,
              .watch = watch_,
              .scripts = scripts_.get()}),
      operators_(
          {.control = control_,
           .model = config(),
           .registry = registry_,
           .store = store_,
           .clients = client_limit_,
           .workers = workers_,
           .pools = pools_,
           .has_test_hooks = options_.has_test_hooks,
           .reload =
               [this] { return status_.is_draining ? "the server is shutting down" : reload(); },
           .reload_certificates = [this] { reload_certificates(); },
           .drain = [this] { drain(); }}),
      metrics_({.control = control_,
                .status = status_,
                .registry = registry_,
                .store = store_,
                .durable = durable_,
                .workers = workers_,
                .pools = pools_,
                .ring = ring_,
                .plans = plans_,
                .configuration = view_,
                .observation = observation_,
                .admin_port = admin_,
                .slow_log = operators_.redis().console().slow_log,
                .scripts = scripts_.get()}),
      inbox_({.loop = control_loop(),
              .workers = workers_,
              .pools = pools_,
              .ring = ring_,
              .users = users_,
              .stats = stats_,
              .administration = operators_.memcache(),
              .on_peer_state = options_.on_peer_state}),
      admin_(control_,
             {.collect_metrics = [this] { return metrics_.collect(); },
              .reload = [this] { return reload(); },
              .reload_warnings = [this] { return view_.warnings(); },
              .why_unready = [this] { return is_stopping_ ? "stopping" : ring_.unready_state(); },
              .add_routes =
                  [this](admin::AdminServer& server) {
                    add_topology_routes(server, config(), pools_, ring_);
                    add_backup_route(server, durable_);
                    add_traffic_routes(server, observation_.hub().keys(),
                                       operators_.redis().console().slow_log);
                  }}),
      auto_reload_(control_, options_.config.paths, [this] { reload(); }),
      tick_timer_(net::Timer::Callback::to<&Server::tick>(this)) {}

Server::~Server() {
  workers_.stop();
  // Closing the Lua state runs finalizers, which may call mcp.server_stats() and so need stats_.
  scripts_.reset();
}

base::Result<void> Server::start() {
  base::Result<void> started = start_parts();
  if (!started) {
    succession_.abandon(started.error());
    log().flush();  // The caller's report of the error should follow the lines that led to it.
    return started;
  }
  publish_console_address(running_, log());
  return {};
}

base::Result<void> Server::run() {
  tick();
  control_loop().run();
  workers_.stop();
  durable_.close();
  const base::Result<void> stopped = ring_.stop_store(options_.is_interrupted);
  const base::Result<void> saved = store_.save_snapshot();
  log().write(base::LogLevel::Notice, "app", "ended");
  log().flush();
  if (!stopped) {
    return stopped.error();
  }
  return saved ? durable_.close_result() : saved;
}

void Server::request_reload() {
  control_loop().post([this] { reload(); });
}

void Server::request_reload(std::function<void(const base::Result<std::string>&)> done) {
  const auto report = [this, send = std::move(done)](const base::Result<void>& outcome) {
    send(outcome ? base::Result<std::string>(view_.warnings()) : outcome.error());
  };
  control_loop().post([this, report] {
    const base::Result<void> applied =
        status_.is_draining ? base::Error(base::ErrorCode::Refused, "the server is shutting down")
                            : reload_configuration();
    if (applied && scripts_ != nullptr) {
      scripts_->await_reload(report);
    } else {
      report(applied);
    }
  });
}

void Server::request_drain() {
  control_loop().post([this] { drain(); });
}

void Server::request_log_reopen() {
  control_loop().post([this] {
    if (auto reopened = log().reopen(); !reopened) {
      log().write(base::LogLevel::Error, "app", "cannot reopen the log",
                  {{"error", reopened.error().text()}});
    }
  });
}

void Server::request_upgrade() {
  control_loop().post([this] { upgrade_sender_.start_successor(); });
}

TakeoverContext Server::takeover_context() {
  return {
      options_.takeover, options_.is_interrupted, running_, control_, workers_, store_, durable_,
      clients_};
}

std::unique_ptr<ScriptControl> Server::make_scripts() {
  const std::optional<config::LuaOptions>& lua = config().process.lua;
  if (!lua) {
    return nullptr;
  }
  return std::make_unique<ScriptControl>(ScriptControl::Setup{
      .options = *lua,
      .model = config(),
      .workers = workers_.count(),
      .has_test_hooks = options_.has_test_hooks,
      .failing_allocation = options_.failing_allocation,
      .loop = control_loop(),
      .resolver = *control_.resolver,
      .watch = watch_,
      .log = log(),
      .diagnostics = script_report_sink(),
      .compose_stats = [this](std::string_view words,
                              std::string& out) { return stats_.run(words, out); },
      .open_pools =
          [this](const ScriptPools::RequestedPools& pools) {
            return pools_.open_script_pools(pools);
          },
      .check_pools = [this](const PlacedPools& pools) { return view_.check_scripts(pools); },
      .on_loaded = [this](const std::string& text,
                          PlacedPools pools) { view_.on_scripts(text, std::move(pools)); },
      .tls_monitor = control_.tls.get()});
}

/// Returns the sink for script reports. memcached prints them as bare text, so kvferry does too,
/// unless a log file would miss them or the log is JSON.
base::TextSink Server::script_report_sink() const {
  const base::LogOptions& options = config().process.log;
  if (options.file.empty() && options.format == base::LogFormat::Text) {
    return options_.diagnostics;
  }
  return [&log = log()](std::string_view text) {
    log.write(base::LogLevel::Warning, "lua", text.substr(0, text.find_last_not_of('\n') + 1));
    return true;
  };
}

base::Result<void> Server::open_nutcracker_stats() {
  const std::optional<net::Address>& address = options_.nutcracker_stats;
  if (!address) {
    return {};
  }
  const std::optional<config::AdminOptions>& admin = config().process.admin;
  if (running_.node || (admin && admin->endpoint.port == address->port())) {
    log().write(base::LogLevel::Warning, "app",
                "-s and -a have no effect; the configuration's HTTP port serves the statistics");
    return {};
  }
  auto opened = admin::ReportPort::open(control_loop(), *address, [this] {
    return admin::compose_nutcracker_stats(metrics_.collect(), own_host_name(),
                                           base::WallTime::clock::now());
  });
  if (!opened) {
    return base::Error(opened.error().code(), "stats port (-s, -a): " + opened.error().text());
  }
  nutcracker_stats_ = std::move(opened).value();
  log().write(base::LogLevel::Notice, "admin", "nutcracker's stats port is open",
              {{"address", nutcracker_stats_->address().to_string()}});
  return {};
}

base::Result<void> Server::start_parts() {
  if (auto loaded = plans_.load_credentials(); !loaded) {
    return loaded;
  }
  if (auto loaded = succession_.begin(); !loaded) {
    return loaded;
  }
  if (auto started = start_workers(); !started) {
    return started;
  }
  if (scripts_ != nullptr) {
    if (auto loaded = scripts_->load_first(workers_.all()); !loaded) {
      return loaded;
    }
  }
  // A taken stats port does not fail the start, because several processes on one machine may share
  // a command line.
  if (const auto opened = open_nutcracker_stats(); !opened) {
    log().write(base::LogLevel::Error, "admin",
                "serving without the stats port; choose another with -s",
                {{"error", opened.error().text()}});
  }
  if (auto opened = upgrade_sender_.open(); !opened) {
    return opened;
  }
  if (auto prepared = ring_.prepare_store(running_.node, running_.model); !prepared) {
    return prepared;
  }
  return apply(running_);
}

base::Result<void> Server::start_workers() {
  return workers_.start({.loop = {},
                         .budget = control_.budget.get(),
                         .log = &log(),
                         .registry = &registry_,
                         .host = &inbox_,
                         .store = &store_.items(),
                         .routes = &store_.routes(),
                         .near_stores = &store_.near_stores(),
                         .exchange = &store_.exchange(),
                         .process_limit = &client_limit_,
                         .clients = &clients_,
                         .users = &users_.registry(),
                         .redis = &operators_.redis(),
                         .watch = &watch_,
                         .observation = &observation_.hub(),
                         .clock = &store_.clock(),
                         .scripts = scripts_ == nullptr ? nullptr : &scripts_->shared(),
                         .store_options = store_.target_options(),
                         .tries_page_cache = !options_.has_test_hooks});
}

base::Result<void> Server::load_and_apply() {
  auto next = options_.config.load();
  if (!next) {
    return std::move(next).error();
  }
  log_warnings(next->warnings, log());
  if (auto allowed = check_reloadable(config().process, next->model.process); !allowed) {
    return allowed;
  }
  if (auto allowed = ring_.check_reloadable(next->node); !allowed) {
    return allowed;
  }
  if (auto allowed = view_.check_configuration(*next); !allowed) {
    return allowed;
  }
  if (auto prepared = ring_.prepare_store(next->node, next->model); !prepared) {
    return prepared;
  }
  return apply(std::move(next).value());
}

void Server::limit_clients(const Configuration& next) {
  const DescriptorPlan descriptors = plan_descriptors(next, workers_.count(), options_.clients_max);
  warn_of_shortage(descriptors, log());
  // A limit from CONFIG SET maxclients stays in force unless the reserve changes.
  if (descriptors.clients_max !=
      plan_descriptors(running_, workers_.count(), options_.clients_max).clients_max) {
    client_limit_.set_max(descriptors.clients_max);
  }
}

/// Every step that can fail comes before the first that affects a request, so after an error the
/// workers still serve the running configuration.
base::Result<void> Server::apply(Configuration next) {
  auto users = config::load_users(next.model.process);
  if (!users) {
    return std::move(users).error();
  }
  auto snapshot_lock = store_.prepare(next.model.process.store);
  if (!snapshot_lock) {
    return std::move(snapshot_lock).error();
  }
  auto pools = pools_.prepare(next.model);
  if (!pools) {
    return std::move(pools).error();
  }
  auto listeners = plans_.prepare(next.model);
  if (!listeners) {
    return std::move(listeners).error();
  }
  if (auto opened = durable_.prepare(next, succession_.is_under_way()); !opened) {
    return opened;
  }
  auto admin_secrets = admin_.prepare(next.model.process, listeners->shares_ports());
  if (!admin_secrets) {
    return std::move(admin_secrets).error();
  }
  if (auto prepared = prepare_node(next.node, ring_, sentinel_); !prepared) {
    return prepared;
  }
  if (auto retired = store_.retire_snapshot(); !retired) {
    return retired;
  }
  if (auto changed = ring_.change_store(next.node); !changed) {
    return changed;
  }
  if (auto taken = succession_.commit(listeners->plans()); !taken) {
    return taken;
  }

  // Nothing can fail from here on.
  view_.on_configuration(next);
  limit_clients(next);
  const auto pause = plans_.has_sent_first_plan()
                         ? pause_for_move(config(), next.model, workers_, log())
                         : nullptr;
  running_ = std::move(next);
  const config::ProcessOptions& process = config().process;
  admin_.commit(std::move(admin_secrets).value());
  durable_.commit(running_);
  pools_.commit(std::move(pools).value(), config());
  plans_.commit(std::move(listeners).value());
  stats_.on_certificates_loaded();
  control_.budget->set_limit(fit_memory_limit(workers_, process.memory_limit_bytes, log()));
  store_.configure(process.store, std::move(snapshot_lock).value());
  log().set_level(process.log.level);
  users_.configure(std::move(users).value(), process.acl_file);
  operators_.configure(process);
  observation_.configure(process, running_.node && running_.node->has_c_nodes);
  auto_reload_.configure(process);
  if (running_.node) {
    ring_.commit(*running_.node, LoadedFiles(running_, *control_.tls),
                 console_protection(process, admin_));
  }
  plans_.publish();
  pools_.start();
  succession_.resume();
  return {};
}

/// Returns the error of the most recent reload, which is empty if that succeeded.
std::string Server::reload() {
  if (status_.is_draining) {
    return status_.last_reload_error;
  }
  const base::Result<void> applied = reload_configuration();
  return applied ? std::string() : applied.error().text();
}

base::Result<void> Server::reload_now(const std::optional<std::string>& text) {
  if (status_.is_draining) {
    return {};
  }
  std::optional<std::string> before = options_.config.text;
  if (text) {
    options_.config.text = text;
  }
  base::Result<void> applied = reload_configuration();
  if (!applied) {
    options_.config.text = std::move(before);
  }
  return applied;
}

base::Result<void> Server::reload_configuration() {
  view_.begin_reload();
  const bool is_memcached = config().process.memcached.has_value();
  base::Result<void> applied = is_memcached ? reload_secrets() : load_and_apply();
  if (!applied) {
    ++status_.reloads_failed;
    status_.last_reload_error = applied.error().text();
    log().write(base::LogLevel::Error, "app", "reload failed, the running configuration stays",
                {{"error", status_.last_reload_error}});
  } else {
    ++status_.reloads_ok;
    status_.last_reload_error.clear();
  }
  if (scripts_ != nullptr && (applied || is_memcached)) {
    scripts_->reload(workers_.all());  // This finishes later, and logs its own failure.
  }
  stats_.on_reload(static_cast<bool>(applied));
  options_.on_reloaded(status_.last_reload_error);
  return applied;
}

/// memcached's command line cannot change, so only the files that it names are read again. They are
/// independent of each other: an unreadable key must not keep a revoked password in force.
base::Result<void> Server::reload_secrets() {
  const auto& memcached = config().process.memcached;
  if (!memcached || (memcached->auth_file.empty() && !memcached->has_tls)) {
    return {};
  }
  base::Result<void> passwords = plans_.load_credentials();
  if (auto renewed = renew_certificates(); !renewed) {
    plans_.publish();
    return renewed;
  }
  return passwords;
}

/// Gives the running listeners new TLS contexts and publishes them. Settings that commands have
/// changed, such as `cache_memlimit`, are left alone.
base::Result<void> Server::renew_certificates() {
  auto listeners = plans_.prepare(config());
  if (!listeners) {
    return std::move(listeners).error();
  }
  plans_.commit(std::move(listeners).value());
  stats_.on_certificates_loaded();
  plans_.publish();
  return {};
}

/// Unlike reload(), this leaves the scripts and the reload counters alone.
void Server::reload_certificates() {
  if (auto applied = renew_certificates(); !applied) {
    log().write(base::LogLevel::Error, "app", "cannot load the new certificates",
                {{"error", applied.error().text()}});
  }
}

/// Keeps serving for `shutdown_delay`, so that load balancers see /readyz fail before the listeners
/// close, and until cluster clients have been redirected. Only the first request to stop waits, and
/// a second one cancels the wait.
bool Server::postpones_drain() {
  if (std::exchange(is_stopping_, true)) {
    shutdown_timer_.cancel();
    return false;
  }
  options_.on_stopping();
  const base::Millis delay = config().process.shutdown_delay;
  client_drain_.begin();
  if (delay == base::Millis(0) && client_drain_.is_over()) {
    return false;
  }
  if (delay != base::Millis(0)) {
    log().write(base::LogLevel::Notice, "app", "not ready; serving until the delay ends",
                {{"delay_ms", std::to_string(delay.count())}});
  }
  control_.loop->timers().arm(shutdown_timer_, control_.loop->now() + delay);
  return true;
}

void Server::on_shutdown_delay_over() {
  if (client_drain_.is_over()) {
    drain();
  } else {
    control_.loop->timers().arm(shutdown_timer_, control_.loop->now() + kTick);
  }
}

void Server::drain() {
  plans_.release_first_plan();
  upgrade_sender_.close();
  if (!status_.is_draining && postpones_drain()) {
    return;
  }
  if (std::exchange(status_.is_draining, true)) {
    workers_.drain(base::Millis(0));
    return;
  }
  const base::Millis timeout = config().process.drain_timeout;
  log().write(base::LogLevel::Notice, "app", "draining",
              {{"timeout_ms", std::to_string(timeout.count())}});
  admin_.set_draining();
  workers_.drain(timeout);
}

void Server::step_down() {
  status_.is_draining = true;
  admin_.stop_listening();
  ring_.step_down();
  sentinel_.stop_listening();
  nutcracker_stats_.reset();
}

void Server::tick() {
  admin_.sweep();
  auto_reload_.sweep();
  pools_.poll_password_files();
  log().flush();
  store_.maintain();
  durable_.maintain();
  ring_.maintain(users_.registry());
  options_.on_tick();
  if (scripts_ != nullptr && !status_.is_draining) {
    scripts_->tick(workers_.all());
    pools_.sweep_script_pools();
  }
  control_loop().timers().arm(tick_timer_, control_loop().now() + kTick);
}

}  // namespace kvferry::runtime
