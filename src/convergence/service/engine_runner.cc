#include "convergence/service/engine_runner.h"

#include <utility>

namespace kvferry::convergence {
namespace {

/// Updates that a peer sent just before it learned of the drain arrive within this time.
constexpr base::Millis kDrainCheckInterval{20};
/// Under load the engine may never be idle, and need not be: open requests are still answered.
constexpr base::Millis kDrainTimeMax{1'000};

NodeStoreOptions store_options_of(const EngineSetup& setup) {
  const ring::ConvergenceOptions& options = setup.settings.options;
  return {.is_redis = setup.is_redis,
          .version_db = options.version_db,
          .table_bytes_max = options.version_memory_limit_bytes,
          .value_bytes_max = options.repair_value_bytes_max};
}

}  // namespace

EngineRunner::EngineRunner(Hub& hub, net::Loop& loop, call::CallPool& calls, ring::PeerStats& stats,
                           const EngineSetup& setup, const EnginePlan& plan)
    : hub_(hub),
      environment_(loop, hub.log()),
      store_(make_node_store(loop, calls, hub.log(), store_options_of(setup), setup.store)),
      suspendable_(*store_, environment_),
      network_(loop, calls, stats,
               [this](NodeId peer, LinkState state) { engine_.on_link(peer, state); }),
      engine_({.host = *this,
               .environment = environment_,
               .network = network_,
               .store = suspendable_,
               .hints = hub.hints()},
              setup.settings, plan.ring) {
  follow(plan);
  hub_.set_runner(this, loop.mailbox());
}

EngineRunner::~EngineRunner() {
  hub_.set_runner(nullptr, nullptr);
  hub_.set_drained();
}

void EngineRunner::follow(const EnginePlan& plan) {
  engine_.set_ring(plan.ring);
  network_.set_peers(plan.peers, plan.timeout_factor);
  suspendable_.suspend(plan.suspended_because);
}

void EngineRunner::drain() {
  if (std::exchange(is_draining_, true)) {
    return;
  }
  engine_.drain();
  environment_.after(kDrainTimeMax, [this] { hub_.set_drained(); });
  check_drained();
}

void EngineRunner::check_drained() {
  environment_.after(kDrainCheckInterval, [this, is_drained = engine_.is_drained()] {
    is_drained ? hub_.set_drained() : check_drained();
  });
}

}  // namespace kvferry::convergence
