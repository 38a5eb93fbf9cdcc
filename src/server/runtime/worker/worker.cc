#include "server/runtime/worker/worker.h"

#include <algorithm>
#include <future>
#include <pthread.h>
#include <random>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unordered_set>
#include <utility>

#include "core/base/check.h"
#include "core/base/cpu_time.h"
#include "core/base/object_pool.h"
#include "core/net/wait_trial.h"
#include "proxy/observe/sampler.h"
#include "proxy/pool/redis/redis_pool.h"
#include "server/runtime/stores/listener_commands.h"
#include "server/runtime/stores/worker_durable.h"
#include "server/runtime/worker/client_spreader.h"
#include "server/runtime/worker/pool_handles.h"
#include "server/runtime/worker/worker_node.h"
#include "server/runtime/worker/worker_pools.h"
#include "server/runtime/worker/worker_redis.h"
#include "server/runtime/worker/worker_routes.h"
#include "server/runtime/worker/worker_store.h"
#include "server/stats/version.h"

namespace kvferry::runtime {
namespace {

/// Servers come and go, so a worker forgets its log throttles when it has this many.
constexpr std::size_t kBackendThrottlesMax = 16384;

/// How often a worker trims its pools and looks for clients that were idle too long.
constexpr base::Millis kHouseKeeping{1000};
/// How often a draining worker looks whether it is done.
constexpr base::Millis kDrainCheck{10};
/// After the deadline of a drain everything is closed; hulls that wait for their calls get this
/// long to go.
constexpr base::Millis kLastTurns{1000};

convergence::EmbeddedFigures measure_for_ring(store::Store& items) {
  const store::StoreStats stats = items.snapshot();
  return {.figures = {.items = stats.curr_items - stats.hidden_items,
                      .bytes = stats.bytes + stats.index_bytes,
                      .limit_bytes = stats.limit_maxbytes,
                      .evictions = stats.evictions,
                      .item_bytes_max = items.config().item_bytes_max},
          .flush_mark = stats.generations};
}

/// A script may ask so many servers in turn when its requests fail at the end.
constexpr int kScriptTriesMax = 1000;

/// Of a reply that did not fit, the log shows this much.
constexpr std::size_t kEvidenceBytesMax = 80;

/// Client hosts whose use of the binary protocol is logged.
constexpr std::size_t kBinaryHostsMax = 1000;

/// Trace ids must differ between all workers of all processes.
std::uint64_t random_seed() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device();
}

}  // namespace

/// What lives on the worker's thread. Order of members is order of destruction, last first.
struct Worker::Room {
  Room(std::unique_ptr<net::Loop> opened, Worker& worker, base::MemoryBudget& budget)
      : loop(std::move(opened)),
        calls(budget),
        observer(*worker.setup_.observation, worker.setup_.index, random_seed()),
        sessions(front::session_bytes(), budget),
        store({.index = worker.setup_.index,
               .loop = *loop,
               .budget = budget,
               .registry = *worker.setup_.registry,
               .items = *worker.setup_.store,
               .exchange = *worker.setup_.exchange,
               .clock = *worker.setup_.clock,
               .options = worker.setup_.store_options}),
        routes(WorkerRoutes::Setup{.loop = *loop,
                                   .calls = calls,
                                   .budget = budget,
                                   .writes = *worker.setup_.writes,
                                   .near_stores = *worker.setup_.near_stores,
                                   .log = *worker.setup_.log,
                                   .worker = worker.setup_.index}),
        pool_handles(pools, redis_pools, durable),
        redis_host(*worker.setup_.redis, redis_pools, durable),
        node(*loop, *worker.setup_.log, *worker.setup_.host, *worker.setup_.clients,
             worker.setup_.index == 0),
        house_timer(net::Timer::Callback::to<&Worker::keep_house>(&worker)),
        drain_timer(net::Timer::Callback::to<&Worker::check_drained>(&worker)) {}

