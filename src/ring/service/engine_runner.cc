#include "ring/service/engine_runner.h"

#include <string>
#include <utility>

#include "ring/stores/scripts/script_installer.h"
#include "store/durable/database.h"

namespace kvferry::convergence {
namespace {

/// The interval at which a stopping node checks whether its leadership transfers are done. The node
/// waits one more interval afterwards, for the writes that a peer sent just before it learned of
/// the stop.
constexpr base::Millis kDrainCheckInterval{20};
/// A stopping node waits at most this long for its leadership transfers. A range that the node
/// still leads after that time elects a new leader once the node has stopped.
constexpr base::Millis kDrainTimeMax{1'500};

/// The log entries that the node keeps in memory may take up to `memory_limit` divided by this
/// number, so a quarter. That memory comes on top of `memory_limit`.
constexpr std::size_t kMemoryLimitPerTail = 4;

std::string name_of(const StorePlace& place) {
  if (place.pool == nullptr) {
    return place.durable == nullptr ? "its memory" : place.durable->path();
  }
  std::string servers;
  for (const auto& server : place.pool->options.servers) {
    servers += (servers.empty() ? "" : ", ") + server.label;
  }
  return servers;
}

Settings settings_of(const EngineSetup& setup, std::size_t limit_bytes) {
  Settings settings = setup.settings;
  settings.store_name = name_of(setup.store);
  if (limit_bytes != 0) {
    settings.log.kept_bytes_max = limit_bytes / kMemoryLimitPerTail;
    settings.log.tail_bytes_max =
        std::min(settings.log.tail_bytes_max, settings.log.kept_bytes_max);
  }
  return settings;
}

NodeStoreOptions store_options_of(const EngineSetup& setup, const EnginePlan& plan, Hub& hub) {
  const ring::ConvergenceOptions& options = setup.settings.options;
  return {.is_redis = setup.is_redis,
          .is_managed = setup.is_managed,
          .version_db = options.version_db,
          .table_bytes_max = options.version_memory_limit_bytes,
          .state_owner = state_owner_of(id_of(plan.ring.ring->nodes()[plan.ring.self]),
                                        plan.ring.ring->options()),
          .hash_tag = plan.ring.ring->options().hash_tag,
          .scripts = &hub.scripts()};
}

}  // namespace

EngineRunner::EngineRunner(Hub& hub, net::Loop& loop, call::CallPool& calls, ring::PeerStats& stats,
                           const EngineSetup& setup, const EnginePlan& plan)
    : hub_(hub),
      loop_(loop),
      peer_port_(*setup.peer_port),
      environment_(loop, hub.log()),
      store_(
          make_node_store(loop, calls, hub.log(), store_options_of(setup, plan, hub), setup.store)),
      network_(loop, calls, stats,
               [this](NodeId peer, LinkState state) { engine_.on_link(peer, state); }),
      engine_({.host = *this,
               .environment = environment_,
               .network = network_,
               .store = *store_,
               .hints = hub.hints()},
              settings_of(setup, loop.blocks().budget().limit_bytes()), plan.ring) {
  hub_.scripts().may_use_servers = false;
  hub_.scripts().holds_strings = setup.store.pool == nullptr;
  follow(plan);
  hub_.set_runner(this, loop.mailbox());
}

EngineRunner::~EngineRunner() {
  hub_.set_runner(nullptr, nullptr);
  hub_.set_drained(true);
}

void EngineRunner::run_keyless(Operation operation, OperationHandler done) {
  if (operation.kind == Operation::Kind::Update) {
    scripts_.execute(std::move(operation.command), std::move(done));
  } else {
    engine_.run_keyless(std::move(operation), std::move(done));
  }
}

void EngineRunner::on_request(MessageType type, std::string_view payload, Responder respond) {
  if (type == kScriptUpdateType) {
    scripts_.on_request(payload, std::move(respond));
    return;
  }
  if (type == kSplitSurveyType) {
    splits_.on_request(std::move(respond));
    return;
  }
  engine_.on_request(type, payload, std::move(respond));
  if (type == MessageType::Status) {
    // A peer's status message may come from a node that has just started. Send that node the Lua
    // scripts now, because it needs them before it becomes the leader of any keys.
    scripts_.review();
    // Read memory_limit again, because an operator may have raised it by a reload. A leader then
    // keeps more log entries in memory, so that a follower can still catch up from them after a
    // long full resynchronization.
    engine_.set_kept_bytes_max(loop_.blocks().budget().limit_bytes() / kMemoryLimitPerTail);
  }
}

void EngineRunner::command(const OperatorCommand& command,
                           std::function<void(base::Result<void>)> done) {
  if (command.checks_split()) {
    splits_.refresh(
        [this, command, finish = std::move(done)] { finish(engine_.command(command)); });
  } else {
    done(engine_.command(command));
  }
}

void EngineRunner::follow(const EnginePlan& plan) {
  // Update the network first. Removing a peer reports its closed connection to the engine, which
  // must still know that peer.
  network_.set_peers(plan.peers, plan.timeout_factor);
  engine_.set_ring(plan.ring);
  store_->suspend(plan.suspended_because);
}

void EngineRunner::on_routing(const Routing& routing) {
  store_->set_clock_correction(routing.clock_correction_ms);
  ScriptCatalog& catalog = hub_.scripts();
  catalog.has_several_ranges = routing.has_several_ranges;
  catalog.is_converting = routing.phase == Phase::Waiting || routing.phase == Phase::Switched;
  catalog.is_active = !routing.log_datacenter.empty();
  if (catalog.histories_given_up != routing.histories_given_up) {
    catalog.histories_given_up = routing.histories_given_up;
    catalog.libraries = {};
    for (ScriptInstaller* const server : catalog.servers) {
      server->discard_libraries();
    }
  }
  if (std::exchange(catalog.may_use_servers, routing.is_store_ready) != routing.is_store_ready) {
    scripts_.review();
  }
  hub_.publish(routing);
}

void EngineRunner::drain() {
  if (drain_deadline_) {
    return;
  }
  drain_deadline_ = loop_.now() + kDrainTimeMax;
  was_drained_ = false;
  engine_.drain();
  check_drained();
}

void EngineRunner::resume() {
  if (std::exchange(drain_deadline_, std::nullopt)) {
    drain_timer_.cancel();
    hub_.set_drained(false);
    engine_.resume();
  }
}

void EngineRunner::check_drained() {
  if (std::exchange(was_drained_, engine_.is_drained()) || loop_.now() >= drain_deadline_) {
    hub_.set_drained(true);
  } else {
    loop_.timers().arm(drain_timer_, loop_.now() + kDrainCheckInterval);
  }
}

}  // namespace kvferry::convergence
