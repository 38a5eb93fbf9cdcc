// The messages of one range's log. Each message is one-way, and may be lost, delayed or reordered.
// It must never arrive twice, so a transport must not resend a message after it has reconnected.
//
// Threads: The types are plain values and the functions are pure, so any thread may use them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <variant>
#include <vector>

#include "ring/log/entry.h"
#include "ring/log/group.h"

namespace kvferry::convergence::log {

/// Numbers a leader's rounds of leadership checks, as in Raft's ReadIndex. A follower echoes the
/// round to confirm that the leader's term is still the latest, so that the leader may answer
/// reads.
enum class Round : std::uint64_t {};

constexpr Round round_after(Round round) noexcept {
  return Round{static_cast<std::uint64_t>(round) + 1};
}

/// The leader sends this message to each follower at regular intervals. It describes the leader's
/// log.
struct Heartbeat {
  Term term = 0;
  Round round{};
  Lineage lineage{};
  Sequence oldest = 0;  // The leader can still send every entry after this sequence number.
  /// If this is not 0, the leader sent the entries up to this sequence number ahead of this
  /// heartbeat. A follower that lacks one of those entries therefore knows that the entry was lost.
  Sequence sent = 0;
  Position last{};         // The position of the last entry in the leader's store.
  std::uint64_t time = 0;  // An upper bound on Entry::time of all entries up to `last`.
  Sequence stable = 0;     // Every member has stored the entries up to this sequence number.
  /// The leader's term history and commit position, if it guards its commits.
  std::optional<Provenance> provenance{};
  /// The FLUSHALL or FLUSHDB that is in the log up to `last` but has not been carried out, if any.
  PendingFlush flush{};
  /// Counts how often the leader has started or restarted sending entries to this follower. A
  /// follower that reports lost entries echoes the count, so that repeated reports of one loss
  /// cause only one retransmission. The field is set only together with `sent`.
  std::uint32_t stream = 0;

  static auto fields(auto& self) {
    return std::tuple_cat(std::tuple(WithExtra{self.term.value, self.flush}),
                          std::tie(self.round, self.lineage, self.oldest),
                          std::tuple(WithExtra{self.sent.value, self.stream}),
                          std::tie(self.last, self.time, self.stable, self.provenance));
  }
};

/// The leader sends this message to replicate consecutive entries. An Append without entries only
/// announces a new `round` or a new value of `synced`.
struct Append {
  Term term = 0;
  Round round{};
  Sequence stable = 0;
  std::vector<Entry> entries{};
  /// The last entry that the leader has on its own disk. A follower takes an absent field to mean
  /// that the leader has stored all of `entries`, so code that forwards or re-encodes the message
  /// must keep the field.
  std::optional<Sequence> synced{};

  static auto fields(auto& self) {
    return std::tie(self.term, self.round, self.stable, self.entries, self.synced);
  }
};

/// A follower's report to the leader, like Raft's AppendEntries response. A replica that has a
/// later term than the leader fills in only `term`, which makes the leader step down.
struct Progress {
  Term term = 0;
  Round round{};
  Sequence received = 0;
  Sequence stored = 0;
  /// The follower has not applied the entries up to this sequence number. Instead, it is still
  /// copying the keys that they changed from the leader's store. It is 0 if no such copy is
  /// running.
  Sequence skipped = 0;
  bool wants_entries = false;  // The follower is ready for the entries after `received`.
  bool has_gap = false;        // Some entries that the leader has sent have not arrived.
  bool confirms = false;       // The leader may count `round` and `stored` toward a majority.
  bool may_lead = false;
  /// The last entry that this follower may have left unapplied for some key, because the key
  /// already had a newer version from a write that bypassed the log. For the entries up to this one
  /// whose clients still wait, the leader answers that the write's outcome is unknown.
  Sequence discarded = 0;
  /// With `has_gap`, echoes the retransmission counter (Heartbeat::stream) of the heartbeat that
  /// revealed the lost entries, so that the leader can ignore outdated reports. Otherwise it is 0.
  std::uint32_t gap_stream = 0;

  static auto fields(auto& self) {
    return std::tuple_cat(std::tie(self.term, self.round),
                          std::tuple(WithExtra{self.received.value, self.gap_stream}),
                          std::tie(self.stored, self.skipped, self.wants_entries, self.has_gap,
                                   self.confirms, self.may_lead, self.discarded));
  }
};

/// The leader sends this message to transfer its leadership, like Raft's TimeoutNow. The receiver
/// should start an election without waiting for its timeout.
struct LeaderTransfer {
  Term term = 0;

  static auto fields(auto& self) { return std::tie(self.term); }
};

/// A follower that has finished resynchronizing its keys from the leader sends this request to
/// learn where the leader's log ends. The keys were copied at different times, so the follower's
/// data is consistent only once it has applied the entries up to that end.
struct PositionRequest {
  Term term = 0;
  std::uint64_t id = 0;
  static auto fields(auto& self) { return std::tie(self.term, self.id); }
};

struct PositionReply {
  Term term = 0;
  std::uint64_t id = 0;
  /// The last entry that the leader has passed to its store. No key that the follower has copied
  /// from the leader reflects a later entry.
  Sequence assigned = 0;

