#include "ring/engine/node.h"

#include <utility>

#include "ring/engine/member_commands.h"
#include "ring/engine/peer_requests.h"
#include "ring/engine/ranges/log_report.h"
#include "ring/engine/ranges/pending_batch.h"
#include "ring/engine/reporting.h"

namespace kvferry::convergence {

Node::Node(const Surroundings& surroundings, Settings settings, const RingDescription& ring)
    : host(surroundings.host),
      handler(make_request_handler(*this)),
      shared(surroundings, {*this, *handler, members_host}, std::move(settings), ring),
      ranges(paxos, exports, ring.buckets_hash) {}

void Node::run_jobs(bool is_full) {
  if (is_full) {
    shared.members.step();
    shared.status_exchange.step();
  }
  ranges.protocol.step();
  ranges.failover.step();
  ranges.fence.step();
  ranges.logs.step();
  if (is_full) {
    ranges.dispatcher.step();
    ranges.transport.step();
  }
  repair.recovery.step();
  repair.anti_entropy.step();
  repair.handover.step();
  paxos.scrubber.step();
  repair.sweeper.step();
  if (is_full || repair.hint_sender.may_have_hints()) {
    repair.hint_sender.step();
  }
  if (!is_full) {
    return;
  }
  if (Routing routing = routing_of(*this); routing != routing_) {
    routing_ = std::move(routing);
    host.on_routing(routing_);
  }
}

void Node::tick() {
  shared.clock.tick();
  shared.members.tick();
  shared.status_schedule.tick();
  paxos.acceptor.tick();
  repair.replica.tick();
  shared.silence.tick();
  paxos.update_sender.tick();
  paxos.proposer.tick();
  repair.hint_sender.tick();
  exports.tick();
  shared.wake_for_routine();
  shared.environment.after(shared.settings.status_interval, [this] { tick(); });
}

void Node::on_store_opened(std::span<const StoredHardState> hard_states,
                           std::vector<Tenure> reloaded) {
  ranges.failover.on_store_opened();
  ranges.logs.on_store_opened(hard_states, std::move(reloaded));
}

void Node::on_store_wiped() {
  repair.replica.on_wiped();
  repair.hint_sender.forget_all();
}

Condition Node::condition() const {
  return condition_of(*this);
}

void Node::on_unordered_write(const std::string& key, const Version& before, const Version& after) {
  ranges.logs.on_unordered_write(key);
  paxos.acceptor.on_written(key, before, after);
}

base::Result<void> Node::request_departure() {
  return request_change(*this, {.kind = members::Change::Kind::Depart,
                                .entry = shared.roster.own().entry,
                                .is_commanded = true});
}

bool Node::leads(const LeaderTerm& term) const {
  const RangeReplica* const replica = ranges.logs.find(term.ballot);
  return replica != nullptr && replica->log().is_leader() &&
         replica->log().hard_state().term == term.term;
}

bool Node::follows_log(NodeId owner, const Range& range) const {
  if (!ranges.logs.is_on()) {
    return true;
  }
  const RangeStatus* const status =
      ranges.logs.status_of(owner, ranges.logs.layout()->ranges[range.index]);
  return status != nullptr && status->is_current && status->leader != 0;
}

bool Node::is_copying(NodeId id) const {
  return convergence::is_copying(ranges, id);
}

bool Node::lags_behind_log(const Range& range) const {
  if (!ranges.logs.is_on()) {
    return false;
  }
  const RangeStatus* const status =
      ranges.logs.status_of(shared.self(), ranges.logs.layout()->ranges[range.index]);
  return status == nullptr || !status->is_current;
}

bool Node::belongs_in_log(const Submit& request, const Range& range) const {
  return convergence::belongs_in_log(ranges, request, range);
}

void Node::pass_to_log(const Submit& request, Respond<SubmitReply> respond) {
  convergence::pass_to_log(ranges, request, std::move(respond));
}

}  // namespace kvferry::convergence
