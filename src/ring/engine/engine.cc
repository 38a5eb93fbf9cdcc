#include "ring/engine/engine.h"

#include <utility>

#include "ring/engine/backup/ring_profile.h"
#include "ring/engine/force.h"
#include "ring/engine/keyspace/flush_path.h"
#include "ring/engine/keyspace/ring_walk.h"
#include "ring/engine/member_commands.h"
#include "ring/engine/members_host.h"
#include "ring/engine/node.h"
#include "ring/engine/peer_requests.h"
#include "ring/engine/ranges/coordinator/replica_count.h"
#include "ring/engine/reporting.h"
#include "ring/engine/state/join.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

base::Error refusal(std::string text) {
  return {base::ErrorCode::InvalidInput, std::move(text)};
}

void count_outcome(Counters& counters, bool is_read, Outcome outcome) {
  if (outcome != Outcome::Done) {
    ++(is_read ? counters.reads_without_quorum : counters.writes_without_quorum);
    counters.unknown_outcomes += outcome == Outcome::Unknown ? 1 : 0;
  }
}

}  // namespace

/// Owns the Node, and connects it to the code that needs the whole Node: the membership host, the
/// dispatch of the peers' requests, and the routing report.
class Engine::Assembly final : private NodeOwner {
 public:
  Assembly(const EngineDependencies& dependencies, const Settings& settings,
           const RingDescription& ring)
      : host_(dependencies.host),
        node_(dependencies, {*this, members_host_, *handler_}, settings, ring) {}

  Node& node() noexcept { return node_; }
  void configure(const RingDescription& ring) {
    members_host_.configure(ring);
    node_.status_exchange.configure(ring);
  }
  const Routing& routing() const noexcept { return routing_; }

 private:
  base::Result<void> request_own_change(members::Change::Kind kind) override {
    return request_change(
        node_, {.kind = kind, .entry = node_.context.roster.own().entry, .is_commanded = true});
  }

  void review_routing() override {
    if (Routing routing = routing_of(node_); routing != routing_) {
      routing_ = std::move(routing);
      host_.on_routing(routing_);
    }
  }

  EngineHost& host_;
  MembersHost members_host_{node_};
  const std::unique_ptr<RequestHandler> handler_ = make_request_handler(node_);
  Node node_;
  Routing routing_;
};

Engine::Engine(const EngineDependencies& dependencies, const Settings& settings,
               const RingDescription& ring)
    : assembly_(std::make_unique<Assembly>(dependencies, settings, ring)),
      node_(assembly_->node()) {
  assembly_->configure(ring);
  node_.context.store.open(node_.context.state);
  node_.context.wake_after(kStartingTimeMax);
  node_.tick();
}

Engine::~Engine() = default;

void Engine::set_ring(const RingDescription& ring) {
  node_.context.buckets = ring.buckets;
  assembly_->configure(ring);
}

void Engine::on_link(NodeId link, LinkState state) {
  if (node_.context.members.on_link(link, state)) {
    node_.status_exchange.on_link(link, state);
  }
}

void Engine::on_request(MessageType type, std::string_view payload, Responder respond) {
  node_.context.messenger.on_request(type, payload, std::move(respond));
}

void Engine::run_keyless(Operation operation, OperationHandler done) {
  Node& node = node_;
  const bool is_read = operation.kind == Operation::Kind::Read;
  KVF_CHECK(operation.keys.empty() && (is_read || operation.kind == Operation::Kind::Flush));
  OperationHandler counted = [&node, is_read,
                              done = std::move(done)](OperationResult&& result) mutable {
    count_outcome(node.context.counters, is_read, result.outcome);
    done(std::move(result));
  };
  if (node.context.state.get().phase < Phase::Switched || node.context.members.is_excluded()) {
    counted({.outcome = Outcome::NotExecuted});
    return;
  }
  if (is_read) {
    ++node.context.counters.reads;
    walk_ring(node.context, node.directory, node.dispatcher, operation, std::move(counted));
  } else {
    coordinate_flush(node.context, {node.directory, node.transport, node.protocol, node.dispatcher},
                     std::move(operation), std::move(counted));
  }
}

void Engine::submit(RequestBatch batch, BatchHandler done) {
  Node& node = node_;
  node.context.counters.reads += batch.reads;
  node.context.counters.updates += batch.updates;
  const std::size_t reads = batch.reads;
  node.dispatcher.submit(std::move(batch),
                         [&node, reads, done = std::move(done)](BatchResult&& result) mutable {
                           // For the statistics, only the number of reads in the batch is known, so
                           // count the first `reads` outcomes as those of reads. The totals are
                           // nearly always right, because the requests of a batch nearly always
                           // have the same outcome.
                           for (std::size_t i = 0; i < result.outcomes.size(); ++i) {
                             count_outcome(node.context.counters, i < reads, result.outcomes[i]);
                           }
                           done(std::move(result));
                         });
}

void Engine::end_wait(std::uint64_t ticket) {
  node_.waits.end(ticket);
}

