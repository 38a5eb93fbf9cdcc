#include "server/runtime/worker/worker_targets.h"

#include <algorithm>

#include "store/durable/database.h"

namespace kvferry::runtime {
namespace {

/// A route or a script may send new requests when one fails. shut() fails them this many times.
constexpr int kShutPassesMax = 1000;

convergence::EmbeddedStats measure_for_ring(store::Store& items) {
  const store::StoreStats stats = items.snapshot();
  convergence::EmbeddedStats measured{.figures = {.items = stats.curr_items - stats.hidden_items,
                                                  .bytes = stats.bytes + stats.index_bytes,
                                                  .limit_bytes = stats.limit_maxbytes,
                                                  .evictions = stats.evictions,
                                                  .item_bytes_max = items.config().item_bytes_max},
                                      .flush_mark = stats.generations};
  for (std::uint32_t number = 1; number < stats.databases.size(); ++number) {
    if (stats.databases[number].items != 0) {
      measured.databases.push_back(number);
    }
  }
  return measured;
}

template <typename PoolType>
void announce_backends(const PoolType& pool, stats::StatsRegistry& registry) {
  for (const auto& backend : pool.backends()) {
    registry.add(stats::StatsRegistry::BackendEntry{
        .pool = pool.options().name,
        .label = backend->server().label,
        .address = backend->address().is_set() ? backend->address().to_string()
                                               : std::string("unresolved"),
        .is_ejecting = pool.options().on_down != backend::OnDown::Keep,
        .health = backend->shared_health(),
        .stats = backend->shared_stats(),
        .delete_log = backend->setup().delete_log});
  }
}

}  // namespace

/// With routes, a removed pool goes on serving for a while. Blocked clients then have time to move,
/// and the requests of replaced routes can take their remaining steps.
constexpr base::Millis kRemovalGraceMin{500};
constexpr base::Millis kRemovalGraceMax{10'000};

WorkerTargets::WorkerTargets(const Worker::Setup& setup, net::Loop& loop, call::CallPool& calls)
    : setup_(setup),
      loop_(loop),
      calls_(calls),
      store_({.index = setup.index,
              .loop = loop,
              .budget = *setup.budget,
              .registry = *setup.registry,
              .items = *setup.store,
              .exchange = *setup.exchange,
              .clock = *setup.clock,
              .options = setup.store_options}),
      routes_({.loop = loop,
               .calls = calls,
               .budget = *setup.budget,
               .shared = *setup.routes,
               .near_stores = *setup.near_stores,
               .log = *setup.log,
               .worker = setup.index}),
      node_(loop, *setup.log, *setup.host, *setup.clients, setup.index == 0),
      redis_host_(*setup.redis, redis_pools_, durable_, node_) {}

base::Result<void> WorkerTargets::open() {
  auto opened = store_.open_flash(setup_.tries_page_cache);
  if (opened && setup_.scripts != nullptr) {
    scripts_ =
        std::make_unique<ScriptWorker>(ScriptWorker::Setup{.index = setup_.index,
                                                           .loop = loop_,
                                                           .calls = calls_,
                                                           .local = store_.target(),
                                                           .clock = store_.memcache_server(),
                                                           .pools = pool_handles_,
                                                           .node = node_,
                                                           .clients = *setup_.clients,
                                                           .redis_host = redis_host_,
                                                           .routes = *setup_.routes,
                                                           .near_stores = *setup_.near_stores,
                                                           .shared = *setup_.scripts,
                                                           .watch = *setup_.watch,
                                                           .log = *setup_.log});
  }
  return opened;
}

call::Target* WorkerTargets::find_pool(const std::string& name) const {
  if (call::Target* const database = durable_.find(name)) {
    return database;
  }
  call::Target* const pool = pools_.find(name);
  return pool != nullptr ? pool : redis_pools_.find(name);
}

/// A name that belongs to no pool of servers stands for the embedded store.
call::Target& WorkerTargets::pool_or_store(const std::string& name) {
  call::Target* const pool = find_pool(name);
  return pool != nullptr ? *pool : store_.target();
}

call::Target& WorkerTargets::target(const std::string& name) {
  call::Target* const ring = node_.find(name);
  return ring != nullptr ? *ring : pool_or_store(name);
}

void WorkerTargets::apply(const Plan& plan, backend::PoolEvents& events) {
  const pool::PoolContext context{
      .loop = loop_, .calls = calls_, .budget = *setup_.budget, .events = events};
  apply_pools(plan, context);
  apply_ring_store(plan, context);
  connect_stand_ins();
  const auto find_leaf = [this](std::string_view name) -> call::Target& {
    if (pool::Pool* const pool = pools_.find(std::string(name))) {
      pool->check_meta_commands();
    }
    return target(std::string(name));
  };
  const bool has_routes = !routes_.is_empty() || !plan.routes.empty();
  routes_.apply(plan.routes, find_leaf, store_.memcache_server());
  if (!has_routes) {
    retire_removed_pools();
  } else {
    removed_at_ = loop_.now();
  }
}

void WorkerTargets::retire_removed_pools() {
  removed_at_.reset();
  pools_.retire_removed();
  redis_pools_.retire_removed();
}

void WorkerTargets::apply_pools(const Plan& plan, const pool::PoolContext& context) {
  pools_.apply(context, plan.pools, backend::Protocol::Memcached);
  redis_pools_.apply(context, plan.pools, backend::Protocol::Redis);
  durable_.apply(plan.databases, loop_, *setup_.budget, [&](const std::string& name) -> auto& {
    // A ring keeps its channels with those of the cache.
    const ring::NodeConfig* const node = node_.config();
    return node != nullptr && node->store_name() == name
               ? store_.hub()
               : store_.hub_of(plan.databases.at(name)->path());
  });
  pool_handles_.rebind();
  for (const pool::Pool* const pool : pools_.changed()) {
    announce_backends(*pool, *setup_.registry);
  }
  for (pool::RedisPool* const pool : redis_pools_.changed()) {
    announce_backends(*pool, *setup_.registry);
    setup_.registry->add(stats::StatsRegistry::PubsubEntry{.pool = pool->options().name,
                                                           .stats = pool->hub()->shared_stats(),
                                                           .counts = pool->hub()->shared_counts(),
                                                           .redis = pool->shared()});
  }
  // A gutter is another pool, so it can be set only once all pools exist.
  flush_delay_ = base::Micros(0);
  const auto connect = [this](auto& pool) {
    flush_delay_ = std::max(flush_delay_, pool.options().flush_delay);
    const std::string& gutter = pool.options().gutter.pool;
    pool.set_gutter(gutter.empty() ? nullptr : &pool_or_store(gutter));
  };
  pools_.for_each(connect);
  redis_pools_.for_each(connect);
}

void WorkerTargets::connect_stand_ins() {
  const auto connect = [this](auto& pool) {
    std::vector<pool::StandIn> stand_ins;
    for (const backend::StandInPool& named : pool.options().diversion.stand_ins) {
      stand_ins.push_back({.target = &target(named.name), .protocol = named.protocol});
    }
    pool.set_stand_ins(stand_ins);
  };
  pools_.for_each(connect);
  redis_pools_.for_each(connect);
}

void WorkerTargets::apply_ring_store(const Plan& plan, const pool::PoolContext& context) {
  const ring::NodeConfig* const node = node_.config();
  if (node == nullptr) {
    return;
  }
  call::Target& store = pool_or_store(node->store_name());
  const auto pool = std::ranges::find_if(
      plan.pools, [&](const auto& one) { return one->options.name == node->store_name(); });
  convergence::StorePlace place;
  if (const durable::DurableTarget* const disk = durable_.find(node->store_name())) {
    place = {.durable = disk->database()};
  } else if (pool != plan.pools.end()) {
    place = {.pool = *pool};
  } else {
    place = {.embedded = &store,
             .measure_embedded = [items = setup_.store] { return measure_for_ring(*items); },
             .direct = store_.direct()};
  }
  node_.apply(context,
              {.target = store,
               .protocol = node->protocol,
               .embedded = store_.target(),
               .holds_strings = place.pool == nullptr},
              place);
}

void WorkerTargets::sweep() {
  routes_.sweep();
  // A retired route may still send requests to a retired pool.
  if (!routes_.has_retired() && !removed_at_) {
    pools_.sweep();
    redis_pools_.sweep();
    durable_.sweep();
  }
}

void WorkerTargets::run_maintenance() {
  if (removed_at_ &&
      loop_.now() - *removed_at_ >= (routes_.has_retired() ? kRemovalGraceMax : kRemovalGraceMin)) {
    retire_removed_pools();
  }
  pools_.for_each([](const pool::Pool& pool) {
    for (const auto& backend : pool.backends()) {
      backend->run_maintenance();
    }
  });
  blocked_requests_ = 0;
  redis_pools_.for_each([this](pool::RedisPool& pool) {
    for (const auto& backend : pool.backends()) {
      backend->run_maintenance();
      blocked_requests_ += backend->shared_stats()->waiting.get();
    }
    pool.run_maintenance();
  });
  node_.run_maintenance();
  if (scripts_ != nullptr) {
    scripts_->run_maintenance();
  }
  durable_.trim();
  store_.memcache_server().trim();
}

/// A route may send a failed request to its next child, so this repeats until all routes are idle.
/// A script may retry for ever, so its passes are limited.
void WorkerTargets::shut() {
  int passes = 0;
  node_.shut();
  do {
    store_.shut();
    pools_.shut();
    redis_pools_.shut();
    durable_.shut();
    routes_.send_due();
    if (scripts_ != nullptr) {
      scripts_->shut();
    }
    // A route or a script that waits for a timer goes on only when the event loop runs again.
  } while ((!routes_.is_idle() || has_busy_scripts()) && ++passes < kShutPassesMax);
}

}  // namespace kvferry::runtime
