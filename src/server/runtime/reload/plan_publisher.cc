#include "server/runtime/reload/plan_publisher.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <limits>
#include <set>
#include <string>
#include <utility>

#include "ring/service/hub.h"
#include "server/runtime/cluster_map.h"
#include "server/runtime/listeners/auth_file.h"
#include "server/runtime/listeners/listener_access.h"
#include "server/runtime/pools/layout_text.h"
#include "server/runtime/stores/cache_use.h"

namespace kvferry::runtime {
namespace {

/// Adapts a ring's listener to `store`, the pool that holds this node's data.
void adjust_to_ring(const config::PoolConfig& store, front::ServiceOptions& options) {
  options.resp.pool = store.has_servers() || store.durable.is_on() ? store.name : std::string();
  options.resp.is_ring = true;
  options.resp.is_durable = store.durable.is_on();
  // The pool of a node with `durable` speaks Redis too, but has no server to ask.
  options.resp.has_servers = store.is_redis() && store.has_servers();
  options.resp.sums_keyspace = options.resp.has_servers;
  if (const std::optional<std::uint32_t>& version_db = store.options.redis.version_db;
      version_db && store.has_servers()) {
    options.resp.store_db_base = store.options.redis.db_base;
    options.resp.store_version_db = *version_db;
  }
  // The password is for the store, not for clients of the ring.
  options.resp.password.reset();
  options.resp.previous_password.reset();
  // A value goes to several replicas, so it cannot be streamed.
  options.resp.streams_values = false;
  options.parser.stream_bytes_min = memcache::kValueBytesMax;
}

/// A leader holds about this many copies of a request while it sends that to two followers.
constexpr std::uint64_t kCopiesOfLoggedRequest = 6;

/// Limits the requests of a ring with convergence by their bytes alone.
void limit_requests(const ring::ConvergenceOptions& ring, std::uint64_t memory_limit_bytes,
                    front::RespOptions& options) {
  const std::uint64_t fitting = memory_limit_bytes / kCopiesOfLoggedRequest;
  constexpr std::string_view kSetting = "a sixth of memory_limit";
  if (fitting < options.gather_bytes_max) {
    options.gather_bytes_max = fitting;
    options.gather_setting = kSetting;
  }
  options.transactions.commands_max = std::numeric_limits<std::uint32_t>::max();
  // The ring's default must not override a limit that the store's pool sets.
  if (ring.transaction_bytes_max != ring::ConvergenceOptions().transaction_bytes_max) {
    options.transactions.bytes_max = ring.transaction_bytes_max;
  }
  if (fitting < options.transactions.bytes_max) {
    options.transactions.bytes_max = fitting;
    options.transactions.bytes_setting = kSetting;
  }
}

/// Gives `cluster_listen` the ring's slot map before it accepts a client, because clients keep the
/// first map that they read. The map comes from the replication engine, which starts when the first
/// worker adopts a plan, so that worker first gets `plan` without its listeners.
void add_first_slot_map(const PlanPublisher::Setup& setup, Plan& plan) {
  const auto port = std::ranges::find_if(
      plan.listeners, [](const ListenerPlan& one) { return one.service.resp.is_cluster_port; });
  if (port == plan.listeners.end()) {
    return;
  }
  auto unlistening = std::make_shared<Plan>(plan);
  unlistening->listeners.clear();
  const auto adopted = std::make_shared<std::promise<void>>();
  const std::future<void> started = adopted->get_future();
  setup.workers.all().front()->apply(unlistening, {}, [adopted] { adopted->set_value(); });
  started.wait_for(convergence::kEngineAnswerTimeMax);
  if (const std::optional<convergence::Report> report = setup.ring.convergence_report()) {
    if (auto map = ClusterMap().review(*report, setup.control.loop->now())) {
      port->service.resp.cluster = std::move(map);
    }
  }
}

stats::StatsRegistry::Memberships memberships_of(const Plan& plan) {
  stats::StatsRegistry::Memberships memberships;
  for (const auto& pool : plan.pools) {
    if (pool->options.topology.kind == backend::TopologyKind::Fixed) {
      continue;
    }
    auto& members = memberships[pool->options.name];
    for (const LayoutMember& member : members_of(*pool)) {
      members[member.server->label] = {.role = std::string(member.role),
                                       .shard = std::string(member.shard),
                                       .zone = member.server->zone};
    }
  }
  return memberships;
}

}  // namespace

PlanPublisher::PlanPublisher(Setup setup)
    : setup_(std::move(setup)), listeners_(std::make_unique<ListenSet>()) {}

base::Result<void> PlanPublisher::load_credentials() {
  if (const std::string& login = setup_.model.process.memcached_login; !login.empty()) {
    auto parsed = front::Credentials::parse(login);
    if (!parsed) {
      return std::move(parsed).error();
    }
    credentials_ = std::make_shared<const front::Credentials>(std::move(parsed).value());
    return {};
  }
  const auto& memcached = setup_.model.process.memcached;
  if (!memcached || memcached->auth_file.empty()) {
    return {};
  }
  auto read = read_credentials(memcached->auth_file);
  if (!read) {
    return std::move(read).error();
  }
  credentials_ = std::move(read).value();
  return {};
}

base::Result<ListenSet> PlanPublisher::prepare(const config::Model& model) {
  release_first_plan();  // The workers must own the sockets that the new set keeps.
  auto opened =
      ListenSet::open(model, setup_.workers.count(), *listeners_, setup_.listener_sources);
  setup_.listener_sources.preloaded_tls.clear();
  return opened;
}

void PlanPublisher::commit(ListenSet listeners) {
  listeners_ = std::make_unique<ListenSet>(std::move(listeners));
  listeners_->adopt();
  routes_ = make_route_plans(setup_.model.process.routes, routes_, setup_.workers.count(),
                             setup_.control.loop->now(), near_spaces_);
  setup_.registry.set_route_counters(all_route_counters(routes_));
  ++version_;
}

void PlanPublisher::release_first_plan() {
  if (version_ != 0 && std::exchange(may_hold_plan_, false)) {
    publish();
  }
}

void PlanPublisher::publish() {
  const bool is_first = version_ != 0 && may_hold_plan_;
  if (is_first) {
    // A ring node must answer its peers from the start.
    if (setup_.ring.config() == nullptr && setup_.pools.awaits_first_layout()) {
      return;
    }
    may_hold_plan_ = false;
  }
  setup_.pools.query_redis_servers();
  auto plan = std::make_shared<Plan>();
  plan->pools = setup_.pools.snapshots();
  plan->databases = setup_.durable.by_pool();
  plan->routes = routes_;
  plan->batching = setup_.model.process.batching;
  plan->listeners = listeners_->plans();
  for (ListenerPlan& listener : plan->listeners) {
    listener.service.credentials = credentials_;
    setup_.pools.password_files().describe(listener.password_file, listener.service.resp);
    describe_backends(listener);
  }
  describe_access(setup_.model, setup_.ring.config(), plan->listeners, guarded_pools_);
  if (is_first) {
    add_first_slot_map(setup_, *plan);
  }
  const auto& workers = setup_.workers.all();
  auto pending = std::make_shared<std::atomic<std::size_t>>(workers.size());
  const auto on_applied = [this, pending, version = version_] {
    if (pending->fetch_sub(1) == 1) {
      setup_.control.loop->post([this, version] { announce(version); });
    }
  };
  for (std::size_t i = 0; i < workers.size(); ++i) {
    workers[i]->apply(plan, listeners_->take_sockets(i), on_applied);
  }
  setup_.registry.set_memberships(memberships_of(*plan));
}

/// Adds to `listener` what depends on the servers behind it.
void PlanPublisher::describe_backends(ListenerPlan& listener) const {
  const ring::NodeConfig* const node = setup_.ring.config();
  const bool is_ring = node != nullptr && listener.pool == node->name;
  const auto with_servers = [node](const std::string& pool) {
    return node != nullptr && pool == node->name ? node->store_name() : pool;
  };
  const auto& entries = setup_.model.process.routes;
  if (const auto routes = std::ranges::find(entries, listener.routes, &config::RouteConfig::name);
      routes != entries.end() && routes->is_redis) {
    std::set<std::string> pools;
    route::for_each_route(routes->spec, [&](const route::RouteSpec& each) {
      if (each.kind == route::RouteKind::Pool) {
        pools.insert(with_servers(each.pool_name));
      }
    });
    setup_.pools.describe_routed_servers(pools, listener.service.resp);
  } else {
    setup_.pools.describe_redis_servers(with_servers(listener.pool), listener.service.resp);
  }
  const config::PoolConfig* const store =
      node != nullptr ? setup_.model.find_pool(node->store_name()) : nullptr;
  if (store == nullptr) {
    return;
  }
  front::RespOptions& resp = listener.service.resp;
  if (!is_ring) {
    // All pools of the cache have the same items.
    resp.bypasses_ring = is_cache(*store) ? resp.serves_store() : listener.pool == store->name;
    return;
  }
  adjust_to_ring(*store, listener.service);
  if (node->convergence.is_on) {
    limit_requests(node->convergence, setup_.model.process.memory_limit_bytes, resp);
  }
  // Flushing the stores one by one does not empty such a ring, because they repair each other.
  listener.service.allows_local_flush = node->convergence.is_on;
}

void PlanPublisher::announce(std::uint64_t version) {
  if (std::exchange(announced_version_, version) == version) {
    return;
  }
  base::Log& log = *setup_.control.log;
  for (const ListenerPlan& listener : listeners_->plans()) {
    const bool is_routed = !listener.routes.empty();
    const std::string pool = listener.pool.empty() ? std::string("store") : listener.pool;
    log.write(base::LogLevel::Notice, "front", "listening",
              {{"address", listener.address.to_string()},
               {is_routed ? "routes" : "pool", is_routed ? listener.routes : pool}});
  }
  log.write(base::LogLevel::Notice, "app", "configuration applied",
            {{"version", std::to_string(version_)}});
  log.flush();
}

}  // namespace kvferry::runtime