  /// Returns the pool of either protocol with this name, or null.
  call::Target* find_pool(const std::string& name) const {
    if (call::Target* const database = durable.find(name)) {
      return database;
    }
    call::Target* const pool = pools.find(name);
    return pool != nullptr ? pool : redis_pools.find(name);
  }
  /// A name that belongs to no pool of servers stands for the embedded store.
  call::Target& pool_or_store(const std::string& name) {
    call::Target* const pool = find_pool(name);
    return pool != nullptr ? *pool : store.target();
  }
  /// Returns what listeners and routes mean by `name`: the ring, a pool or the embedded store.
  call::Target& target(const std::string& name) {
    call::Target* const ring = node.find(name);
    return ring != nullptr ? *ring : pool_or_store(name);
  }
  /// A running trial replaces the batcher's automatic interval by the shortest one.
  void step_trial(net::WaitTrial& present) {
    std::uint64_t bytes = 0;
    for (const ServiceSlot& slot : services) {
      bytes += slot.service->shared_stats()->bytes_received.get();
    }
    present.note({.time = loop->now(), .cpu_time = base::thread_cpu_time(), .work = bytes});
    loop->batcher().configure(present.is_running() ? std::optional(net::kAutoIntervalMin)
                                                   : std::nullopt);
  }

  std::unique_ptr<net::Loop> loop;
  call::CallPool calls;
  observe::WorkerObserver observer;
  base::SlabPool sessions;
  WorkerStore store;
  WorkerDurable durable;
  WorkerPools<pool::Pool> pools;
  WorkerPools<pool::RedisPool> redis_pools;
  WorkerRoutes routes;
  PoolHandles pool_handles;
  std::unique_ptr<ScriptWorker> scripts;
  WorkerRedis redis_host;
  WorkerNode node;
  std::vector<ServiceSlot> services;
  std::vector<ServiceSlot>
      lingering_services;  // Without a listener: their clients stay until they leave.
  std::vector<ServiceSlot> retired_services;                     // Draining.
  std::unordered_map<std::string, base::LogThrottle> throttles;  // By pool and backend.
  std::unordered_set<std::string> binary_hosts;                  // Told of in the log.
  base::LogThrottle large_value_throttle;
  net::Timer house_timer;
  net::Timer drain_timer;
  std::optional<net::WaitTrial> trial;  // Only with `batching: auto`.
  base::Micros flush_delay{0};          // The longest that a pool asks for.
  std::uint64_t waiting = 0;  // Requests for something that is to come (BLPOP), a moment ago.
  base::SteadyTime drain_deadline{};
  base::SteadyTime script_deadline{};  // No client is left; functions may end what they do.
  bool is_draining = false;
  bool is_cut = false;  // The deadline has passed: everything was closed.
};

Worker::Worker(Setup setup) : setup_(setup) {}

Worker::~Worker() {
  join();
}

base::Result<void> Worker::start() {
  std::promise<base::Result<void>> started;
  auto outcome = started.get_future();
  thread_ = std::thread([this, &started] {
    run([&started](base::Result<void> result) { started.set_value(std::move(result)); });
  });
  return outcome.get();
}

void Worker::join() {
  if (thread_.joinable()) {
    thread_.join();
  }
}

void Worker::run(const std::function<void(base::Result<void>)>& on_started) {
  const std::string name = "kvf-worker-" + std::to_string(setup_.index);
  pthread_setname_np(pthread_self(), name.c_str());
  auto opened = net::Loop::open(setup_.loop, *setup_.budget);
  if (!opened) {
    on_started(std::move(opened).error());
    return;
  }
  room_ = std::make_unique<Room>(std::move(opened).value(), *this, *setup_.budget);
  loop_ = room_->loop.get();
  mailbox_ = loop_->mailbox();
  engine_name_ = loop_->engine_name();
  fallback_reason_ = loop_->fallback_reason();
  if (auto flash = room_->store.open_flash(setup_.tries_page_cache); !flash) {
    room_->store.leave_registry();
    room_.reset();
    on_started(std::move(flash));
    return;
  }
  if (setup_.scripts != nullptr) {
    room_->scripts =
        std::make_unique<ScriptWorker>(ScriptWorker::Setup{.index = setup_.index,
                                                           .loop = *loop_,
                                                           .calls = room_->calls,
                                                           .local = room_->store.target(),
                                                           .clock = room_->store.memcache_server(),
                                                           .pools = room_->pool_handles,
                                                           .node = room_->node,
                                                           .clients = *setup_.clients,
                                                           .redis_host = room_->redis_host,
                                                           .writes = *setup_.writes,
                                                           .near_stores = *setup_.near_stores,
                                                           .shared = *setup_.scripts,
                                                           .watch = *setup_.watch,
                                                           .log = *setup_.log});
  }
  loop_->timers().arm(room_->house_timer, loop_->now() + kHouseKeeping);
  // Short sleeps are meant as they are said; the default slack of 50 us would double them.
  static_cast<void>(prctl(PR_SET_TIMERSLACK, 1000UL, 0, 0, 0));
  loop_->set_pace(net::Loop::Pace::to<&Worker::pace>(this));
  on_started(base::Result<void>{});
  loop_->run();
  room_->store.leave_registry();
  if (has_busy_scripts()) {
    // A function sleeps, or waits for another. Nothing can be taken away from under it, and the
    // process ends.
    static_cast<void>(room_.release());  // NOLINT(bugprone-unused-return-value): see above
  }
  room_.reset();
  setup_.host->on_worker_ended(setup_.index);
}

