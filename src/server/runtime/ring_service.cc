#include "server/runtime/ring_service.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <fmt/format.h>

#include "ring/node/backup_console.h"
#include "ring/node/ring_console.h"
#include "ring/node/ring_metrics.h"
#include "ring/service/engine_runner.h"
#include "server/runtime/listeners/tls_watch.h"

namespace kvferry::runtime {
namespace {

/// Calls `use` on the first worker, unless its engine has stopped.
template <typename Use>
void with_runner(convergence::Hub& hub, Use use) {
  hub.post([use](convergence::EngineRunner* runner) {
    if (runner != nullptr) {
      use(*runner);
    }
  });
}

}  // namespace

base::Result<void> RingService::check_reloadable(
    const std::optional<ring::NodeConfig>& node) const {
  if (node && node_ != nullptr && ring::changes_convergence(node_->config(), *node)) {
    return base::Error(base::ErrorCode::Unsupported,
                       "'convergence', its keys, and the n_val and ordering_datacenter of bucket "
                       "types cannot change while kvferry runs with or switches to 'convergence: "
                       "on'; one of them differs: restart it to change it");
  }
  if (node && node_ != nullptr &&
      (node_->config().managed.directory != node->managed.directory ||
       node_->config().managed.program != node->managed.program)) {
    return base::Error(base::ErrorCode::Unsupported,
                       "'managed' and 'managed_program' cannot change while kvferry runs; restart "
                       "it to change them");
  }
  if (node.has_value() != (node_ != nullptr) ||
      (node && !ring::is_reloadable(node_->config(), *node))) {
    return base::Error(base::ErrorCode::Unsupported,
                       "a reload can change only a ring node's consistency levels, bucket types, "
                       "gossip_compat, store, managed_config and peer_tls_stage, but another "
                       "setting of the node differs: restart "
                       "it to change it");
  }
  return {};
}

base::Result<void> RingService::prepare_store(const std::optional<ring::NodeConfig>& node,
                                              config::Model& model) {
  if (!node || !node->managed.is_on()) {
    return {};
  }
  if (managed_ == nullptr) {
    auto opened = ring::ManagedServer::open(node->managed, *control_.log);
    if (!opened) {
      return base::Error(opened.error().code(),
                         "pool '" + node->name + "': " + opened.error().text());
    }
    managed_ = std::move(opened).value();
  } else if (auto tried =
                 managed_->prepare_change(node->managed.config, node->convergence.version_db);
             !tried) {
    return tried;
  }
  config::PoolConfig& pool = model.pools.front();
  KVF_CHECK(pool.is_ring() && pool.options.servers.size() == 1);
  pool.options.servers.front().host = managed_->socket_path();
  return {};
}

base::Result<void> RingService::change_store(const std::optional<ring::NodeConfig>& node) {
  return node && managed_ != nullptr ? managed_->change(node->managed.config)
                                     : base::Result<void>();
}

base::Result<void> RingService::prepare(const ring::NodeConfig& node) {
  if (node_ != nullptr) {
    return node_->prepare_reload(node);
  }
  auto hub = open_convergence(node);
  if (!hub) {
    return base::Error(hub.error().code(), "pool '" + node.name + "': " + hub.error().text());
  }
  const auto send_gossip = [this](std::string host, std::string payload) {
    workers_.all().front()->gossip(std::move(host), std::move(payload));
  };
  auto made = ring::NodeKeeper::make({.loop = *control_.loop,
                                      .resolver = *control_.resolver,
                                      .log = *control_.log,
                                      .publish = [this] { publish(); },
                                      .gossip = send_gossip,
                                      .tls_monitor = control_.tls.get(),
                                      .convergence = *hub,
                                      .open_provider = open_provider_},
                                     node, workers_.count());
  if (!made) {
    return base::Error(made.error().code(), "pool '" + node.name + "': " + made.error().text());
  }
  ring::ConvergenceControl* const convergence = *hub == nullptr ? nullptr : this;
  auto console =
      ring::open_ring_console(*control_.loop, *control_.log, **made, collect_metrics_, convergence);
  if (!console) {
    return base::Error(console.error().code(),
                       "pool '" + node.name + "': " + console.error().text());
  }
  if (*hub != nullptr) {
    backups_ = ring::BackupRecord(node.convergence.has_hints ? node.convergence.hint_dir : "");
    ring::add_backup_routes(**console, *hub, node.protocol == ring::StoreProtocol::Redis, backups_);
  }
  convergence_ = std::move(hub).value();
  node_ = std::move(made).value();
  console_ = std::move(console).value();
  console_guard_ = std::make_unique<ring::ConsoleGuard>(*console_);
  return {};
}

base::Result<std::shared_ptr<convergence::Hub>> RingService::open_convergence(
    const ring::NodeConfig& node) {
  if (!node.convergence.is_on) {
    return std::shared_ptr<convergence::Hub>();
  }
  auto hints = open_hints_(node.convergence);
  if (!hints) {
    return std::move(hints).error();
  }
  return std::make_shared<convergence::Hub>(*control_.log, std::move(hints).value(),
                                            workers_.count());
}

void RingService::commit(const ring::NodeConfig& node, LoadedFiles files,
                         ring::ConsoleProtection protection) {
  console_guard_->apply(std::move(protection));
  files_ = std::move(files);
  changed_file_.clear();
  if (std::exchange(has_joined_, true)) {
    node_->reconfigure(node);
    return;
  }
  if (managed_ != nullptr) {
    managed_->start();
  }
  if (convergence_ != nullptr) {
    convergence_->subscribe([this, mailbox = control_.loop->mailbox()](const auto& routing) {
      mailbox->post([this, directory = routing.directory, exclusion = routing.exclusion] {
        node_->follow_engine(directory, exclusion);
      });
    });
  }
  publish();
  node_->start();
}

void RingService::step_down() {
  if (console_ != nullptr) {
    console_->stop_listening();
  }
  if (managed_ != nullptr) {
    managed_->release();
  }
}

void RingService::maintain(const acl::UserRegistry& users) {
  if (managed_ != nullptr) {
    managed_->maintain(control_.loop->now());
  }
  const base::Nanos elapsed = control_.loop->now() - reviewed_at_;
  if (node_ == nullptr || elapsed < base::Seconds(1)) {
    return;
  }
  reviewed_at_ = control_.loop->now();
  if (!join_gate_.is_open()) {
    unready_state();  // The gate must open even if nobody probes the node yet.
  }
  if (convergence_ == nullptr) {
    return;
  }
  measure_load(elapsed);
  review_settings(users);
  const auto is_wrong = [](const convergence::MemberReport& member) {
    return member.condition >= convergence::Condition::Stranger;
  };
  if (node_->has_names() && std::ranges::any_of(convergence_->report().members, is_wrong)) {
    node_->on_wrong_peer();
  }
}

void RingService::measure_load(base::Nanos elapsed) {
  convergence::NodeLoad load;
  std::uint64_t replies = 0;
  for (const stats::StatsRegistry::ServiceEntry& service : registry_.services()) {
    load.clients += service.stats->connections.get();
    for (const base::Counter& count : service.stats->replies) {
      replies += count.get();
    }
  }
  const std::uint64_t added = replies - std::min(replies, std::exchange(replies_, replies));
  load.requests_per_second = static_cast<std::uint64_t>(
      std::lround(static_cast<double>(added) / std::chrono::duration<double>(elapsed).count()));
  if (managed_ != nullptr) {
    disk_ = managed_->measure_disk();
    load.disk_bytes = disk_.used_bytes;
    load.disk_limit_bytes = disk_.limit_bytes;
  }
  with_runner(*convergence_,
              [load](convergence::EngineRunner& runner) { runner.engine().set_load(load); });
}

void RingService::review_settings(const acl::UserRegistry& users) {
  changed_file_ = files_.find_changed();
  const std::string digits = acl::PasswordHash::of(users.users()->text()).text();
  convergence::SettingsSummary summary{.has_changed_files = !changed_file_.empty()};
  std::from_chars(digits.data(), digits.data() + 2 * sizeof(summary.users_hash), summary.users_hash,
                  16);
  with_runner(*convergence_, [summary](convergence::EngineRunner& runner) {
    runner.engine().set_settings_summary(summary);
  });
}

void RingService::set_stopping(bool is_stopping) {
  with_runner(*convergence_, [is_stopping](convergence::EngineRunner& runner) {
    is_stopping ? runner.drain() : runner.resume();
  });
}

void RingService::ask_for_loads() const {
  if (convergence_ != nullptr) {
    with_runner(*convergence_,
                [](convergence::EngineRunner& runner) { runner.engine().ask_for_loads(); });
  }
}

RingService::PortUse RingService::cluster_port_use() const {
  PortUse use;
  if (convergence_ == nullptr || !config()->cluster_listen.is_set()) {
    return use;
  }
  const std::string port = ":" + std::to_string(config()->cluster_listen.port);
  for (const stats::StatsRegistry::ServiceEntry& service : registry_.services()) {
    if (service.address.ends_with(port)) {
      use.clients += service.stats->connections.get();
      use.redirects += service.stats->redirects.get();
    }
  }
  return use;
}

base::Result<void> RingService::stop_store(const std::function<bool()>& is_interrupted) {
  return managed_ == nullptr ? base::Result<void>() : managed_->stop(is_interrupted);
}

void RingService::on_peer_arrived() {
  for (const auto& worker : workers_.all()) {
    worker->retry_ring_peers();
  }
}

ring::Availability RingService::availability(
    const ring::RingDetails& links, const std::optional<convergence::Report>& engine) const {
  return ring::availability_of(*node_->plan(), engine ? &*engine : nullptr, links.reachable,
                               node_->nonexistent_peers());
}

std::string_view RingService::unready_state() {
  if (node_ == nullptr) {
    return {};
  }
  const std::optional<convergence::Report> engine = convergence_report();
  return join_gate_.review(availability(details(), engine), engine ? &engine->readiness : nullptr,
                           control_.loop->now());
}

bool RingService::is_discovering() const {
  if (node_ == nullptr) {
    return false;
  }
  const ring::NodePlan& plan = *node_->plan();
  const std::size_t self = plan.whole.members.at(plan.whole.self);
  for (std::size_t i = 0; i < plan.places.size(); ++i) {
    if (i != self && !plan.places[i].address.is_set()) {
      return true;
    }
  }
  return !plan.knows_members;
}

ring::RingDetails RingService::details() const {
  ring::RingDetails sum;
  for (std::size_t worker = 0; worker < workers_.count(); ++worker) {
    node_->figures(worker)->add_details_to(sum);
  }
  return sum;
}

void RingService::add_metrics_to(admin::MetricsModel& model) const {
  if (node_ == nullptr) {
    return;
  }
  const std::optional<convergence::Report> engine = convergence_report();
  ring::RingTotals totals{.details = details(), .store_pool = node_->config().store_name()};
  totals.availability = availability(totals.details, engine);
  for (std::size_t i = 0; i < totals.figures.size(); ++i) {
    totals.figures.at(i) = node_->sum(static_cast<ring::RingStat>(i));
  }
  ring::add_ring_metrics(totals, model);
  ring::add_gossip_metrics(node_->gossip_counts(), model);
  if (const ring::Provider* const provider = node_->seed_provider()) {
    ring::add_seed_metrics(*provider, model);
  }
  if (engine) {
    ring::add_convergence_metrics(*engine, model);
  }
}

convergence::Report RingService::report() const {
  convergence::Report report = convergence_->report();
  if (managed_ != nullptr && !managed_->failure().empty() &&
      report.condition == convergence::Condition::StoreDown) {
    report.blocked_by += "; " + managed_->failure();
  }
  if (managed_ != nullptr && report.condition != convergence::Condition::StoreDown) {
    report.store.disk_warning =
        ring::disk_warning(disk_, report.store.disk_peak_bytes, report.store.has_failed_rewrite);
  }
  report.backup_age_seconds = backups_.age_seconds();
  if (!changed_file_.empty()) {
    report.notices.push_back(
        {.kind = convergence::Notice::Kind::Settings,
         .node = report.name,
         .address = node_->config().label(),
         .text = fmt::format("{} runs with older settings than its file {}; reload it, or restart "
                             "it if the reload says so",
                             report.name, changed_file_)});
  }
  const base::WallTime now = base::WallTime::clock::now();
  for (const TlsWatch::Certificate& certificate : control_.tls->certificates()) {
    if (certificate.validity.expires_soon(now)) {
      report.notices.push_back({.kind = convergence::Notice::Kind::Certificate,
                                .node = report.name,
                                .address = node_->config().label(),
                                .text = report.name + ": " + certificate.validity.warning(now)});
    }
  }
  if (const ring::Provider* const seeds = node_->seed_provider();
      seeds != nullptr && !seeds->failure().empty()) {
    report.notices.push_back(
        {.kind = convergence::Notice::Kind::StaleSeeds,
         .node = report.name,
         .address = node_->config().label(),
         .text = report.name +
                 " cannot read its seeds, which it needs if it starts with an empty store: " +
                 seeds->failure()});
  }
  return report;
}

void RingService::publish() {
  for (std::size_t i = 0; i < workers_.count(); ++i) {
    workers_.all()[i]->join_ring(node_->plan(), node_->take_socket(i), node_->figures(i));
  }
}

}  // namespace kvferry::runtime
