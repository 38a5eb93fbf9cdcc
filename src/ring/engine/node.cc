#include "ring/engine/node.h"

#include <utility>

#include "ring/engine/backup/exports.h"
#include "ring/engine/keyspace/browse_service.h"
#include "ring/engine/paxos/acceptor.h"
#include "ring/engine/paxos/follower.h"
#include "ring/engine/paxos/proposer.h"
#include "ring/engine/paxos/scrubber.h"
#include "ring/engine/paxos/update_sender.h"
#include "ring/engine/ranges/coordinator/dispatcher.h"
#include "ring/engine/ranges/coordinator/pending_batch.h"
#include "ring/engine/ranges/coordinator/routes.h"
#include "ring/engine/ranges/coordinator/unordered_batch.h"
#include "ring/engine/ranges/coordinator/waits.h"
#include "ring/engine/ranges/founding/failover.h"
#include "ring/engine/ranges/founding/ordering_fence.h"
#include "ring/engine/ranges/founding/protocol_switch.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/ranges/log_transport.h"
#include "ring/engine/ranges/replica/log_report.h"
#include "ring/engine/ranges/replica/range_logs.h"
#include "ring/engine/repair/anti_entropy.h"
#include "ring/engine/repair/handover.h"
#include "ring/engine/repair/hint_sender.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/puller.h"
#include "ring/engine/repair/recovery.h"
#include "ring/engine/repair/sweeper.h"
#include "ring/engine/repair/unrepairable_keys.h"
#include "ring/engine/state/phases.h"
#include "ring/engine/state/ports.h"
#include "ring/engine/state/status_exchange.h"