void Worker::apply(std::shared_ptr<const Plan> plan, std::vector<int> sockets,
                   std::function<void()> on_applied) {
  mailbox_->post([this, plan = std::move(plan), sockets = std::move(sockets),
                  on_applied = std::move(on_applied)] {
    take_over(*plan, sockets);
    on_applied();
  });
}

void Worker::join_ring(std::shared_ptr<const ring::NodePlan> plan, int socket,
                       std::shared_ptr<ring::RingFigures> figures) {
  mailbox_->post([this, plan = std::move(plan), socket, figures = std::move(figures)] {
    room_->node.join(plan, socket, figures);
  });
}

void Worker::retry_ring_peers() {
  mailbox_->post([this] { room_->node.retry_peers(); });
}

void Worker::gossip(std::string host, std::string payload) {
  mailbox_->post([this, host = std::move(host), payload = std::move(payload)] {
    room_->node.gossip(host, payload);
  });
}

void Worker::take_over(const Plan& plan, const std::vector<int>& sockets) {
  if (room_->is_draining) {
    return;
  }
  loop_->batcher().configure(plan.batching);
  room_->trial = plan.batching ? std::nullopt : std::optional(net::WaitTrial());
  take_over_pools(plan);
  const auto find_pool = [this](std::string_view name) -> call::Target& {
    if (pool::Pool* const pool = room_->pools.find(std::string(name))) {
      pool->check_meta_commands();
    }
    return room_->target(std::string(name));
  };
  room_->routes.apply(plan.routes, find_pool, room_->store.memcache_server());
  std::vector<ServiceSlot> before = std::exchange(room_->services, {});
  for (std::size_t i = 0; i < plan.listeners.size(); ++i) {
    const ListenerPlan& listener = plan.listeners[i];
    const auto kept = std::find_if(before.begin(), before.end(), [&](const ServiceSlot& slot) {
      return slot.service && slot.address == listener.address;
    });
    if (kept == before.end()) {
      take_over_listener(listener, sockets[i]);
    } else {
      kept->pool = listener.pool;
      kept->routes = listener.routes;
      kept->has_scripts = listener.has_scripts;
      kept->tag = listener.tag;
      set_target(*kept, service_options(listener));
      introduce(*kept);
      room_->services.push_back(std::move(*kept));
    }
  }
  for (ServiceSlot& slot : before) {
    if (slot.service != nullptr) {
      slot.listener.reset();
      slot.spreader.reset();
      room_->lingering_services.push_back(std::move(slot));
    }
  }
  sort_lingering();
  retire_rest();
}

void Worker::take_over_pools(const Plan& plan) {
  const pool::PoolContext context{
      .loop = *loop_, .calls = room_->calls, .budget = *setup_.budget, .events = *this};
  room_->pools.apply(context, plan.pools, backend::Protocol::Memcached);
  room_->redis_pools.apply(context, plan.pools, backend::Protocol::Redis);
  room_->durable.apply(plan.databases, *loop_, *setup_.budget, &room_->store.hub());
  room_->pool_handles.rebind();
  for (const pool::Pool* const pool : room_->pools.changed()) {
    announce_backends(pool->options(), pool->backends());
  }
  for (pool::RedisPool* const pool : room_->redis_pools.changed()) {
    announce_backends(pool->options(), pool->backends());
    setup_.registry->add(stats::StatsRegistry::PubsubEntry{.pool = pool->options().name,
                                                           .stats = pool->hub()->shared_stats(),
                                                           .counts = pool->hub()->shared_counts(),
                                                           .redis = pool->shared()});
  }
  join_pools();
  if (const ring::NodeConfig* const node = room_->node.config()) {
    call::Target& store = room_->pool_or_store(node->store_name());
    const auto pool = std::ranges::find_if(
        plan.pools, [&](const auto& one) { return one->options.name == node->store_name(); });
    convergence::StorePlace place;
    if (const durable::DurableTarget* const disk = room_->durable.find(node->store_name())) {
      place = {.durable = disk->database()};
    } else if (pool != plan.pools.end()) {
      place = {.pool = *pool};
    } else {
      place = {.embedded = &store,
               .measure_embedded = [items = setup_.store] { return measure_for_ring(*items); },
               .direct = room_->store.direct()};
    }
    room_->node.apply(
        context, {.target = store, .protocol = node->protocol, .embedded = room_->store.target()},
        place);
  }
}

