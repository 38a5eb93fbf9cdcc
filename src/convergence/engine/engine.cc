#include "convergence/engine/engine.h"

#include <algorithm>
#include <utility>

#include "convergence/engine/backup/ring_profile.h"
#include "convergence/engine/keyspace/ring_walk.h"
#include "convergence/engine/node.h"
#include "convergence/engine/reporting.h"
#include "convergence/engine/requests/flush_path.h"

namespace kvferry::convergence {
namespace {

base::Error refusal(std::string text) {
  return {base::ErrorCode::InvalidInput, std::move(text)};
}

void count_outcome(Counters& counters, bool is_read, OperationResult::Outcome outcome) {
  if (outcome != OperationResult::Outcome::Done) {
    ++(is_read ? counters.reads_without_quorum : counters.writes_without_quorum);
    counters.unknown_outcomes += outcome == OperationResult::Outcome::Unknown ? 1 : 0;
  }
}

/// Refuses to take the last member out of the ring, or out of the ordering datacenter.
base::Result<void> check_dispensable(const Node& node, NodeId id) {
  const std::string& datacenter = node.roster.find(id)->entry.datacenter;
  const bool is_ordering = datacenter == node.failover.ordering().datacenter;
  const bool has_successor = std::ranges::any_of(node.roster.all(), [&](const auto& other) {
    const RosterEntry& entry = other.second.entry;
    return other.first != id && entry.standing == Standing::Member &&
           (!is_ordering || entry.datacenter == datacenter);
  });
  if (!has_successor) {
    return refusal(node.name(id) + " is the last member of " +
                   (is_ordering ? "the ordering datacenter" : "the ring"));
  }
  return {};
}

base::Result<void> leave(Node& node) {
  RosterEntry entry = node.roster.own().entry;
  if (entry.standing != Standing::Member) {
    return {};
  }
  if (auto dispensable = check_dispensable(node, node.self()); !dispensable) {
    return dispensable;
  }
  for (const MemberReport& member : report_of(node).members) {
    if (member.condition != Condition::Serving && member.condition != Condition::Left) {
      return refusal("a node can leave only while all members are serving, and " + member.name +
                     " is " + std::string(name_of(member.condition)) +
                     "; wait for it, or remove it if it is gone for good");
    }
    if (member.refuses_writes && !member.is_self && member.condition != Condition::Left) {
      return refusal("the store of " + member.name + " refuses writes, so it could take no keys");
    }
  }
  entry.standing = Standing::Leaving;
  return node.membership.amend(entry);
}

base::Result<void> join(Node& node) {
  RosterEntry entry = node.roster.own().entry;
  if (entry.standing == Standing::Member) {
    return {};
  }
  entry.standing = Standing::Member;
  node.clock.observe(entry.joined);
  entry.joined = node.clock.next();
  return node.membership.amend(entry);
}

base::Result<void> remove(Node& node, const std::string& name) {
  const auto is_named = [&](const auto& one) {
    return !name.empty() && (one.second.name == name || one.second.address == name);
  };
  const auto is_target = [&](const auto& one) {
    return is_named(one) && one.second.entry.standing != Standing::Left &&
           !node.peers.is_up(one.first);
  };
  const auto& all = node.roster.all();
  const auto member = std::ranges::find_if(all, is_target);
  if (member == all.end()) {
    const auto named = std::ranges::find_if(all, is_named);
    if (named == all.end()) {
      return refusal("the ring has no such member; `kvferry ring status` shows their names");
    }
    if (named->second.entry.standing == Standing::Left) {
      return {};
    }
    return refusal("that node is up; use `leave` on it, so that it hands its keys over");
  }
  if (auto dispensable = check_dispensable(node, member->first); !dispensable) {
    return dispensable;
  }
  RosterEntry entry = member->second.entry;
  entry.standing = Standing::Left;
  return node.membership.amend(entry);
}

}  // namespace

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
  const bool is_read = operation.kind == Operation::Kind::Read;
  KVF_CHECK(is_read || operation.keys.empty() == (operation.kind == Operation::Kind::Flush));
  OperationHandler counted = [&node, is_read,
                              done = std::move(done)](OperationResult&& result) mutable {
    count_outcome(node.counters, is_read, result.outcome);
    done(std::move(result));
  };
  if (node.state.get().phase < Phase::Switched) {
    counted({.outcome = OperationResult::Outcome::NotExecuted});
    return;
  }
  node.counters.reads += is_read ? 1 : 0;
  node.counters.updates += operation.kind == Operation::Kind::Update ? 1 : 0;
  if (operation.kind == Operation::Kind::Flush) {
    coordinate_flush(node, std::move(operation), std::move(counted));
  } else if (operation.keys.empty()) {
    walk_ring(node, operation, std::move(counted));
  } else {
    node.dispatcher.execute(std::move(operation), std::move(counted));
  }
}

