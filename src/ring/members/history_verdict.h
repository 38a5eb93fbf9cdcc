// Decides whose data survives when the members' stores have different histories.
//
// A node puts a mark into each state that it saves, and its peers remember the last one
// (store_marks.h). Traces (traces.h) turns each hello into the facts below, and acts on the
// verdicts. A process is one run of a node, and a list is the ring's list of members.
// tests/unit/ring/members/history_verdict_test.cc has the table of cases.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace kvferry::convergence::members {

/// How a store relates to the last mark that another member has seen of it.
enum class Finding : std::uint8_t {
  Unmarked,  // That member has seen none.
  Has,       // Or the store has forgotten so old a mark, which proves nothing.
  Behind,    // The store is a snapshot that was taken while its last process ran.
  Lacks,     // It is an older snapshot, or that member has seen a copy of it.
};

struct StoreFacts {
  Finding finding = Finding::Has;
  /// A store that has admitted a loss of data owes no earlier mark, because it recovers anyway. A
  /// copy of a durable store's files admits one.
  bool owes_mark = true;

  bool is(Finding other) const noexcept { return owes_mark && finding == other; }
  bool misses_mark() const noexcept {
    return finding == Finding::Behind || finding == Finding::Lacks;
  }
};

/// What one hello shows. The defaults describe a healthy peer.
struct PeerFacts {
  bool has_marks = true;      // Its release knows marks.
  bool is_comparable = true;  // It also has this ring's id, and this node has opened its store.
  StoreFacts own{};           // This node's store, as the peer has seen it.
  StoreFacts theirs{};        // The peer's store, as this node has seen it.
  bool has_data = true;
  /// The peer's store remembers a process from before the mark that this node has seen.
  bool reaches_back = false;
  bool has_new_force = false;  // It has a forced list or failover that this node lacks.
  bool has_other_list = false;
  bool has_three_racks = true;   // In this node's list.
  bool reports_dispute = false;  // The peer has found evidence itself.
  /// Each of the two has a majority, and some process supports both.
  bool shares_majority = false;
  bool outvotes = false;  // The peer's side has a majority, and this node's side has none.
};

/// What this node knows apart from single hellos.
struct OwnFacts {
  std::size_t majority = 2;
  bool is_accepted = false;  // A majority has accepted this store since the process started.
  /// A forced decision lacks a witness, and a majority is against it or may still be.
  bool refuses_lone_force = false;
};

enum class PeerVerdict : std::uint8_t {
  Admit,
  /// The histories differ, but a shared supporter would pass everything on anyway. The two work
  /// together, and the logs keep the entries that a replica knows to be committed.
  Tolerate,
  /// The two exchange nothing but hellos, so both stores stay as they are.
  Refuse,
};

PeerVerdict judge_peer(const PeerFacts& peer, const OwnFacts& own) noexcept;
/// Whether this node can prove the dispute, which it then reports to the peer.
bool has_evidence(const PeerFacts& peer, const OwnFacts& own) noexcept;
/// Whether a copy of the peer's store may have made its forced decision alone, in a drill.
bool is_unproven_force(const PeerFacts& peer) noexcept;
/// Whether some peer has a new forced decision for which nobody else vouches.
bool has_lone_force(std::span<const PeerFacts> peers) noexcept;

/// If neither is set, the node goes on as a member.
struct OwnVerdict {
  /// The store was put back. The node treats it as lost, and recovers from the other replicas.
  bool must_recover = false;
  /// A majority goes on without this node. Unless it must recover, it keeps its data and serves
  /// nothing until an operator chooses a history with `ring force`.
  bool is_outvoted = false;

  friend bool operator==(const OwnVerdict&, const OwnVerdict&) = default;
};

OwnVerdict judge_own_store(std::span<const PeerFacts> peers, const OwnFacts& own) noexcept;
/// Whether this one hello is enough for OwnVerdict::must_recover.
bool proves_rollback(const PeerFacts& peer, const OwnFacts& own) noexcept;

/// A peer has a list, a flush or a forced failover that this node lacks.
struct DecisionFacts {
  bool is_original = false;     // Only one process has used its store, which has not run elsewhere.
  bool has_own_vote = false;    // This node has voted for that list.
  bool has_shown_mark = false;  // Its store has the mark that this node has seen.
  bool has_witness = false;     // Another member has the decision independently.
  std::size_t objectors = 0;    // The other members that have data, and lack the decision.
  bool has_own_data = true;
  bool awaits_answers = false;  // Some member has yet to answer, and this node can still wait.
};

enum class DecisionVerdict : std::uint8_t {
  Follow,
  /// The node takes nothing from the peer until a second member has the decision. That needs no
  /// operator, because the others may only be late.
  AwaitWitness,
  Contradicted,  // As AwaitWitness, and `status` reports it.
};

DecisionVerdict judge_decision(const DecisionFacts& facts, const OwnFacts& own) noexcept;

}  // namespace kvferry::convergence::members