  static auto fields(auto& self) { return std::tie(self.term, self.id, self.assigned); }
};

struct VoteRequest {
  Term term = 0;
  /// A pre-vote only asks how the receiver would vote, and changes no term and no vote.
  bool is_pre_vote = false;
  Position position{};
  Incarnations incarnations{};
  /// The candidate's term history and commit position, if it guards its commits.
  std::optional<Provenance> provenance{};

  static auto fields(auto& self) {
    return std::tie(self.term, self.is_pre_vote, self.position, self.incarnations, self.provenance);
  }
};

struct Vote {
  /// The term of the VoteRequest, or the voter's own term if the request's term was too low.
  Term term = 0;
  bool is_pre_vote = false;
  bool is_granted = false;
  /// The voter's store has lost none of the entries that the voter has ever acknowledged. A granted
  /// vote therefore proves that the candidate's log is at least as up to date as those entries.
  bool is_witness = false;
  Incarnations incarnations{};

  static auto fields(auto& self) {
    return std::tie(self.term, self.is_pre_vote, self.is_granted, self.is_witness,
                    self.incarnations);
  }
};

/// A replica whose store has lost data sends this request to the voters, to learn the current term.
/// The request announces its new incarnation, a number that grows with each loss of data.
struct TermRequest {
  Incarnations incarnations{};

  static auto fields(auto& self) { return std::tie(self.incarnations); }
};

struct TermReply {
  Term term = 0;
  Incarnations incarnations{};

  static auto fields(auto& self) { return std::tie(self.term, self.incarnations); }
};

/// A batch of client requests, which the node that received them (the coordinator) sends to the
/// range's leader.
struct Submission {
  SubmissionId id{};
  Term term = 0;  // Only the leader of this term accepts the submission.
  /// The coordinator may send a batch several times. If an earlier attempt has run, its log entry
  /// comes after this position. To detect such a duplicate, the leader must still have all entries
  /// after this position.
  Position after{};
  /// The datacenters in each of which a majority of the replicas must store the batch's log entry
  /// before the leader answers. That is in addition to the majority of the voters that commits it.
  Datacenters datacenters = 0;
  bool is_read = false;
  /// The leader may briefly delay sending the batch's log entry to those followers whose
  /// acknowledgement the client's reply does not need, so that several entries share a message.
  bool is_bulk = false;
  /// The node that submits the batch is itself a voter, and follows the leader of `term`. The
  /// submission therefore counts as that node's vote in the majority that must confirm the
  /// leadership before a read is answered (Raft's ReadIndex).
  bool confirms_term = false;
  /// The replica nearest to the client, which serves the client's reads at DC_ONE. The reply to a
  /// write waits briefly for this replica, so that the client can read its own write.
  NodeId home = 0;
  /// The keys and versions of earlier writes that bypassed the log, and that `requests` must see.
  /// Before it executes `requests`, the leader's node fetches those keys from other replicas.
  std::vector<Record> needs{};
  /// The wall-clock time at which the submitting node stops waiting for the leader, and sends the
  /// requests directly to the replicas instead, or 0 for never. The leader's node refuses the batch
  /// after that time, because a late execution would undo newer writes.
  std::int64_t deadline_unix_ms = 0;
  std::string requests{};
  bool is_compound = false;
  /// The batch has a transaction with WATCH. The leader runs several batches in one store
  /// operation, and checks the watched keys before that operation begins. No earlier batch in the
  /// same operation may therefore write those keys.
  bool has_watched_keys = false;
  /// The submission is a FLUSHALL or a FLUSHDB. Its only reply is the encoded timestamp of the
  /// flush. After a FLUSHALL, that timestamp identifies the ring's new generation of data (its
  /// epoch).
  ///
  /// The leader accepts a flush only if its log ends exactly at `after`, so that a delayed flush
  /// cannot erase later writes. Otherwise it replies with the timestamp 0, and the sender must at
  /// once submit the flush again with the log's new end.
  bool is_flush = false;
  FlushScope flush_scope = kAllDatabases;

  /// Whether this submission is a retry, and an earlier attempt went to the leader of an earlier
  /// term. That leader may have begun to run the requests without answering.
  bool has_outlasted_leader() const noexcept { return after.term < term; }

  static auto fields(auto& self) {
    return std::tuple_cat(
        std::tie(self.id), std::tuple(WithExtra{self.term.value, self.flush_scope}),
        std::tie(self.after, self.datacenters, self.is_read, self.is_bulk, self.confirms_term,
                 self.home, self.needs, self.deadline_unix_ms, self.requests, self.is_compound),
        std::tuple(FlagPair{self.has_watched_keys, self.is_flush}));
  }
};

struct LeaderRequest {
  static auto fields(auto& /*self*/) { return std::tie(); }
};

/// A replica's view of who leads its log.
struct LeaderStatus {
  NodeId leader = 0;  // The leader's node, or 0 if the replica knows of no leader.
  /// The replica's term, with a sequence number that the log of that term's leader is known to have
  /// reached. The sequence number is 0 if the replica knows none.
  Position position{};

