#include "server/runtime/worker/worker_listeners.h"

#include <algorithm>
#include <utility>

#include "proxy/front/session.h"
#include "server/runtime/stores/listener_commands.h"
#include "server/runtime/worker/client_spreader.h"
#include "server/runtime/worker/worker_targets.h"

namespace kvferry::runtime {
namespace {

void name_target(ServiceSlot& slot, const ListenerPlan& plan) {
  slot.pool = plan.pool;
  slot.routes = plan.routes;
  slot.has_scripts = plan.has_scripts;
  slot.tag = plan.tag;
}

void close_socket(ServiceSlot& slot) {
  slot.listener.reset();
  slot.spreader.reset();
}

}  // namespace

WorkerListeners::WorkerListeners(const Worker::Setup& setup, net::Loop& loop, call::CallPool& calls,
                                 observe::WorkerObserver& observer, front::LocalCommands& commands,
                                 WorkerTargets& targets)
    : setup_(setup),
      loop_(loop),
      calls_(calls),
      observer_(observer),
      commands_(commands),
      targets_(targets),
      sessions_(front::session_bytes(), *setup.budget) {}

void WorkerListeners::apply(const std::vector<ListenerPlan>& plans,
                            const std::vector<int>& sockets) {
  std::vector<ServiceSlot> before = std::exchange(open_, {});
  for (std::size_t i = 0; i < plans.size(); ++i) {
    const auto kept = std::ranges::find_if(before, [&](const ServiceSlot& slot) {
      return slot.service != nullptr && slot.address == plans[i].address;
    });
    if (kept == before.end()) {
      add(plans[i], sockets[i]);
      continue;
    }
    name_target(*kept, plans[i]);
    connect(*kept, with_hooks(*kept, plans[i].service));
    introduce(*kept);
    open_.push_back(std::move(*kept));
  }
  for (ServiceSlot& slot : before) {
    if (slot.service != nullptr) {
      close_socket(slot);
      lingering_.push_back(std::move(slot));
    }
  }
  for (ServiceSlot& slot : std::exchange(lingering_, {})) {
    if (has_target(slot)) {
      front::ServiceOptions options = slot.service->options();
      if (!plans.empty() && plans.front().service.guarded_pools != nullptr) {
        options.guarded_pools = plans.front().service.guarded_pools;
      }
      connect(slot, options);
      lingering_.push_back(std::move(slot));
    } else {
      retire(std::move(slot));
    }
  }
}

void WorkerListeners::add(const ListenerPlan& plan, int socket) {
  ServiceSlot slot;
  slot.address = plan.address;
  name_target(slot, plan);
  slot.commands = std::make_shared<ListenerCommands>(commands_, targets_.memcache_pools(), calls_);
  const front::ServiceContext context{.loop = loop_,
                                      .calls = calls_,
                                      .sessions = sessions_,
                                      .budget = *setup_.budget,
                                      .commands = *slot.commands,
                                      .watch = setup_.watch,
                                      .clients = setup_.clients,
                                      .users = setup_.users,
                                      .console = &setup_.redis->console(),
                                      .redis_host = &targets_.redis_host()};
  slot.service =
      std::make_unique<front::Service>(context, with_hooks(slot, plan.service), target_of(slot),
                                       *setup_.process_limit, plan.clients);
  connect(slot, slot.service->options());
  net::AcceptHandler* acceptor = slot.service.get();
  if (plan.rotation != nullptr) {
    slot.spreader = ClientSpreader::join(plan.rotation, loop_, *slot.service, setup_.index == 0);
    acceptor = slot.spreader.get();
  }
  auto listening = loop_.listen(plan.address, plan.listen, *acceptor, socket);
  if (!listening) {
    setup_.log->write(base::LogLevel::Error, "app", "cannot serve a listener",
                      {{"address", plan.address.to_string()}, {"error", listening.error().text()}});
    return;
  }
  slot.listener = std::move(listening).value();
  introduce(slot);
  open_.push_back(std::move(slot));
}

void WorkerListeners::retire(ServiceSlot slot) {
  close_socket(slot);
  slot.service->set_prefetch({});  // Its store may go before its last client.
  slot.service->drain();
  retired_.push_back(std::move(slot));
}

bool WorkerListeners::has_target(const ServiceSlot& slot) const {
  if (slot.has_scripts) {
    return true;
  }
  if (!slot.routes.empty()) {
    return targets_.routes().contains(slot.routes);
  }
  return slot.pool.empty() || targets_.find_pool(slot.pool) != nullptr;
}

call::Target& WorkerListeners::target_of(const ServiceSlot& slot) const {
  if (slot.has_scripts) {
    return targets_.scripts().hooks().target(slot.tag);
  }
  if (!slot.routes.empty()) {
    return targets_.routes().target(slot.routes);
  }
  return targets_.target(slot.pool);
}

void WorkerListeners::connect(ServiceSlot& slot, const front::ServiceOptions& options) {
  call::Target& target = target_of(slot);
  const bool is_routed = slot.has_scripts || !slot.routes.empty();
  slot.service->configure(options,
                          is_routed ? targets_.store().guard(target, slot.barrier) : target);
  if (const call::Target* const routed_to = is_routed ? &target : nullptr;
      std::exchange(slot.routed_to, routed_to) != routed_to) {
    slot.service->for_each_session(&front::Session::follow_routes);
  }
  const ring::NodeConfig* const node = targets_.node().config();
  const bool is_ring = node != nullptr && slot.pool == node->name;
  slot.commands->set_ring_store(is_ring ? node->store_name() : std::string());
  durable::DurableTarget* const store =
      targets_.durable().find(is_ring ? node->store_name() : slot.pool);
  slot.commands->set_database(store != nullptr ? store->database() : nullptr);
  front::KeyPrefetch prefetch;
  if (&target == &targets_.store().target()) {
    prefetch = front::KeyPrefetch::to<&store::Store::prefetch>(setup_.store);
  } else if (&target == store) {
    prefetch = front::KeyPrefetch::to<&durable::DurableTarget::prefetch>(store);
  }
  slot.service->set_prefetch(prefetch);
  std::string name = slot.pool.empty() ? slot.routes : slot.pool;
  const bool is_store = name.empty() && !slot.has_scripts;
  if (name.empty()) {
    name = is_store ? "store" : "lua";
  }
  slot.service->set_pool_name(name);
  slot.service->set_sampler(observer_.make_sampler(name, is_store));
}

/// Registers a listener with the store and the statistics. A reload repeats this, because it may
/// give the listener another target.
void WorkerListeners::introduce(const ServiceSlot& slot) {
  using Forget = base::Delegate<void(std::string_view)>;
  WorkerStore& store = targets_.store();
  const bool is_store = slot.pool.empty() && slot.routes.empty();
  slot.service->set_forget(
      is_store ? Forget::to<&local::StoreTarget::on_value_too_large>(&store.memcache_server())
               : Forget());
  setup_.registry->add(
      stats::StatsRegistry::ServiceEntry{.pool = slot.pool.empty() ? slot.routes : slot.pool,
                                         .address = slot.address.to_string(),
                                         .stats = slot.service->shared_stats()});
}

front::ServiceOptions WorkerListeners::with_hooks(const ServiceSlot& slot,
                                                  front::ServiceOptions options) const {
  if (slot.has_scripts) {
    targets_.scripts().describe_hooks(slot.tag, options);
  }
  return options;
}

void WorkerListeners::refresh_hooks() {
  for (ServiceSlot& slot : open_) {
    if (slot.has_scripts) {
      connect(slot, with_hooks(slot, slot.service->options()));
    }
  }
}

void WorkerListeners::drain() {
  for (std::vector<ServiceSlot>* const slots : {&open_, &lingering_}) {
    for (ServiceSlot& slot : std::exchange(*slots, {})) {
      retire(std::move(slot));
    }
  }
}

void WorkerListeners::close_retired() {
  for (const ServiceSlot& slot : retired_) {
    slot.service->close_all();
  }
}

void WorkerListeners::sweep() {
  const auto is_drained = [](const ServiceSlot& slot) { return slot.service->is_drained(); };
  std::erase_if(lingering_, is_drained);
  std::erase_if(retired_, is_drained);
}

void WorkerListeners::run_maintenance() {
  for_each([](const ServiceSlot& slot) { slot.service->run_maintenance(); });
  sessions_.trim();
}

void WorkerListeners::for_each(const std::function<void(const ServiceSlot&)>& visit) const {
  for (const std::vector<ServiceSlot>* const slots : {&open_, &lingering_, &retired_}) {
    std::ranges::for_each(*slots, visit);
  }
}

}  // namespace kvferry::runtime
