// EngineRunner owns the node's replication engine, which versions keys and repairs replicas,
// together with the engine's real store, network and clock.
//
// Threads: Only the first worker thread, which runs the replication engine, uses this code.
#pragma once

#include <cstdint>
#include <functional>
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
#include "ring/service/split_survey.h"
#include "ring/stores/node_store.h"

namespace kvferry::convergence {

/// The parts of the node's current configuration (NodePlan) that the replication engine needs, and
/// that may change while the engine runs.
struct EnginePlan {
  RingDescription ring{};
  std::vector<PeerAddress> peers{};
  std::uint32_t timeout_factor = 1;
  /// Why the node must not use its store, such as the state STANDBY. Empty in normal operation.
  std::string suspended_because{};
};

/// The settings that stay fixed while the replication engine runs, and the store that the engine
/// starts with.
struct EngineSetup {
  Settings settings{};
  bool is_redis = true;
  /// Whether the node runs the store's server itself (the setting `managed`).
  bool is_managed = false;
  StorePlace store{};
  /// The first worker's handler of incoming peer connections.
  ring::PeerService* peer_port = nullptr;
};

class EngineRunner final : private EngineHost {
 public:
  /// All arguments that are references, except `setup` and `plan`, must outlive the runner.
  EngineRunner(Hub& hub, net::Loop& loop, call::CallPool& calls, ring::PeerStats& stats,
               const EngineSetup& setup, const EnginePlan& plan);
  ~EngineRunner();

  Engine& engine() noexcept { return engine_; }
  LoopEnvironment& environment() noexcept { return environment_; }
  ring::PeerService& peer_port() noexcept { return peer_port_; }
  /// run_keyless() and on_request() forward to the Engine's functions of the same names, except for
  /// the messages of the ScriptExchange and the SplitSurvey. FUNCTION commands, which arrive as
  /// keyless operations of the kind Update, go to the ScriptExchange too.
  void run_keyless(Operation operation, OperationHandler done);
  void on_request(MessageType type, std::string_view payload, Responder respond);
  /// Runs Engine::command(), after a SplitSurvey if the command may split a range.
  void command(const OperatorCommand& command, std::function<void(base::Result<void>)> done);
  /// Applies a new plan to the engine: the ring, the peers, and whether the store is suspended.
  void follow(const EnginePlan& plan);
  void relocate(const StorePlace& place) {
    hub_.scripts().holds_strings = place.pool == nullptr;
    store_->relocate(place);
  }
  void retry_peers() { network_.retry_all(); }
  /// Transfers the leadership of this node's ranges to other nodes before a stop, and then calls
  /// Hub::set_drained(). Requests are still served meanwhile.
  void drain();
  /// Undoes drain(), so that this node may lead ranges again.
  void resume();

 private:
  void on_routing(const Routing& routing) override;
  std::string obstacle_of_split(const ring::Ring& present, const ring::Ring& next) override {
    return splits_.obstacle(present, next);
  }
  void check_drained();

  Hub& hub_;
  net::Loop& loop_;
  ring::PeerService& peer_port_;
  LoopEnvironment environment_;
  std::unique_ptr<NodeStore> store_;
  PeerNetwork network_;
  Engine engine_;
  ScriptExchange scripts_{hub_.scripts(), engine_, environment_, network_};
  SplitSurvey splits_{hub_.split_samples(), engine_, environment_, network_};
  net::Timer drain_timer_{net::Timer::Callback::to<&EngineRunner::check_drained>(this)};
  /// When to stop waiting for the leadership transfers. Set from drain() until resume().
  std::optional<base::SteadyTime> drain_deadline_;
  /// The result of Engine::is_drained() at the previous call of check_drained().
  bool was_drained_ = false;
};

}  // namespace kvferry::convergence
