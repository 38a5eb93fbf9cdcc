// PlanPublisher: owns the listeners and routes of the running configuration, combines them with the
// pools into a Plan, and sends that to every worker.
//
// Threads: control.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "config/model.h"
#include "core/base/result.h"
#include "proxy/front/credentials.h"
#include "server/runtime/control_context.h"
#include "server/runtime/listeners/listen_keeper.h"
#include "server/runtime/pools/pool_set.h"
#include "server/runtime/reload/plan.h"
#include "server/runtime/reload/route_plan.h"
#include "server/runtime/ring_service.h"
#include "server/runtime/stores/durable_stores.h"
#include "server/runtime/worker/worker_set.h"
#include "server/stats/stats_registry.h"

namespace kvferry::runtime {

class PlanPublisher {
 public:
  /// The references must outlive the publisher.
  struct Setup {
    const ControlContext& control;
    const config::Model& model;  // The running configuration, which a reload replaces in place.
    const WorkerSet& workers;
    PoolSet& pools;
    const DurableStores& durable;
    const RingService& ring;
    stats::StatsRegistry& registry;
    ListenerSources listener_sources;  // Its preloaded certificates are used only once.
  };

  explicit PlanPublisher(Setup setup);

  /// Reads memcached's authentication file, if the model names one. Its passwords are in force from
  /// the next publish(). After an error the previous passwords remain.
  base::Result<void> load_credentials();
  /// Binds the listeners that `model` adds and reads all certificates. The running listeners are
  /// not affected.
  base::Result<ListenSet> prepare(const config::Model& model);
  /// Begins a new configuration version. Setup::model must already be the model for which
  /// prepare() returned `listeners`.
  void commit(ListenSet listeners);
  /// Sends the current plan to the workers. Once all of them serve a new version, it is logged.
  ///
  /// The first plan is held back while a pool awaits its first layout. Clients wait in the backlog
  /// of the listeners meanwhile, instead of getting errors.
  void publish();
  /// Sends the first plan now if it is being held back.
  void release_first_plan();
  bool has_sent_first_plan() const { return !may_hold_plan_; }

  /// Returns the number of configurations that were committed.
  std::uint64_t version() const { return version_; }
  /// The result is valid until the next commit().
  const std::vector<ListenerPlan>& listeners() const { return listeners_->plans(); }

 private:
  void describe_backends(ListenerPlan& listener) const;
  void announce(std::uint64_t version);

  Setup setup_;
  std::shared_ptr<const front::Credentials> credentials_;  // Null if clients need no password.
  std::shared_ptr<const front::GuardedPools> guarded_pools_;
  RoutePlans routes_;
  NearSpaces near_spaces_;
  std::unique_ptr<ListenSet> listeners_;
  std::uint64_t version_ = 0;
  std::uint64_t announced_version_ = 0;
  bool may_hold_plan_ = true;  // No plan with listeners has been sent.
};

}  // namespace kvferry::runtime
