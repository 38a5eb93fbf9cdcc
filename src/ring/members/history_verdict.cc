#include "ring/members/history_verdict.h"

#include <algorithm>

namespace kvferry::convergence::members {
namespace {

/// Whether this node suspects that the peer's store is a clone or an old snapshot. Finding::Behind
/// does not count, which means a snapshot from the peer's last run: the peer detects that case
/// itself, and recovers from the other replicas.
bool objects_to(const PeerFacts& peer, const OwnFacts& own) noexcept {
  return peer.theirs.is(Finding::Lacks) || (own.refuses_lone_force && is_unproven_force(peer));
}

/// Whether this node suspects that the peer's store is a clone or an old snapshot, by a stricter
/// test than objects_to(). Each save adds a timestamp to a store, and objects_to() excuses a
/// missing timestamp if the peer reports a loss of data. This function does not, because a store
/// that was cloned from another store's files always reports such a loss.
bool knows_more_than(const PeerFacts& peer, const OwnFacts& own) noexcept {
  return objects_to(peer, own) || (peer.reaches_back && peer.theirs.finding == Finding::Lacks);
}

}  // namespace

bool is_unproven_force(const PeerFacts& peer) noexcept {
  const bool is_stranger = peer.has_data && peer.theirs.finding == Finding::Unmarked;
  return peer.has_new_force && peer.theirs.finding != Finding::Has && !is_stranger;
}

/// An operator can force a member list or a datacenter failover without a majority. Two peers that
/// report such a decision confirm each other only if both have data. A peer that has lost its data
/// may merely have copied the decision from a host that runs on a cloned store.
bool has_lone_force(std::span<const PeerFacts> peers) noexcept {
  std::size_t holders_with_data = 0;
  for (const PeerFacts& peer : peers) {
    if (peer.has_new_force && !is_unproven_force(peer)) {
      return false;
    }
    holders_with_data += peer.has_new_force && peer.has_data ? 1U : 0U;
  }
  return holders_with_data <= 1 && std::ranges::any_of(peers, &PeerFacts::has_new_force);
}

/// Stores with different histories are ignored if no datacenter has three racks. Each rack holds
/// one replica, so every majority then needs all racks, and shutting a member out would stop the
/// ring. The exception is a peer with a different member list: one of the two nodes may run on a
/// cloned store, in a copy of the ring from which an operator has removed racks.
bool has_evidence(const PeerFacts& peer, const OwnFacts& own) noexcept {
  return (peer.has_three_racks || peer.has_other_list) &&
         (objects_to(peer, own) || peer.own.is(Finding::Lacks));
}

PeerVerdict judge_peer(const PeerFacts& peer, const OwnFacts& own) noexcept {
  if (!peer.is_comparable || !(peer.reports_dispute || has_evidence(peer, own))) {
    return PeerVerdict::Admit;
  }
  return peer.shares_majority ? PeerVerdict::Tolerate : PeerVerdict::Refuse;
}

/// Each save adds a timestamp and the id of the saving process to a store. Finding::Behind means
/// that the peer has seen a later save by the store's last process than the store contains, so the
/// store was restored from a snapshot. That later save cannot have happened on a clone of the
/// store, because a clone runs under a new process id.
bool proves_rollback(const PeerFacts& peer, const OwnFacts& own) noexcept {
  return peer.is_comparable && peer.own.is(Finding::Behind) && peer.has_three_racks &&
         !own.is_accepted;
}

OwnVerdict judge_own_store(std::span<const PeerFacts> peers, const OwnFacts& own) noexcept {
  OwnVerdict verdict;
  std::size_t witnesses = 0;
  bool has_own_history = false;
  for (const PeerFacts& peer : peers) {
    const PeerVerdict relation = judge_peer(peer, own);
    verdict.must_recover |= proves_rollback(peer, own);
    verdict.is_outvoted |= relation == PeerVerdict::Refuse && peer.outvotes;
    if (relation != PeerVerdict::Admit) {
      witnesses += peer.own.is(Finding::Lacks) ? 1U : 0U;
      has_own_history |= knows_more_than(peer, own);
    }
  }
  // Each save adds a timestamp to a store, and the peers remember it. Treat this node's store as a
  // restored snapshot if a majority remembers timestamps that the store lacks. One peer may have
  // got its timestamp from a clone of the store, but a majority has seen the real store. Keep the
  // data, though, if some peer's store in turn lacks a timestamp that this node remembers of it,
  // because this node's store may then be the only right one.
  verdict.must_recover |= witnesses >= own.majority && !has_own_history;
  return verdict;
}

/// Decides whether to adopt a peer's newer member list, FLUSHALL, FLUSHDB or forced failover. The
/// peer may run on a cloned store, for example after a rehearsal of disaster recovery. A new or
/// emptied node remembers nothing of its peers' stores, and so cannot recognize a clone. Without
/// this check, it would adopt the clone's decisions, and pass them on to the other members.
DecisionVerdict judge_decision(const DecisionFacts& facts, const OwnFacts& own) noexcept {
  if (facts.is_original || facts.has_own_vote || facts.has_shown_mark || facts.has_witness) {
    return DecisionVerdict::Follow;
  }
  // The peer has a member list, flush or failover that this node lacks. If this node has data, it
  // rejects that decision only if a majority of the members lacks it too. That never holds for a
  // decision that a majority has made. With a lower threshold, a few members that were down during
  // a valid decision could reject it, and shut the peer out.
  if (facts.objectors > 0 && (!facts.has_own_data || facts.objectors + 1 >= own.majority)) {
    return DecisionVerdict::Contradicted;
  }
  return facts.awaits_answers ? DecisionVerdict::AwaitWitness : DecisionVerdict::Follow;
}

}  // namespace kvferry::convergence::members