/// What pools are to each other: one stands in for the servers of another, and all have one loop.
void Worker::join_pools() {
  room_->flush_delay = base::Micros(0);
  const auto connect = [this](auto& pool) {
    room_->flush_delay = std::max(room_->flush_delay, pool.options().flush_delay);
    const std::string& gutter = pool.options().gutter.pool;
    pool.set_gutter(gutter.empty() ? nullptr : &room_->pool_or_store(gutter));
  };
  room_->pools.for_each(connect);
  room_->redis_pools.for_each(connect);
}

void Worker::take_over_listener(const ListenerPlan& listener, int socket) {
  ServiceSlot slot;
  slot.commands = std::make_shared<ListenerCommands>(static_cast<front::LocalCommands&>(*this),
                                                     room_->pools, room_->calls);
  const front::ServiceContext context{.loop = *loop_,
                                      .calls = room_->calls,
                                      .sessions = room_->sessions,
                                      .budget = *setup_.budget,
                                      .commands = *slot.commands,
                                      .watch = setup_.watch,
                                      .clients = setup_.clients,
                                      .users = setup_.users,
                                      .console = &setup_.redis->console(),
                                      .redis_host = &room_->redis_host};
  slot.address = listener.address;
  slot.pool = listener.pool;
  slot.routes = listener.routes;
  slot.has_scripts = listener.has_scripts;
  slot.tag = listener.tag;
  slot.service = std::make_unique<front::Service>(
      context, service_options(listener), target_of(slot), *setup_.process_limit, listener.clients);
  set_target(slot, slot.service->options());
  net::AcceptHandler* acceptor = slot.service.get();
  if (listener.rotation != nullptr) {
    slot.spreader =
        ClientSpreader::join(listener.rotation, *loop_, *slot.service, setup_.index == 0);
    acceptor = slot.spreader.get();
  }
  auto listening = loop_->listen(listener.address, listener.listen, *acceptor, socket);
  if (!listening) {
    setup_.log->write(
        base::LogLevel::Error, "app", "cannot serve a listener",
        {{"address", listener.address.to_string()}, {"error", listening.error().text()}});
    return;
  }
  slot.listener = std::move(listening).value();
  introduce(slot);
  room_->services.push_back(std::move(slot));
}

/// Makes a listener known to the store and to statistics; anew when a reload keeps it, since it may
/// serve something else then.
void Worker::introduce(ServiceSlot& slot) {
  using Forget = base::Delegate<void(std::string_view)>;
  const bool is_store = slot.pool.empty() && slot.routes.empty();
  slot.service->set_forget(is_store ? Forget::to<&local::StoreTarget::on_value_too_large>(
                                          &room_->store.memcache_server())
                                    : Forget());
  slot.service->set_prefetch(&target_of(slot) == &room_->store.target()
                                 ? front::KeyPrefetch::to<&store::Store::prefetch>(setup_.store)
                                 : front::KeyPrefetch());
  setup_.registry->add(
      stats::StatsRegistry::ServiceEntry{.pool = slot.pool.empty() ? slot.routes : slot.pool,
                                         .address = slot.address.to_string(),
                                         .stats = slot.service->shared_stats()});
}

call::Target& Worker::target_of(const ServiceSlot& slot) {
  if (slot.has_scripts) {
    return room_->scripts->hooks().target(slot.tag);
  }
  if (!slot.routes.empty()) {
    return room_->routes.target(slot.routes);
  }
  return room_->target(slot.pool);
}