void Engine::submit(RequestBatch batch, BatchHandler done) {
  Node& node = *node_;
  node.counters.reads += batch.reads;
  node.counters.updates += batch.updates;
  const std::size_t reads = batch.reads;
  node.dispatcher.submit(std::move(batch),
                         [&node, reads, done = std::move(done)](BatchResult&& result) mutable {
                           // The requests of a batch nearly always fail together, so their order
                           // does not matter here.
                           for (std::size_t i = 0; i < result.outcomes.size(); ++i) {
                             count_outcome(node.counters, i < reads, result.outcomes[i]);
                           }
                           done(std::move(result));
                         });
}

void Engine::end_wait(std::uint64_t ticket) {
  node_->dispatcher.waits().end(ticket);
}

void Engine::on_post(std::string_view payload) {
  node_->courier.on_post(payload);
}

base::Result<void> Engine::command(const OperatorCommand& command) {
  Node& node = *node_;
  using Kind = OperatorCommand::Kind;
  if (command.kind == Kind::EnableReadRepair || command.kind == Kind::DisableReadRepair) {
    node.hint_sender.set_read_repair(command.kind == Kind::EnableReadRepair);
    return {};
  }
  if (command.kind == Kind::Force && node.membership.is_undecided()) {
    node.membership.assume_new_ring();
    return {};
  }
  // Removing a dead member is the way out for a ring that it left halfway through switching.
  if (node.state.get().phase < (command.kind == Kind::Remove ? Phase::Switched : Phase::Enforced)) {
    const std::string obstacle = node.membership.obstacle();
    return refusal("the ring does not use versions yet" +
                   (obstacle.empty() ? "" : ": " + obstacle));
  }
  switch (command.kind) {
    case Kind::Repair:
      node.anti_entropy.request_pass();
      return {};
    case Kind::Scrub:
      if (!node.state.figures().scan_refusal.empty()) {
        return refusal(node.state.figures().scan_refusal);
      }
      node.scrubber.request();
      return {};
    case Kind::Failover:
    case Kind::ForcedFailover:
      return node.failover.start(command.node, command.kind == Kind::ForcedFailover);
    case Kind::Leave:
      return leave(node);
    case Kind::Join:
      return join(node);
    case Kind::Remove:
      return remove(node, command.node);
    default:
      break;
  }
  if (condition_of(node) != Condition::Recovering && node.logs.obstacle().empty()) {
    return refusal("this node is not recovering");
  }
  // A node that its peers do not know would count as complete without having copied anything.
  if (const std::string cause = node.membership.disagreement(); !cause.empty()) {
    return refusal("forcing the recovery cannot help: " + cause);
  }
  node.recovery.force();
  node.logs.force();
  return {};
}

Report Engine::report() const {
  return report_of(*node_);
}

const Routing& Engine::routing() const {
  return node_->routing();
}

void Engine::profile(base::Callback<void(RingProfile&&)> done) {
  profile_ring(*node_, std::move(done));
}

void Engine::export_page(const Export& request, base::Callback<void(ExportReply*)> done) {
  node_->messenger.call(request.replica, request, std::move(done));
}

void Engine::drain() {
  node_->membership.set_stopping(true);
}

void Engine::resume() {
  node_->membership.set_stopping(false);
}

std::vector<PeerView> Engine::peers() const {
  std::vector<PeerView> views;
  for (const NodeId id : node_->roster.others()) {
    const Peer& peer = node_->peers.at(id);
    const Status* const status = node_->peers.status(id);
    views.push_back({.id = id,
                     .process = status == nullptr ? 0 : status->clock.origin,
                     .is_local = peer.is_local,
                     .is_stopped = peer.link == LinkState::Refused,
                     .is_usable = status != nullptr,
                     .is_responsive = status != nullptr && node_->peers.is_responsive(id),
                     .asked_at = peer.last_asked_at});
  }
  return views;
}

std::uint64_t Engine::peer_changes() const {
  return node_->membership.peer_changes();
}

bool Engine::is_drained() const {
  return node_->membership.has_announced_drain() && node_->leader.is_idle() &&
         !node_->logs.has_range_to_hand_over();
}

}  // namespace kvferry::convergence
