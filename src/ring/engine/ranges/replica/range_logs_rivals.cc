// This part of RangeLogs deals with conflicting log histories, which arise for example when a
// volume is restored from a snapshot. It tells the peers the history of each local replica, and
// finds the rivals (nodes whose history lacks an entry that is committed here). When an operator
// chooses whose data to keep, it has a new log created from that data.
#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "ring/engine/ranges/founding/stored_replicas.h"
#include "ring/engine/ranges/replica/range_logs.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/codec.h"

namespace kvferry::convergence {
namespace {

/// Returns the log history that a peer has announced in `announced`. If the history is missing or
/// malformed, this returns an empty history, which never counts as a conflict.
log::History history_in(const RangeHistory* announced) {
  log::History history;
  const bool is_sound =
      announced != nullptr && decode(announced->history, history) && history.is_well_formed();
  return is_sound ? history : log::History();
}

std::span<const RangeHistory> histories_of(const NodeContext& node, NodeId id) {
  const NodeStatus* const status = node.peers.status(id);
  if (status == nullptr || !status->integrity || status->state.epoch != node.state.epoch()) {
    return {};
  }
  return status->integrity->ranges;
}

/// Returns whether the store has restarted from its files, and `state` records the log position
/// that the reloaded data matches. Only logs count that cover some of the hash ring positions
/// `places`, and that are at least as new as the log identified by `ballot`.
///
/// Joining a log would erase that record. If the joined log then cannot serve, the node that
/// creates the next log needs the record to find the replica with the latest data. Without it, that
/// node would merge the replicas key by key, and could revive half of a transaction.
bool remembers_position(const LogState& state, const PlaceSet& places, const Stamp& ballot) {
  return std::ranges::any_of(state.replicas, [&](const StoredReplica& stored) {
    return stored.places.overlaps(places) && stored.config.ballot >= ballot &&
           is_remembered(stored);
  });
}

/// Returns whether the log `config` has a leader, or could elect one. For an election, at least
/// half of its voters must have data that matches their log position.
bool can_serve(const LogDirectory& directory, const LogRange& range, const LogConfig& config) {
  std::size_t current = 0;
  for (const NodeId voter : config.voters) {
    const RangeStatus* const status = directory.status_of(voter, range);
    if (status != nullptr && status->config.ballot == config.ballot) {
      if (status->leader != 0) {
        return true;
      }
      current += status->is_current ? 1U : 0U;
    }
  }
  return 2 * current >= config.voters.size();
}

}  // namespace

/// Returns whether the log with `config` and `history` lacks an entry that this node knows to be
/// committed. That entry would be lost if the node joined the log, which replaces its data with the
/// leader's, or handed the range over, which deletes its data.
bool RangeLogs::would_discard_commit(const LogRange& range, const LogConfig& config,
                                     const log::History& history) const {
  const PlaceSet& places = range.range->places;
  return node_.settings.has(Safeguard::KnownCommits) &&
         lacks_commit(history, config.ballot, places, replicas_at(places));
}

std::pair<NodeId, const LogConfig*> RangeLogs::find_announced(const LogRange& range) const {
  const LogConfig* latest = nullptr;
  NodeId announcer = 0;
  for (const Owner& owner : range.range->owners) {
    const RangeStatus* const status =
        owner.id == node_.self() ? nullptr : directory_.status_of(owner.id, range);
    if (status != nullptr && status->config.voters == range.voters &&
        (latest == nullptr || status->config.ballot > latest->ballot)) {
      latest = &status->config;
      announcer = owner.id;
    }
  }
  return {announcer, latest};
}

NodeId RangeLogs::join_announced(const LogRange& range) {
  const auto [announcer, latest] = find_announced(range);
  if (latest == nullptr || !may_join(state(), *latest, range.range->places) ||
      (remembers_position(state(), range.range->places, latest->ballot) &&
       !can_serve(directory_, range, *latest))) {
    return 0;
  }
  const log::History history = history_in(directory_.history_of(announcer, range));
  if (would_discard_commit(range, *latest, history)) {
    return announcer;
  }
  // Pass on any FLUSHDB or FLUSHALL that an old log has begun but not completed, so that the new
  // log completes it. Looking for one in this node's own saved state is enough, because join() uses
  // the flush only if this replica has exactly the data with which the new log begins.
  join(range, *latest, history, pending_flush_at(state(), range.range->places));
  return 0;
}

NodeId RangeLogs::find_rival_successor(const LogRange& range) const {
  if (node_.roster.has_left() || !node_.state.get().outgoing.overlaps(range.range->places)) {
    return 0;
  }
  const auto [announcer, latest] = find_announced(range);
  const bool is_rival =
      latest != nullptr &&
      would_discard_commit(range, *latest, history_in(directory_.history_of(announcer, range)));
  return is_rival ? announcer : NodeId();
}

NodeId RangeLogs::find_rival(const LogRange& range, const RangeStatus& status) const {
  const RangeReplica* const replica = find(status.config.ballot);
  if (replica != nullptr && replica->log().rival() != 0) {
    return replica->log().rival();
  }
  const auto founder = founders_.find(range.shape);
  return founder == founders_.end() ? NodeId() : founder->second->rival();
}

void RangeLogs::set_rivals(std::map<std::uint64_t, NodeId> rivals) {
  for (const auto& [shape, rival] : rivals) {
    if (!rivals_.contains(shape)) {
      node_.log(
          base::LogLevel::Error,
          "another replica of a range has a different history, so this one keeps its data "
          "and does not follow it; see `kvferry ring status`",
          {{"range", name_of(layout()->find(shape)->range->places)}, {"node", node_.name(rival)}});
    }
  }
  if (rivals != rivals_) {
    rivals_ = std::move(rivals);
    node_.announce();
  }
}

std::vector<RangeLogs::Dispute> RangeLogs::disputes() const {
  std::vector<Dispute> found;
  const auto add = [&](std::uint64_t shape, NodeId node, NodeId rival) {
    if (const LogRange* const range = rival == 0 ? nullptr : layout()->find(shape)) {
      found.push_back({range, node, rival});
    }
  };
  for (const auto& [shape, rival] : rivals_) {
    add(shape, node_.self(), rival);
  }
  for (const NodeId id : node_.roster.others()) {
    for (const RangeHistory& announced : histories_of(node_, id)) {
      add(announced.shape, id, announced.rival);
    }
  }
  return found;
}

std::vector<RangeHistory> RangeLogs::histories() const {
  std::vector<RangeHistory> all;
  const auto history_at = [&all](std::uint64_t shape) -> RangeHistory& {
    const auto found = std::ranges::find(all, shape, &RangeHistory::shape);
    return found != all.end() ? *found : all.emplace_back(RangeHistory{.shape = shape});
  };
  for (const RangeStatus& status : directory_.own_statuses()) {
    RangeHistory& announced = all.emplace_back(RangeHistory{.shape = status.config.shape});
    if (const RangeReplica* const replica = find(status.config.ballot)) {
      const std::optional<log::Provenance>& provenance = replica->log().hard_state().provenance;
      announced.history = provenance ? encode(provenance->history) : "";
    }
  }
  for (const auto& [shape, rival] : rivals_) {
    history_at(shape).rival = rival;
  }
  for (const auto& [shape, choice] : choices_) {
    if (node_.environment.now() < choice.until) {
      RangeHistory& announced = history_at(shape);
      announced.founder = choice.founder;
      announced.founders_promise = choice.promise;
    }
  }
  return all;
}

/// Only one voter may create the new log from the data that the operator has chosen. If two voters
/// each created a log, the second log would discard the writes of the first.
NodeId RangeLogs::find_chosen_founder(const LogRange& range) const {
  if (!node_.state.is_ready() || !compose_status(range).is_current) {
    return 0;
  }
  if (founders_.contains(range.shape)) {
    return node_.self();
  }
  for (const NodeId voter : range.voters) {
    const NodeStatus* const peer = node_.peers.status(voter);
    if (directory_.status_of(voter, range) != nullptr && peer != nullptr &&
        node_.peers.is_responsive(voter) && peer->state.complete.contains(range.range->places)) {
      return voter;
    }
  }
  return 0;
}

bool RangeLogs::can_choose() const {
  return std::ranges::any_of(
      disputes(), [this](const Dispute& one) { return find_chosen_founder(*one.range) != 0; });
}

void RangeLogs::choose() {
  choices_.clear();
  for (const Dispute& dispute : disputes()) {
    const LogRange& range = *dispute.range;
    const NodeId founder = find_chosen_founder(range);
    if (founder == node_.self()) {
      founders_.at(range.shape)->choose(founder);
    } else if (founder != 0) {
      choices_[range.shape] = {
          .founder = founder,
          .promise = directory_.status_of(founder, range)->promise,
          .until = node_.environment.now() +
                   (node_.settings.log.election_timeout * kTimeoutsOfForceMax)};
      node_.announce();
    }
  }
  node_.wake();
}

void RangeLogs::follow_choices_of(NodeId id) {
  for (const RangeHistory& announced : histories_of(node_, id)) {
    const LogRange* const range =
        announced.founder == node_.self() ? layout()->find(announced.shape) : nullptr;
    const auto founder = founders_.find(announced.shape);
    if (range != nullptr && founder != founders_.end() &&
        promise_at(state(), range->range->places) == announced.founders_promise) {
      founder->second->choose(id);
    }
  }
}

void RangeLogs::review_peers() {
  may_be_handed_over_ = false;
  for (const NodeId id : node_.roster.others()) {
    const NodeStatus* const status = node_.peers.in_step(id);
    may_be_handed_over_ =
        may_be_handed_over_ || status == nullptr || !status->state.outgoing.empty();
    follow_choices_of(id);
  }
}

bool RangeLogs::has_unsaved_commit() const {
  return std::ranges::any_of(replicas_, [](const auto& one) {
    return one.second->is_running() && one.second->log().has_unsaved_commit();
  });
}

}  // namespace kvferry::convergence