namespace kvferry::convergence {

Node::Node(const EngineDependencies& dependencies, const Ports& ports, Settings settings,
           const RingDescription& ring)
    : host(dependencies.host),
      context(dependencies, {*this, ports.members_host, *this, status_exchange, ports.handler},
              std::move(settings), ring),
      failover(context, directory, fence, anti_entropy,
               hash_bytes(encode(ring.buckets_hash), context.placement_hash)),
      owner_(ports.owner) {}

Condition Node::condition() const {
  const NodeState& state = context.state.get();
  const MemberState member_state = context.roster.own().entry.member_state;
  if (context.state.is_closed()) {
    return Condition::StoreDown;
  }
  const bool is_starting = state.phase == Phase::Starting && !phases.is_undecided();
  if (is_starting || context.state.is_unknown()) {
    return Condition::Starting;
  }
  if (state.phase < Phase::Enforced) {
    return Condition::Waiting;
  }
  if (member_state != MemberState::Member) {
    const bool has_left = member_state == MemberState::Left && status_exchange.is_departure_known();
    return has_left ? Condition::Left : Condition::Leaving;
  }
  const bool is_incomplete = state.complete != state.owned || context.state.is_withdrawn();
  if (is_incomplete || (directory.is_on() && logs.is_catching_up())) {
    return Condition::Recovering;
  }
  return state.has_adopted ? Condition::Serving : Condition::Adopting;
}

void Node::run_jobs(bool has_news) {
  // In a large ring, skip the jobs that look at every member unless something about the members has
  // changed.
  const bool is_full = has_news || !context.status_schedule.is_sparse();
  if (is_full) {
    context.members.step();
    status_exchange.step();
    bypass_watch.step();
  }
  context.clock_watch.step();
  protocol.step();
  failover.step();
  fence.step();
  eraser.step();
  logs.step();
  // refill.step() must directly follow logs.step(). When the node begins to distrust its store, it
  // withdraws from serving, and logs.step() then stops its log replicas. refill.step() may end that
  // withdrawal, so if the distrust began between the two calls, a leader on this node would never
  // be stopped, and would keep its role.
  refill.step();
  if (is_full) {
    dispatcher.step();
    transport.step();
  }
  recovery.step();
  cold_start.step();
  pressure.step(is_full);
  anti_entropy.step();
  if (is_full || !context.incoming.empty()) {
    early_copy.step();
  }
  departure.step();
  handover.step();
  scrubber.step();
  sweeper.step();
  if (is_full || hint_sender.may_have_hints()) {
    hint_sender.step();
  }
  if (is_full) {
    owner_.review_routing();
  }
}

void Node::tick() {
  context.clock.tick();
  context.members.tick();
  context.status_schedule.tick();
  acceptor.tick();
  puller.repair_suspects();
  context.silence.tick();
  update_sender.tick();
  proposer.tick();
  hint_sender.tick();
  exports.tick();
  snapshots.tick();
  context.transfers.tick(context.environment.now());
  logs.review_peers();
  context.wake_for_routine();
  context.environment.after(context.settings.status_interval, [this] { tick(); });
}

void Node::on_store_opened(std::span<const StoredHardState> hard_states,
                           std::vector<StoredReplica> reloaded) {
  eraser.load(hard_states);
  failover.on_store_opened();
  logs.on_store_opened(hard_states, std::move(reloaded));
}

void Node::on_store_wiped() {
  eraser.load({});
  replica.on_wiped();
  hint_sender.forget_all();
}

void Node::on_unordered_write(const std::string& key, const Version& before, const Version& after) {
  logs.on_unordered_write(key);
  acceptor.on_written(key, before, after);
}

void Node::on_store_ready() {
  context.records.rebuild(context.state.opening().has_records);
  status_exchange.review_peers();
}

Compatibility Node::absorb_status(NodeId sender, const NodeStatus& status) {
  // A peer that has announced slow work gets longer timeouts, so its followers would be slow to
  // notice that it has stopped leading. If such a peer reports that its store has closed, treat the
  // peer as down, so that its followers elect another leader. Otherwise the peer could resume as
  // leader without the log entries that it had kept in memory, and all followers would need a full
  // resynchronization.
  //
  // The followers still wait for an ordinary election timeout. If a request has crashed the peer's
  // store, that delay gives the store time to reopen before the resent request crashes the next
  // leader's store too.
  const NodeStatus* const last = context.peers.status(sender);
  if (last != nullptr && last->is_store_ready && !status.is_store_ready &&
      context.timeouts.pause_of(sender, context.environment.now()) != base::Millis(0)) {
    logs.on_node_down(sender);
  }
  return protocol.absorb(sender, status);
}

void Node::extend_status(NodeId receiver, NodeStatus& status) {
  protocol.extend(status);
  status.settings = context.settings_summary;
  if (status.log) {
    status.log->unreached = transport.unreached();
    status.log->ranges = logs.statuses();
  }
  if (!status.integrity) {
    return;
  }
  bypass_watch.extend(*status.integrity);
  status.integrity->needs_purge = pressure.needs_purge();
  status.integrity->saved_synced = anti_entropy.saved_synced();
  status.integrity->mark = context.members.marks().saved();
  status.integrity->ranges = logs.histories();
  status.integrity->intact_outgoing = context.state.intact_outgoing();
  status.placement = {.departure = departure.id(),
                      .copies_for = early_copy.departure(),
                      .stage = early_copy.stage(),
                      .copied_segments = early_copy.progress().done,
                      .store_bytes = context.state.figures().bytes,
                      .room_bytes = context.state.room_bytes().value_or(kAmpleRoom),
                      .is_only_behind = directory.is_only_behind(context.self()),
                      .site_lags = own_site_lags(context, directory, logs),
                      .orders_remote_writes = context.settings.options.orders_remote_writes};
  status.load = loads.status_for(receiver);
  if (TransferStatus transfer_status = own_transfer_status(context, logs);
      status.load || !transfer_status.transfers.empty() || !transfer_status.obstacle.empty()) {
    status.transfer_status = std::move(transfer_status);
  }
}

}  // namespace kvferry::convergence