void Engine::count_replicas(std::shared_ptr<ReplicaCount> count) {
  start_count(node_.context, node_.directory, std::move(count));
}

void Engine::on_post(std::string_view payload) {
  node_.transport.on_post(payload);
}

base::Result<void> Engine::command(const OperatorCommand& command) {
  Node& node = node_;
  using Kind = OperatorCommand::Kind;
  if (command.kind == Kind::EnableReadRepair || command.kind == Kind::DisableReadRepair) {
    node.hint_sender.set_read_repair(command.kind == Kind::EnableReadRepair);
    return {};
  }
  if (command.kind == Kind::Force) {
    return force(node);
  }
  const members::Role role = node.context.members.role();
  if (command.kind == Kind::Join && role != members::Role::Member &&
      role != members::Role::Foreign) {
    return change_members(node, command);
  }
  if (node.context.members.is_excluded()) {
    return refusal(node.context.members.notices().obstacle().text);
  }
  // Allow the removal of a member while the ring is still switching to versioned writes, when other
  // commands are refused. The switch waits for all members, so if one dies, removing it is the only
  // way to finish.
  const bool removes = command.kind == Kind::Remove || command.kind == Kind::ForcedRemove;
  if (node.context.state.get().phase < (removes ? Phase::Switched : Phase::Enforced)) {
    const std::string obstacle = node.phases.obstacle();
    return refusal("the ring does not use versions yet" +
                   (obstacle.empty() ? "" : ": " + obstacle));
  }
  switch (command.kind) {
    case Kind::Repair:
      node.anti_entropy.request_pass();
      return {};
    case Kind::Scrub:
      if (!node.context.state.figures().scan_refusal.empty()) {
        return refusal(node.context.state.figures().scan_refusal);
      }
      node.scrubber.request();
      return {};
    case Kind::Failover:
    case Kind::ForcedFailover:
      return node.failover.start(command.node, command.kind == Kind::ForcedFailover);
    default:
      return change_members(node, command);
  }
}

bool Engine::has_requested_changes() const {
  return node_.context.members.has_requests();
}

Report Engine::report() const {
  return report_of(node_);
}

const Routing& Engine::routing() const {
  return assembly_->routing();
}

void Engine::profile(base::Callback<void(RingProfile&&)> done) {
  profile_ring(node_.context, node_.directory, node_.protocol, std::move(done));
}

void Engine::export_page(const Export& request, base::Callback<void(ExportReply*)> done) {
  node_.context.messenger.call(request.replica, request, std::move(done));
}

void Engine::stage(const Stage& request, base::Callback<void(StoreOutcome)> done) {
  NodeContext& node = node_.context;
  const auto is_refused = std::make_shared<bool>(false);
  const auto join = Join::start([is_refused, finish = std::move(done)](bool is_answered) mutable {
    const StoreOutcome otherwise = is_answered ? StoreOutcome::Done : StoreOutcome::Failed;
    finish(*is_refused ? StoreOutcome::Rejected : otherwise);
  });
  for (const Owner& owner : node.layout().range_of(request.key).owners) {
    node.messenger.call(owner.id, request,
                        [is_refused, step = join->branch()](const StageReply* reply) {
                          *is_refused = *is_refused || (reply != nullptr && !reply->is_staged);
                          step(reply != nullptr);
                        });
  }
  join->close();
}

void Engine::set_load(const NodeLoad& load) {
  node_.loads.set_own(load);
}

void Engine::set_settings_summary(const SettingsSummary& summary) {
  if (std::exchange(node_.context.settings_summary, summary) != summary) {
    node_.context.announce();
  }
}

void Engine::ask_for_loads() {
  node_.loads.ask();
}

void Engine::set_kept_bytes_max(std::size_t bytes) {
  node_.context.kept_bytes_max = bytes;
}

void Engine::drain() {
  node_.status_exchange.set_stopping(true);
}

void Engine::resume() {
  node_.status_exchange.set_stopping(false);
}

std::vector<PeerView> Engine::peers() const {
  std::vector<PeerView> views;
  for (const NodeId id : node_.context.roster.others()) {
    const Peer& peer = node_.context.peers.at(id);
    const NodeStatus* const status = node_.context.peers.status(id);
    views.push_back({.id = id,
                     .process = status == nullptr ? 0 : status->clock.origin,
                     .is_upgraded = status != nullptr && !status->is_previous_release(),
                     .is_local = peer.is_local,
                     .is_stopped = node_.context.peers.is_stopped(id),
                     .is_usable = status != nullptr,
                     .is_responsive = status != nullptr && node_.context.peers.is_responsive(id),
                     .asked_at = peer.last_asked_at});
  }
  return views;
}

std::uint64_t Engine::peer_changes() const {
  return node_.status_exchange.peer_changes();
}

bool Engine::is_drained() const {
  return node_.status_exchange.has_announced_drain() && node_.proposer.is_idle() &&
         !node_.logs.can_transfer_leadership() && !node_.logs.has_unsaved_commit();
}

}  // namespace kvferry::convergence
