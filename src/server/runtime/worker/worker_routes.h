// WorkerRoutes: one worker's trees of native routes, built from the `routes` of a plan.
//
// A tree is rebuilt when its entry or one of its pools changes. The old tree lives until its last
// request is answered.
//
// Threads: Only its worker may use it.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/loop.h"
#include "server/runtime/reload/route_plan.h"
#include "server/runtime/worker/mcrouter_front.h"

namespace kvferry::runtime {

class WorkerRoutes {
 public:
  /// Returns the target of a pool name that a plan uses.
  using FindPool = std::function<call::Target&(std::string_view name)>;

  /// The references must outlive this object.
  struct Setup {
    net::Loop& loop;
    call::CallPool& calls;
    base::MemoryBudget& budget;
    route::RoutesShared& shared;
    local::NearStores& near_stores;
    base::Log& log;
    std::size_t worker = 0;
  };

  explicit WorkerRoutes(const Setup& setup) : setup_(setup), order_(setup.loop, setup.budget) {}

  /// The pools of the previous plan must still exist, and `clock` must outlive this object.
  void apply(const RoutePlans& plans, const FindPool& find_pool, const local::StoreTarget& clock);
  bool is_empty() const { return slots_.empty(); }
  bool contains(const std::string& name) const { return slots_.contains(name); }
  /// Returns the target for the listeners of the entry `name`.
  /// contains(name) must be true. The target is valid until a sweep() after its replacement.
  call::Target& target(const std::string& name) const;

  /// Ends the moving of keys in the background, because the process is ending.
  void stop_moving();
  /// Sends the requests whose turn has come. Call it while the event loop no longer runs.
  void send_due() { order_.send_due(); }
  /// Destroys the replaced trees that are idle. No session may still have one as its target.
  void sweep();
  /// Returns true if no tree has a request in flight.
  bool is_idle() const;
  bool has_retired() const { return !retired_.empty(); }

 private:
  struct Slot {
    std::shared_ptr<const RoutePlan> plan;
    std::vector<const call::Target*> pools;  // In the order of the spec.
    std::unique_ptr<route::RouteTree> tree;
    std::unique_ptr<McrouterFront> front{};  // Null unless the entry stands in for mcrouter.

    bool is_idle() const { return tree->is_idle() && (front == nullptr || front->is_idle()); }
  };

  Slot make(const std::shared_ptr<const RoutePlan>& plan, const FindPool& find_pool,
            std::vector<const call::Target*> found, const local::StoreTarget& clock);

  Setup setup_;
  route::ClientOrder order_;
  std::map<std::string, Slot> slots_;
  std::vector<Slot> retired_;  // They keep their plans, which own the counters.
};

}  // namespace kvferry::runtime
