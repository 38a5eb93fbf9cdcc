// Decides whose data survives when the members' stores have different histories, as after a
// restored snapshot or a recovery drill.
//
// Each time a node saves its state to its store, it adds a new timestamp, called a mark. The peers
// remember the node's last mark (store_marks.h), and so notice if the store later lacks it. The
// class Traces turns each Hello (handshake message) into the facts below, and acts on the verdicts.
// A process is one run of a node, and a list is the ring's list of members. PROTOCOL.md, "Marks"
// explains the rules, and tests/unit/ring/members/history_verdict_test.cc has the table of cases.
//
// Threads: Any thread may call these pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace kvferry::convergence::members {

/// The result of looking in a store for the last mark that another member has seen of that store. A
/// mark is a timestamp that a node adds to its store with each save, and then announces.
enum class Finding : std::uint8_t {
  Unmarked,  // The other member has seen no mark (saved timestamp) of this store.
  /// The store has the mark (saved timestamp), or the mark is too old for the store to remember.
  Has,
  /// The store's last save was made by some process, and the other member has seen a later save by
  /// that same process. The store is therefore a snapshot that was taken while that process ran.
  Behind,
  /// The other member has seen a save that this store does not contain, by another process than the
  /// one that made the store's last save. Either the store was restored from a snapshot that is
  /// older than that process, or the process ran elsewhere, on a clone of the store.
  Lacks,
};

struct StoreFacts {
  Finding finding = Finding::Has;
  /// Each save adds a timestamp (a mark) to a store. This says whether it is suspicious if the
  /// store lacks the last mark that a peer has seen. It is not if the store reports a loss of data,
  /// because its node then recovers from the other replicas anyway. A store that was cloned from a
  /// durable store's files always reports such a loss.
  bool owes_mark = true;

  bool is(Finding other) const noexcept { return owes_mark && finding == other; }
  bool misses_mark() const noexcept {
    return finding == Finding::Behind || finding == Finding::Lacks;
  }
};

/// What one peer's Hello shows about the histories of the two nodes' stores. The defaults describe
/// a healthy peer.
struct PeerFacts {
  /// Whether the two stores' histories can be compared: the peer's Hello has a trace and this
  /// ring's id, and this node has opened its store.
  bool is_comparable = true;
  /// Whether this node's store contains the last save that this node has announced to the peer.
  StoreFacts own{};
  /// Whether the peer's store contains the last save that the peer has announced to this node.
  StoreFacts theirs{};
  bool has_data = true;
  /// A store keeps the timestamps of a limited number of past saves. This says whether the oldest
  /// one in the peer's store is no later than the last one that the peer has announced to this
  /// node. If so, the announced timestamp cannot be missing merely because of its age.
  bool reaches_back = false;
  /// Whether the peer has a forced member list or a forced failover that this node lacks.
  bool has_new_force = false;
  bool has_other_list = false;
  /// Whether some datacenter in this node's member list has at least three racks.
  bool has_three_racks = true;
  /// Whether the peer reports evidence that the two stores have different histories.
  bool reports_dispute = false;
  /// Whether this node and the peer are each supported by a majority of the members, and some
  /// running node process is in both majorities. A member supports a node if neither has found the
  /// other's store to be a clone or an old snapshot.
  bool shares_majority = false;
  /// Whether a majority of the members accepts the peer's history, while no majority accepts this
  /// node's history.
  bool outvotes = false;
};

/// The facts for judging store histories that do not come from any single peer's Hello.
struct OwnFacts {
  std::size_t majority = 2;
  /// Whether, at some time since this process started, a majority of the members has found no sign
  /// that this node's store is a clone or a restored snapshot.
  bool is_accepted = false;
  /// Whether this node rejects a member list or failover that an operator has forced without a
  /// majority, and that only one peer reports. This node rejects it if the members on this node's
  /// side are a majority without that peer, and also while some members have yet to answer.
  bool refuses_lone_force = false;
};

enum class PeerVerdict : std::uint8_t {
  Admit,
  /// This node's store and the peer's have diverged, but some third member exchanges data with both
  /// nodes, and would pass each node's data on to the other anyway. The two nodes therefore keep
  /// working together. Even so, neither discards a log entry that it knows to be committed.
  Tolerate,
  /// The two nodes exchange nothing but Hello messages, so both stores stay as they are.
  Refuse,
};

PeerVerdict judge_peer(const PeerFacts& peer, const OwnFacts& own) noexcept;
/// Whether this node has evidence of its own that the peer's store has a different history. The
/// node then reports that to the peer.
bool has_evidence(const PeerFacts& peer, const OwnFacts& own) noexcept;
/// Whether the peer reports a member list or failover that an operator has forced, possibly on a
/// clone of the peer's store instead of in the real ring. An operator may have run such a clone
/// alone, for example to rehearse disaster recovery.
bool is_unproven_force(const PeerFacts& peer) noexcept;
/// Whether some peer has a member list or failover that an operator has forced, that this node
/// lacks, and that no other member independently confirms.
bool has_lone_force(std::span<const PeerFacts> peers) noexcept;

/// The result of checking whether this node's own store is a restored snapshot, or has diverged
/// from a majority. If neither field is set, the node goes on as a member.
struct OwnVerdict {
  /// Whether the store was restored to an earlier state. The node then treats its data as lost, and
  /// recovers from the other replicas.
  bool must_recover = false;
  /// Whether this node's store has diverged from the stores of a majority, which goes on without
  /// this node. Unless `must_recover` is set, the node keeps its data, and serves no client until
  /// an operator chooses with `kvferry ring force` which side's data to keep.
  bool is_outvoted = false;

  friend bool operator==(const OwnVerdict&, const OwnVerdict&) = default;
};

OwnVerdict judge_own_store(std::span<const PeerFacts> peers, const OwnFacts& own) noexcept;
/// Whether this one peer's Hello proves that this node's store was restored from a snapshot, so
/// that the node must recover.
bool proves_rollback(const PeerFacts& peer, const OwnFacts& own) noexcept;

/// The facts from which this node judges whether to adopt a peer's decision: a member list, a
/// FLUSHALL or FLUSHDB, or a forced failover that the peer has and this node lacks.
struct DecisionFacts {
  /// Whether only one process has ever used the peer's store, which therefore is no copy that has
  /// run elsewhere.
  bool is_original = false;
  bool has_own_vote = false;  // Whether this node has voted for the peer's member list.
  /// Whether the peer's store has the last mark (saved timestamp) that this node has seen of it.
  bool has_shown_mark = false;
  /// Whether a third member has the same member list, last flush and last datacenter failover as
  /// the peer, and has not merely copied them from the peer.
  bool has_witness = false;
  /// The number of other members that have data, and lack the peer's newer member list, flush or
  /// failover.
  std::size_t objectors = 0;
  bool has_own_data = true;
  /// Whether some member has not answered this node's handshake yet, and the time that a starting
  /// node waits for such answers has not run out.
  bool awaits_answers = false;
};

enum class DecisionVerdict : std::uint8_t {
  Follow,
  /// This node takes nothing from the peer until a second member reports the peer's newer member
  /// list, flush or failover too. No operator is needed, because the other members may only be slow
  /// to answer.
  AwaitWitness,
  /// Other members lack the peer's newer member list, flush or failover. This node takes nothing
  /// from the peer, and `kvferry ring status` reports the conflict.
  Contradicted,
};

DecisionVerdict judge_decision(const DecisionFacts& facts, const OwnFacts& own) noexcept;

}  // namespace kvferry::convergence::members