void Worker::set_target(ServiceSlot& slot, const front::ServiceOptions& options) {
  call::Target& target = target_of(slot);
  const bool is_routed = slot.has_scripts || !slot.routes.empty();
  slot.service->configure(options, is_routed ? room_->store.guard(target, slot.barrier) : target);
  const ring::NodeConfig* const node = room_->node.config();
  const bool is_ring = node != nullptr && slot.pool == node->name;
  slot.commands->set_ring_store(is_ring ? node->store_name() : std::string());
  const durable::DurableTarget* const store =
      room_->durable.find(is_ring ? node->store_name() : slot.pool);
  slot.commands->set_database(store != nullptr ? store->database() : nullptr);
  std::string name = slot.pool.empty() ? slot.routes : slot.pool;
  const bool is_store = name.empty() && !slot.has_scripts;
  if (name.empty()) {
    name = is_store ? "store" : "lua";
  }
  slot.service->set_pool_name(name);
  slot.service->set_sampler(room_->observer.make_sampler(name, is_store));
}

front::ServiceOptions Worker::service_options(const ListenerPlan& listener) {
  front::ServiceOptions options = listener.service;
  if (listener.has_scripts) {
    room_->scripts->describe_hooks(listener.tag, options);
  }
  return options;
}

void Worker::visit(std::function<void(const Parts&)> work) {
  mailbox_->post([this, work = std::move(work)] {
    work({*loop_, room_->services, room_->lingering_services, room_->retired_services, room_->node,
          room_->store});
  });
}

void Worker::run_with_scripts(std::function<void(ScriptWorker&)> work) {
  mailbox_->post([this, work = std::move(work)] {
    work(*room_->scripts);
    for (ServiceSlot& slot : room_->services) {
      if (!slot.has_scripts) {
        continue;
      }
      front::ServiceOptions options = slot.service->options();
      room_->scripts->describe_hooks(slot.tag, options);
      set_target(slot, options);
    }
  });
}

template <typename Backends>
void Worker::announce_backends(const backend::PoolOptions& options,
                               const Backends& backends) const {
  for (const auto& backend : backends) {
    setup_.registry->add(stats::StatsRegistry::BackendEntry{
        .pool = options.name,
        .label = backend->server().label,
        .address = backend->address().is_set() ? backend->address().to_string()
                                               : std::string("unresolved"),
        .is_ejecting = options.on_down != backend::OnDown::Keep,
        .health = backend->shared_health(),
        .stats = backend->shared_stats(),
        .delete_log = backend->setup().delete_log});
  }
}

/// Clients of a listener that is gone are served for as long as its pool is there; with the pool
/// they drain.
void Worker::sort_lingering() {
  for (ServiceSlot& slot : room_->lingering_services) {
    const bool has_target =
        slot.has_scripts ||
        (slot.routes.empty() ? slot.pool.empty() || room_->find_pool(slot.pool) != nullptr
                             : room_->routes.contains(slot.routes));
    if (has_target) {
      set_target(slot, slot.service->options());
    } else {
      slot.service->drain();
      room_->retired_services.push_back(std::move(slot));
    }
  }
  std::erase_if(room_->lingering_services,
                [](const ServiceSlot& slot) { return slot.service == nullptr; });
}

/// Lets go of what was removed once its last request is answered.
void Worker::retire_rest() {
  std::erase_if(room_->lingering_services,
                [](const ServiceSlot& slot) { return slot.service->is_drained(); });
  std::erase_if(room_->retired_services,
                [](const ServiceSlot& slot) { return slot.service->is_drained(); });
  // Retired routes may still be asked by sessions of retired services only, and a retired pool by
  // these and by retired routes.
  if (room_->retired_services.empty()) {
    room_->routes.sweep();
  }
  if (room_->retired_services.empty() && !room_->routes.has_retired()) {
    room_->pools.sweep();
    room_->redis_pools.sweep();
    room_->durable.sweep();
  }
}

void Worker::keep_house() {
  for (ServiceSlot& slot : room_->services) {
    slot.service->keep_house();
  }
  const auto sample = [](const auto& pool) {
    for (const auto& backend : pool.backends()) {
      backend->keep_house();
    }
  };
  room_->pools.for_each(sample);
  room_->redis_pools.for_each(sample);
  room_->redis_pools.for_each([](pool::RedisPool& pool) { pool.keep_house(); });
  room_->node.keep_house();
  room_->waiting = 0;
  room_->redis_pools.for_each([this](const pool::RedisPool& pool) {
    for (const auto& backend : pool.backends()) {
      room_->waiting += backend->shared_stats()->waiting.get();
    }
  });
  retire_rest();
  if (room_->scripts != nullptr) {
    room_->scripts->keep_house();
  }
  base::trim_object_pools();
  room_->durable.trim();
  room_->calls.trim();
  room_->sessions.trim();
  room_->store.memcache_server().trim();
  loop_->timers().arm(room_->house_timer, loop_->now() + kHouseKeeping);
}

