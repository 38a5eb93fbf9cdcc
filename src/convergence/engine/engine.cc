#include "convergence/engine/engine.h"

#include <utility>

#include "convergence/engine/node.h"
#include "convergence/engine/operator_commands.h"
#include "convergence/engine/reporting.h"
#include "convergence/engine/requests/overwrite_path.h"
#include "convergence/engine/requests/read_path.h"

namespace kvferry::convergence {

NodeId id_of(const ring::RingNode& node) {
  return id_of(entry_of(node));
}

Engine::Engine(const Surroundings& surroundings, const Settings& settings,
               const RingDescription& ring)
    : node_(std::make_unique<Node>(surroundings, settings, ring)) {
  node_->membership.configure(ring);
  node_->store.open(node_->state);
  node_->wake_after(kStartingTimeMax);
  node_->tick();
}

Engine::~Engine() = default;

void Engine::set_ring(const RingDescription& ring) {
  node_->buckets = ring.buckets;
  node_->membership.configure(ring);
}

void Engine::on_link(NodeId peer, LinkState state) {
  node_->membership.on_link(peer, state);
}

void Engine::on_request(MessageType type, std::string_view payload, Responder respond) {
  node_->messenger.on_request(type, payload, std::move(respond));
}

void Engine::execute(Operation operation, OperationHandler done) {
  Node& node = *node_;
  KVF_CHECK(operation.keys.empty() == (operation.kind == Operation::Kind::Flush));
  ++node.open_operations;
  const bool is_read = operation.kind == Operation::Kind::Read;
  OperationHandler counted = [&node, is_read,
                              done = std::move(done)](OperationResult&& result) mutable {
    --node.open_operations;
    if (result.outcome != OperationResult::Outcome::Done) {
      ++(is_read ? node.counters.reads_without_quorum : node.counters.writes_without_quorum);
      node.counters.unknown_outcomes += result.outcome == OperationResult::Outcome::Unknown ? 1 : 0;
    }
    done(std::move(result));
  };
  if (node.state.get().phase < Phase::Switched) {
    counted({.outcome = OperationResult::Outcome::NotExecuted});
    return;
  }
  switch (operation.kind) {
    case Operation::Kind::Read:
      ++node.counters.reads;
      coordinate_read(node, std::move(operation), std::move(counted));
      break;
    case Operation::Kind::Overwrite:
      coordinate_overwrite(node, std::move(operation), std::move(counted));
      break;
    case Operation::Kind::Update:
      ++node.counters.updates;
      node.submitter.submit(std::move(operation), {}, std::move(counted));
      break;
    case Operation::Kind::Flush:
      coordinate_flush(node, std::move(counted));
      break;
  }
}

base::Result<void> Engine::command(const OperatorCommand& command) {
  return run_command(*node_, command);
}

Report Engine::report() const {
  return report_of(*node_);
}

void Engine::drain() {
  node_->membership.drain();
}

bool Engine::is_drained() const {
  return node_->membership.has_announced_drain() && node_->open_operations == 0 &&
         node_->leader.is_idle();
}

}  // namespace kvferry::convergence
