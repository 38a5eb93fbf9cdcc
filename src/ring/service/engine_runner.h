// EngineRunner: owns the node's engine together with its real store, network and clock.
// The engine versions the node's keys and repairs replicas. A plan is the configuration that the
// workers currently use.
//
// Threads: the first worker.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "ring/engine/engine.h"
#include "ring/peer/peer_service.h"
#include "ring/service/hub.h"
#include "ring/service/loop_environment.h"
#include "ring/service/peer_network.h"
#include "ring/service/script_exchange.h"
#include "ring/stores/node_store.h"

namespace kvferry::convergence {

/// What the engine takes from the node's present plan.
struct EnginePlan {
  RingDescription ring{};
  std::vector<PeerAddress> peers{};
  std::uint32_t timeout_factor = 1;
  std::string suspended_because{};  // Not empty while the node must not use its store.
};

/// What stays the same while the engine runs, and the first StorePlace.
struct EngineSetup {
  Settings settings{};
  bool is_redis = true;
  bool is_managed = false;  // As in NodeStoreOptions.
  StorePlace store{};
  ring::PeerService* peer_port = nullptr;  // That of the first worker.
};

class EngineRunner final : private EngineHost {
 public:
  /// All references outlive the runner.
  EngineRunner(Hub& hub, net::Loop& loop, call::CallPool& calls, ring::PeerStats& stats,
               const EngineSetup& setup, const EnginePlan& plan);
  ~EngineRunner();

  Engine& engine() noexcept { return engine_; }
  LoopEnvironment& environment() noexcept { return environment_; }
  ring::PeerService& peer_port() noexcept { return peer_port_; }
  /// These two act like the engine's, and also serve the ScriptExchange. A keyless update is
  /// one of its commands.
  void run_keyless(Operation operation, OperationHandler done);
  void on_request(MessageType type, std::string_view payload, Responder respond);
  /// Applies a new plan: its ring, its peers, and whether the store is suspended.
  void follow(const EnginePlan& plan);
  void relocate(const StorePlace& place) {
    hub_.scripts().holds_strings = place.pool == nullptr;
    store_->relocate(place);
  }
  void retry_peers() { network_.retry_all(); }
  /// Hands the led ranges over, and then calls Hub::set_drained(). Requests are still served.
  void drain();
  /// Undoes drain().
  void resume();

 private:
  void on_routing(const Routing& routing) override;
  void check_drained();

  Hub& hub_;
  net::Loop& loop_;
  ring::PeerService& peer_port_;
  LoopEnvironment environment_;
  std::unique_ptr<NodeStore> store_;
  PeerNetwork network_;
  Engine engine_;
  ScriptExchange scripts_{hub_.scripts(), engine_, environment_, network_};
  net::Timer drain_timer_{net::Timer::Callback::to<&EngineRunner::check_drained>(this)};
  std::optional<base::SteadyTime> drain_deadline_;  // Set from drain() until resume().
  bool was_drained_ = false;                        // At the last check.
};

}  // namespace kvferry::convergence