void Worker::ping(std::function<void()> on_answer) {
  mailbox_->post(std::move(on_answer));
}

void Worker::drain(base::Millis deadline) {
  mailbox_->post([this, deadline] { begin_drain(loop_->now() + deadline); });
}

void Worker::drain_ring() {
  mailbox_->post([this] {
    if (room_->node.convergence_service() != nullptr && !room_->is_draining) {
      begin_drain(base::SteadyTime::max());
    }
  });
}

void Worker::begin_drain(base::SteadyTime deadline) {
  if (!room_->is_draining) {
    room_->is_draining = true;
    room_->routes.stop_moving();
    for (std::vector<ServiceSlot>* slots : {&room_->services, &room_->lingering_services}) {
      for (ServiceSlot& slot : *slots) {
        slot.listener.reset();
        slot.spreader.reset();
        slot.service->drain();
        room_->retired_services.push_back(std::move(slot));
      }
      slots->clear();
    }
    room_->node.drain();
  }
  room_->drain_deadline = deadline;
  check_drained();
}

/// Fails what is in flight at backends. A route may send a request whose child has failed to the
/// next one, so this goes on until no route has any. Scripts may also do something else, or never
/// end.
void Worker::shut_pools() {
  int passes = 0;
  room_->node.shut();
  do {
    room_->store.shut();
    room_->pools.shut();
    room_->redis_pools.shut();
    room_->durable.shut();
    if (room_->scripts != nullptr) {
      room_->scripts->shut();
    }
  } while (!room_->routes.is_idle() || (has_busy_scripts() && ++passes < kScriptTriesMax));
}

bool Worker::has_busy_scripts() const {
  return room_->scripts != nullptr && room_->scripts->is_busy();
}

void Worker::check_drained() {
  const base::SteadyTime now = loop_->now();
  std::erase_if(room_->retired_services,
                [](const ServiceSlot& slot) { return slot.service->is_drained(); });
  convergence::WorkerService* const ring = room_->node.convergence_service();
  if (ring != nullptr && room_->retired_services.empty()) {
    ring->on_clients_gone();
  }
  const bool may_end = room_->drain_deadline != base::SteadyTime::max();
  // Writes that other nodes have not confirmed yet are waited for, too.
  if (may_end && room_->retired_services.empty() && room_->node.is_over()) {
    shut_pools();
    if (room_->script_deadline == base::SteadyTime{}) {
      room_->script_deadline = now + kLastTurns;
    }
    if (has_busy_scripts() && now < room_->script_deadline) {
      loop_->timers().arm(room_->drain_timer, now + kDrainCheck);
    } else {
      loop_->stop();
    }
    return;
  }
  if (now >= room_->drain_deadline) {
    KVF_CHECK(!room_->is_cut || now < room_->drain_deadline + kLastTurns);
    if (!std::exchange(room_->is_cut, true)) {
      setup_.log->write(base::LogLevel::Warning, "app",
                        "drain deadline reached, closing the remaining clients", {});
    }
    for (ServiceSlot& slot : room_->retired_services) {
      slot.service->close_all();
    }
    shut_pools();
  }
  loop_->timers().arm(room_->drain_timer, now + kDrainCheck);
}

std::string_view Worker::version() const {
  return stats::kProtocolVersion;
}

bool Worker::stats(std::string_view words, std::string& out) {
  return setup_.host->compose_stats(words, out);
}

bool Worker::administer(const memcache::Request& request, std::string& out) {
  return setup_.host->administer(request, out);
}

void Worker::on_admin_command(std::string_view via, std::string_view client,
                              std::string_view command) {
  base::log_admin_command(*setup_.log, via, client, command);
}

void Worker::look_at_redis_pools(std::function<void(const WorkerPools<pool::RedisPool>&)> look) {
  mailbox_->post([this, look = std::move(look)] { look(room_->redis_pools); });
}