  static auto fields(auto& self) { return std::tie(self.leader, self.position); }
};

struct Answer {
  enum class Kind : std::uint8_t {
    Done,
    /// This attempt to submit the batch has had no effect, because the receiver does not lead
    /// Submission::term, is overloaded, is closing its log, or is already handling an earlier
    /// attempt.
    Refused,
    /// This attempt has had no effect. The leader has dropped entries that follow
    /// Submission::after, so it cannot tell whether an earlier attempt has run.
    TooOld,
    /// The batch's log entry is committed, but the write may not have taken effect everywhere. Some
    /// voter may have left a key unchanged, because the key had a newer version from a write that
    /// bypassed the log.
    Unknown,
    /// A replica lost the connection to its store while the store ran the batch or applied its log
    /// entry, and `replies` holds the error. The batch may still take effect.
    StoreLost,
    /// The replies are valid, but the write changed nothing and got no log entry, like a pop from
    /// an empty list. Without an entry, the leader would not recognize a resent copy of the batch,
    /// and would run it again. The submitting node therefore uses the replies only if it has no
    /// other copy in flight.
    Unlogged,
  };

  std::uint64_t number = 0;  // The SubmissionId::number of the batch that is answered.
  Kind kind = Kind::Done;
  LeaderStatus leader_status{};
  std::string replies{};

  static auto fields(auto& self) {
    return std::tie(self.number, self.kind, self.leader_status, self.replies);
  }
};

/// The leader's node sends this message when a blocked command, such as BLPOP, may now succeed. The
/// receiver should retry the command that `ticket` identifies.
struct Turn {
  std::uint64_t ticket = 0;

  static auto fields(auto& self) { return std::tie(self.ticket); }
};

/// A coordinator sends this message to the leader's node when the blocked command that `ticket`
/// identifies, such as a BLPOP, has stopped waiting.
struct Withdrawal {
  std::uint64_t ticket = 0;

  static auto fields(auto& self) { return std::tie(self.ticket); }
};

/// Announces that the sender is busy with large or slow work, and may be silent for `pause_ms`, so
/// that its peers extend their timeouts (see Timeouts). The message belongs to no particular log,
/// and goes to all members.
struct Busy {
  std::uint32_t pause_ms = 0;

  static auto fields(auto& self) { return std::tie(self.pause_ms); }
};

/// A byte range of an entry's effects that also occurs in the requests that caused the entry, such
/// as the value of a large SET. The leader need not send those bytes back to the coordinator.
struct Excerpt {
  std::uint64_t entry = 0;  // An index into Append::entries.
  std::uint64_t effects_at = 0;
  std::uint64_t requests_at = 0;
  std::uint64_t bytes = 0;

  static auto fields(auto& self) {
    return std::tie(self.entry, self.effects_at, self.requests_at, self.bytes);
  }
};

/// An Append for the follower that submitted the entries' requests, without the large values that
/// occur in those requests. The follower's node still has the requests, and puts the values back
/// before its replica sees the message.
struct ShortAppend {
  Append append{};
  /// The byte ranges that were cut, in the order in which they occur in the effects.
  std::vector<Excerpt> excerpts{};

  /// Lists the fields in wire order. `append.synced` follows `excerpts`, because the encoding
  /// allows an optional field only at the end.
  static auto fields(auto& self) {
    return std::tie(self.append.term, self.append.round, self.append.stable, self.append.entries,
                    self.excerpts, self.append.synced);
  }
};

/// Lets a node outside the voters' datacenter acknowledge a write that it has submitted, without
/// waiting for the leader's Answer. A receipt from a replica in that node's datacenter says that
/// the replica has stored the write's log entry. A receipt from the leader says that the entry is
/// committed, and that the write now only has to be stored by a majority in that node's datacenter.
struct Receipt {
  std::uint64_t number = 0;  // The SubmissionId::number of the batch.
  NodeId member = 0;
  /// The replies to the batch. A receipt from the leader leaves them empty.
  std::string replies{};

  static auto fields(auto& self) { return std::tie(self.number, self.member, self.replies); }
};

/// Any message of a log. The first byte of an encoded message is the index of its alternative, so
/// the order of the alternatives is part of the wire format.
using Message =
    std::variant<Heartbeat, Append, Progress, LeaderTransfer, PositionRequest, PositionReply,
                 VoteRequest, Vote, TermRequest, TermReply, Submission, LeaderRequest, LeaderStatus,
                 Answer, Turn, Withdrawal, Busy, ShortAppend, Receipt>;

void append_message(std::string& out, const Message& message);
/// Decodes a message, and returns nothing if it is malformed. The requests, replies and effects
/// inside the message are not validated.
std::optional<Message> parse_message(std::string_view bytes);

}  // namespace kvferry::convergence::log
