#include "ring/members/history_verdict.h"

#include <algorithm>

namespace kvferry::convergence::members {
namespace {

/// A peer that is only behind notices that itself, and recovers.
bool objects_to(const PeerFacts& peer, const OwnFacts& own) noexcept {
  return peer.theirs.is(Finding::Lacks) || (own.refuses_lone_force && is_unproven_force(peer));
}

/// Whether this store knows a state of the peer that the peer lacks. That also counts after the
/// peer has admitted a loss, because a copy of a store's files always does.
bool knows_more_than(const PeerFacts& peer, const OwnFacts& own) noexcept {
  return objects_to(peer, own) || (peer.reaches_back && peer.theirs.finding == Finding::Lacks);
}

}  // namespace

bool is_unproven_force(const PeerFacts& peer) noexcept {
  const bool is_stranger = peer.has_data && peer.theirs.finding == Finding::Unmarked;
  return peer.has_new_force && peer.theirs.finding != Finding::Has && !is_stranger;
}

/// A member that has lost its data may have the decision from a drill, so it is no witness.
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

/// With fewer than three racks, no majority can go on without one of them. That says nothing about
/// another list, from which a drill may have removed some.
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

/// A copy gets a process of its own, so no drill can leave a later mark of this store's last one.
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
  // A member of an earlier release can take no side, so a dispute would wait for it forever.
  const auto abstainers =
      static_cast<std::size_t>(std::ranges::count(peers, false, &PeerFacts::has_marks));
  // One peer may have seen a drill, but a majority has seen the real store. If this store also
  // knows states that the others lack, it has had a life of its own, and may be the only right one.
  verdict.must_recover |=
      witnesses > 0 && witnesses + abstainers >= own.majority && !has_own_history;
  return verdict;
}

/// A node that is new or was emptied has no marks, so it finds no dispute. It would take a drill's
/// decisions, and pass them on to the members that refuse the drill's store.
DecisionVerdict judge_decision(const DecisionFacts& facts, const OwnFacts& own) noexcept {
  if (facts.is_original || facts.has_own_vote || facts.has_shown_mark || facts.has_witness) {
    return DecisionVerdict::Follow;
  }
  // A node with data objects only as part of a majority, which no real decision can have bypassed
  // without force. Otherwise two members that were away could shut out the one that was not.
  if (facts.objectors > 0 && (!facts.has_own_data || facts.objectors + 1 >= own.majority)) {
    return DecisionVerdict::Contradicted;
  }
  return facts.awaits_answers ? DecisionVerdict::AwaitWitness : DecisionVerdict::Follow;
}

}  // namespace kvferry::convergence::members