call::Target* Worker::redis_pool(const std::string& name) {
  const ring::NodeConfig* const node = room_->node.config();
  const bool has_redis_ring = node != nullptr && node->protocol == ring::StoreProtocol::Redis;
  call::Target* const ring = has_redis_ring ? room_->node.find(name) : nullptr;
  return ring != nullptr ? ring : room_->redis_pools.find(name);
}

void Worker::run_user_file_task(front::UserFileTask task,
                                const std::shared_ptr<front::LaterReply>& reply) {
  setup_.host->run_user_file_task(task, reply);
}

void Worker::renew_clock() {
  mailbox_->post([this] { room_->store.read_clock(); });
}

void Worker::on_value_too_large(std::uint64_t value_bytes, std::uint64_t limit_bytes) {
  if (room_->large_value_throttle.allows(loop_->now())) {
    setup_.log->write(base::LogLevel::Warning, "front",
                      "refused a value that is too large; raise item_size_max, or -I",
                      {{"value_bytes", std::to_string(value_bytes)},
                       {"limit_bytes", std::to_string(limit_bytes)},
                       {"suppressed", std::to_string(room_->large_value_throttle.suppressed())}});
  }
}

void Worker::on_binary_client(int fd) {
  sockaddr_storage storage{};
  socklen_t size = sizeof(storage);
  std::string host = "unknown";
  if (getpeername(fd, reinterpret_cast<sockaddr*>(&storage), &size) == 0) {
    host = net::Address(reinterpret_cast<const sockaddr*>(&storage), size).to_string();
    host.resize(std::min(host.size(), host.rfind(':')));
  }
  // Logs once for each client host. The list is bounded, because any host can connect.
  if (room_->binary_hosts.size() < kBinaryHostsMax && room_->binary_hosts.insert(host).second) {
    setup_.log->write(
        base::LogLevel::Warning, "front",
        "refused a client that speaks memcached's binary protocol; switch it to the text protocol",
        {{"client", host}});
  }
}

base::Micros Worker::pace() {
  // Those that wait are no load, however many they are.
  const std::size_t live = room_->calls.live();
  const std::size_t in_flight = live - std::min<std::size_t>(live, room_->waiting);
  if (std::optional<net::WaitTrial>& trial = room_->trial;
      trial && trial->needs_sample(loop_->now()) && (in_flight > 0 || trial->is_running())) {
    room_->step_trial(*trial);
  }
  const base::Micros interval = loop_->batcher().interval(loop_->now(), in_flight);
  return in_flight > 0 ? std::max(interval, room_->flush_delay) : interval;
}

void Worker::set_verbosity(unsigned level) {
  // As memcached's -v: each step shows more.
  setup_.log->set_level(level == 0   ? base::LogLevel::Notice
                        : level == 1 ? base::LogLevel::Info
                                     : base::LogLevel::Debug);
}

const call::Answerer* Worker::answerer_of(const placement::ServerOptions& server) {
  return &answerers_.keep(
      {.place = server.host + ":" + std::to_string(server.port), .label = server.label});
}

void Worker::on_backend_down(const backend::PoolOptions& pool,
                             const placement::ServerOptions& server) {
  setup_.host->on_backend_down(pool.name, server.label);
}

void Worker::on_layout_outdated(const backend::PoolOptions& pool,
                                const placement::ServerOptions& server, std::string_view error) {
  setup_.host->on_layout_outdated(pool.name, server.label,
                                  std::string(error.substr(0, kEvidenceBytesMax)));
}

void Worker::on_backend_failure(const backend::PoolOptions& pool,
                                const placement::ServerOptions& server,
                                const backend::Failure& failure) {
  setup_.host->on_backend_failed(pool.name, server.label, failure);
  if (room_->throttles.size() > kBackendThrottlesMax) {
    room_->throttles.clear();
  }
  base::LogThrottle& throttle = room_->throttles[pool.name + "/" + server.label];
  if (!throttle.allows(loop_->now())) {
    return;
  }
  std::string line = backend::failure_line(pool, server.label, failure);
  line.resize(line.size() - 2);  // Without its line end.
  setup_.log->write(base::LogLevel::Warning, "pool", "backend failed",
                    {{"pool", pool.name},
                     {"backend", server.label},
                     {"kind", backend::failure_name(failure.kind)},
                     {"error", line},
                     {"evidence", failure.evidence.substr(0, kEvidenceBytesMax)},
                     {"suppressed", std::to_string(throttle.suppressed())}});
}

}  // namespace kvferry::runtime
