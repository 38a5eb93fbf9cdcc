// WorkerListeners: one worker's listeners and their clients, across reloads.
//
//   Open --a reload removes it--> Lingering --its target is removed--> Retired --> (gone)
//
// An open listener accepts clients. A lingering one only serves those that it has, and a retired
// one drains them. Both are destroyed once their last client has left. drain() retires all.
//
// Lifetime: The arguments of its constructor outlive it.
// Threads:  Only its worker may use it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/base/slab_pool.h"
#include "proxy/observe/sampler.h"
#include "server/runtime/worker/worker.h"

namespace kvferry::local {
class WriteBarrier;
}

namespace kvferry::runtime {

class ClientSpreader;
class ListenerCommands;
class WorkerTargets;

struct ServiceSlot {
  net::Address address;
  std::string pool;                         // Empty for the embedded store, and for routes.
  std::string routes;                       // Its entry of `routes`, or empty.
  bool has_scripts = false;                 // Lua scripts route its requests.
  std::string tag;                          // Selects the scripts' hooks.
  const call::Target* routed_to = nullptr;  // Its tree or its hooks, if any. It is only compared.
  std::shared_ptr<ListenerCommands> commands;
  std::shared_ptr<local::WriteBarrier> barrier;  // See WorkerStore::guard().
  std::unique_ptr<front::Service> service;
  std::shared_ptr<ClientSpreader> spreader;  // Null unless the workers share one socket.
  std::unique_ptr<net::Listener> listener;   // Null unless it is open.
};

class WorkerListeners {
 public:
  WorkerListeners(const Worker::Setup& setup, net::Loop& loop, call::CallPool& calls,
                  observe::WorkerObserver& observer, front::LocalCommands& commands,
                  WorkerTargets& targets);

  /// Opens the new listeners of `plans`, and connects all to their present targets. `sockets` is as
  /// in Worker::apply().
  void apply(const std::vector<ListenerPlan>& plans, const std::vector<int>& sockets);
  /// Call this when the scripts' hooks may have changed.
  void refresh_hooks();
  /// Stops accepting, and makes each session end once its requests are answered.
  void drain();
  /// Closes the connections of the retired listeners at once.
  void close_retired();
  /// Destroys the lingering and retired listeners that have no client left.
  void sweep();
  /// Call this about once a second.
  void run_maintenance();

  std::span<ServiceSlot> open() { return open_; }
  /// Visits the listeners in all states.
  void for_each(const std::function<void(const ServiceSlot&)>& visit) const;
  bool has_retired() const { return !retired_.empty(); }

 private:
  void add(const ListenerPlan& plan, int socket);
  void retire(ServiceSlot slot);
  bool has_target(const ServiceSlot& slot) const;
  call::Target& target_of(const ServiceSlot& slot) const;
  void connect(ServiceSlot& slot, const front::ServiceOptions& options);
  void introduce(const ServiceSlot& slot);
  front::ServiceOptions with_hooks(const ServiceSlot& slot, front::ServiceOptions options) const;

  const Worker::Setup& setup_;
  net::Loop& loop_;
  call::CallPool& calls_;
  observe::WorkerObserver& observer_;
  front::LocalCommands& commands_;
  WorkerTargets& targets_;
  base::SlabPool sessions_;
  std::vector<ServiceSlot> open_;
  std::vector<ServiceSlot> lingering_;
  std::vector<ServiceSlot> retired_;
};

}  // namespace kvferry::runtime
