// The messages that nodes with `convergence: on` send to each other. A payload is an Envelope
// followed by one message, in the encoding of codec.h. An empty reply is a refusal: the peer has
// not executed the request.
//
// A Stamp is a logical timestamp. A ballot is a Stamp that serves as a Paxos proposal number. An
// epoch is the Stamp of the last flush of all databases. A node takes a new incarnation, also a
// Stamp, whenever its store may have lost data. Tombstones older than the Stamp called the horizon
// may have been purged.
//
// Threads: These are plain values without shared state, so any thread may use them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "ring/model/environment.h"
#include "ring/model/node_state.h"
#include "ring/model/outcome.h"
#include "ring/model/report.h"
#include "ring/model/store.h"
#include "ring/model/version.h"
#include "ring/topology/consistency.h"

namespace kvferry::convergence {

inline constexpr std::uint32_t kProtocolVersion = 1;

/// Each node of the hash tree that anti-entropy compares has 2^kFanOutBits children.
inline constexpr unsigned kFanOutBits = 4;
inline constexpr std::size_t kFanOut = std::size_t{1} << kFanOutBits;
/// The most keys, segments (groups of keys by hash) or hash tree nodes that one repair message may
/// name.
inline constexpr std::size_t kRepairBatchMax = 4096;

struct Envelope {
  NodeId sender = 0;
  /// The time of the last flush of all databases that the sender has applied. If the receiver's
  /// epoch differs, the receiver refuses every request except Hello, Status and Flush.
  Stamp epoch{};

  static auto fields(auto& self) { return std::tie(self.sender, self.epoch); }
};

struct Incarnation {
  NodeId node = 0;
  Stamp stamp{};
  /// The node keeps its keys' versions only in its memory, and loses them when its process ends
  /// (StoreOpening::is_volatile).
  bool is_volatile = false;

  static auto fields(auto& self) { return std::tie(self.node, self.stamp, self.is_volatile); }
};

/// The part of a Status with which the replicas of one range detect and resolve a fork, in which
/// two replicas have committed different entries.
struct RangeHistory {
  std::uint64_t shape = 0;
  /// The terms of the sender's log for this range, as an encoded log::History. It may be empty.
  std::string history{};
  /// A node whose replica of the range has diverged from the sender's committed entries, or 0.
  NodeId rival = 0;
  /// The voter that should create a new log for the range from the sender's data. It is set if the
  /// range's replicas have committed different entries, an operator has chosen to keep the sender's
  /// data, and the sender is no voter and so cannot create the log itself. The named voter acts
  /// only while the highest ballot that it has promised for the range equals `founders_promise`.
  /// Creating a log raises that ballot, so the voter acts only once.
  NodeId founder = 0;
  Stamp founders_promise{};

  static auto fields(auto& self) {
    return std::tie(self.shape, self.history, self.rival, self.founder, self.founders_promise);
  }
};

/// The part of a Status that says how far the sender's store can be trusted, and which tombstones
/// may be purged.
struct IntegrityStatus {
  /// Tombstones are about to fill the sender's store, so all members should hurry to purge them.
  bool needs_purge = false;
  /// The time up to which the sender has compared its keys with all other replicas through
  /// anti-entropy. This is the value of NodeState::synced that its store has already saved, which
  /// may be older than the value in memory.
  Stamp saved_synced{};
  /// The timestamp of the latest NodeState that the sender's process has successfully saved in its
  /// store. Peers remember it. If the store later lacks that save, they know that the store was
  /// restored from a snapshot.
  Mark mark{};
  std::vector<RangeHistory> ranges{};
  Doubt doubt{};
  /// The members that the sender has seen running without `convergence: on`. A member that finds
  /// itself listed distrusts its own store, which may have taken unversioned writes.
  std::vector<NodeId> bypassers{};
  /// Since the sender's process started, some peer has listed the sender in `bypassers`, which says
  /// that the sender's store may have taken unversioned writes. The sender has seen that warning,
  /// so its peers can stop listing it.
  bool knows_of_bypass = false;
  /// The ring positions that the sender does not own any more, but for which it still stores every
  /// key that existed when it stopped owning them (LocalState::intact_outgoing()).
  PlaceSet intact_outgoing{};

  static auto fields(auto& self) {
    return std::tie(self.needs_purge, self.saved_synced, self.mark, self.ranges, self.doubt,
                    self.bypassers, self.knows_of_bypass, self.intact_outgoing);
  }
};

/// The free space (PlacementStatus::room_bytes) that a node reports if its store has no size limit,
/// or evicts keys to make room.
inline constexpr std::uint64_t kAmpleRoom = ~std::uint64_t{0};

/// How far another datacenter is behind the leader: the age of the oldest committed entry that no
/// majority of that datacenter has acknowledged. A node reports the highest such age among the
/// ranges that it leads.
struct SiteLag {
  std::string datacenter{};
  std::uint64_t lag_ms = 0;

  static auto fields(auto& self) { return std::tie(self.datacenter, self.lag_ms); }
};

/// The part of a Status that concerns where keys are placed. The first six fields coordinate a
/// node's planned departure, before which the remaining members copy that node's keys. The other
/// fields matter only in a ring of several datacenters.
struct PlacementStatus {
  /// Identifies the sender's plan to leave the ring. It is 0 if the sender has no such plan.
  std::uint64_t departure = 0;
  /// If the sender is copying the keys of a member that plans to leave, this is the id of that plan
  /// (that member's `departure`).
  std::uint64_t copies_for = 0;
  EarlyCopyStage stage = EarlyCopyStage::Done;
  std::uint64_t copied_segments = 0;
  std::uint64_t store_bytes = 0;
  std::uint64_t room_bytes = kAmpleRoom;
  /// The sender's data may be old, but never includes uncommitted writes, even while the sender
  /// resynchronizes its keys from the leader. That is true of a sender in another datacenter than
  /// the leaders, because leaders send only committed entries to other datacenters.
  bool is_only_behind = false;
  std::vector<SiteLag> site_lags{};
  /// The value of `order_remote_writes` in the sender's configuration file.
  bool orders_remote_writes = false;

  static auto fields(auto& self) {
    return std::tie(self.departure, self.copies_for, self.stage, self.copied_segments,
                    self.store_bytes, self.room_bytes, self.is_only_behind, self.site_lags,
                    self.orders_remote_writes);
  }
};

/// The part of a Status that lists the large values that the sender is copying from other replicas.
struct TransferStatus {
  std::vector<TransferReport> transfers{};
  /// Why the sender cannot copy some key, as a text for operators. It is empty if there is no such
  /// problem.
  std::string obstacle{};

  static auto fields(auto& self) { return std::tie(self.transfers, self.obstacle); }
};

/// The part of a Status that says how busy and how full the sender is. While an operator watches
/// the ring through some node, that node sends this part with `is_asking` set, and its peers then
/// report their own load. At other times no Status has this part, so that an idle ring's traffic
/// stays low.
struct LoadStatus {
  bool is_asking = false;
  NodeLoad load{};

  static auto fields(auto& self) { return std::tie(self.is_asking, self.load); }
};

/// A node's report about itself. The receiver replies with its own Status. Nodes that share keys
/// exchange statuses once a second, and a node whose status has changed sends it to all members.
struct Status {
  using Reply = Status;
  static constexpr MessageType kType = MessageType::Status;

  /// A reading of the sender's hybrid logical clock. It also shows which of two statuses from the
  /// same process is newer.
  Stamp clock{};
  /// The sender's wall clock, without the correction that aligns it with the other members.
  std::int64_t unix_ms = 0;
  std::uint64_t rules_hash = 0;  // A hash of the settings that must be equal on all nodes.
  std::uint64_t roster_hash = 0;
  std::uint64_t ring_hash = 0;
  Condition condition = Condition::Starting;
  bool is_store_ready = false;
  bool is_stopping = false;
  bool is_full = false;  // The sender's store refuses writes, because it is full or read-only.
  std::uint64_t records = 0;
  /// The state that the sender keeps about itself in its store. `state.roster`, the table of
  /// members, is left empty if the receiver's last status had the same `roster_hash`.
  /// `state.ceiling` is an upper bound on the Paxos ballots that the sender has promised for any
  /// key.
  NodeState state{};
  std::vector<Incarnation> incarnations{};
  // NodeStatus says when the remaining parts are sent.
  std::optional<LogStatus> log{};
  std::optional<IntegrityStatus> integrity{};
  std::optional<PlacementStatus> placement{};
  std::optional<TransferStatus> transfer_status{};
  std::optional<LoadStatus> load{};
  static auto fields(auto& self) {
    return std::tie(self.clock, self.unix_ms, self.rules_hash, self.roster_hash, self.ring_hash,
                    self.condition, self.is_store_ready, self.is_stopping, self.is_full,
                    self.records, self.state, self.incarnations, self.log, self.integrity,
                    self.placement, self.transfer_status, self.load);
  }
};

/// A hash of the ids of a key's replicas in one datacenter, and of their incarnations (values that
/// change whenever a store may have lost data). The lowest byte is the number of replicas. Each
/// replica puts the View that it knows into its reply to a quorum read or write, and only replies
/// with equal Views form a quorum. A reply from before a loss of data therefore cannot combine with
/// replies from after it.
using View = std::uint64_t;

struct Vote {
  enum class Kind : std::uint8_t {
    /// The replica cannot vote, because it is recovering, does not own the key, or its store has
    /// failed.
    Abstains,
    /// The replica has already seen the timestamp `bound`, and the request's timestamp or ballot is
    /// too low to supersede it.
    Refuses,
    Grants,
  };

  Kind kind = Kind::Abstains;
  View view = 0;
  Stamp bound{};

  bool is_granted() const noexcept { return kind == Kind::Grants; }
  static auto fields(auto& self) { return std::tie(self.kind, self.view, self.bound); }
};

struct PutReply {
  Vote vote{};
  /// After the Put, the replica has the written version of the key, or a higher version.
  bool is_stored = false;
  Version previous{};
  /// The store's reply to the command. It is empty unless the store ran the command or rejected it.
  std::string reply{};

  static auto fields(auto& self) {
    return std::tie(self.vote, self.is_stored, self.previous, self.reply);
  }
};

struct Put {
  using Reply = PutReply;
  static constexpr MessageType kType = MessageType::Put;

  Stamp stamp{};
  std::string key{};
  std::string command{};

  static auto fields(auto& self) { return std::tie(self.stamp, self.key, self.command); }
};

struct ReadReply {
  /// Whether this reply counts toward the read's quorum. In a ReadReply, `vote.bound` is the time
  /// up to which the replica may have purged tombstones.
  Vote vote{};
  /// The version and presence of each key. It is empty if the store did not run the command.
  std::vector<KeyState> keys{};
  std::string reply{};
  /// If true, the replica suspects that its stored values are wrong. The keys' versions in this
  /// reply still count toward the read's quorum, but the result for the client must come from
  /// another replica.
  std::optional<bool> defers{};

  static auto fields(auto& self) { return std::tie(self.vote, self.keys, self.reply, self.defers); }
};

struct Read {
  using Reply = ReadReply;
  static constexpr MessageType kType = MessageType::Read;

  std::vector<std::string> keys{};
  /// The read-only command to run. It may be empty, which asks only for the keys' versions.
  std::string command{};
  /// Either empty, or one version for each key. Before the replica reads, it fetches from its peers
  /// each key for which it has a lower version.
  std::vector<Version> at_least{};

  static auto fields(auto& self) { return std::tie(self.keys, self.command, self.at_least); }
};

struct SubmitReply {
  Outcome outcome = Outcome::NotExecuted;
  std::vector<std::string> replies{};

  static auto fields(auto& self) { return std::tie(self.outcome, self.replies); }
};

struct Submit {
  using Reply = SubmitReply;
  static constexpr MessageType kType = MessageType::Submit;

  std::vector<std::string> keys{};
  /// The commands that the receiver, as the keys' leader, should order with Paxos. If there are
  /// none, the receiver instead repairs the keys: it gives all replicas the same value under a new
  /// version.
  std::vector<std::string> commands{};
  /// All commands are writes that do not depend on the old value, such as SET or DEL.
  bool is_overwrite = false;
  /// The leader must not combine this request with other requests in one batch.
  bool runs_alone = false;
  ring::Consistency level = ring::Consistency::DcOne;
  NodeId home = 0;  // The replica of the key that is nearest to the client.
  /// Before it turned to the leader, the sender may have sent these commands directly to the
  /// replicas as Put messages, and failed to reach a quorum. This field is the highest timestamp of
  /// those Puts, or zero. The leader must order the commands with a higher Paxos ballot.
  Stamp abandoned{};

  static auto fields(auto& self) {
    return std::tie(self.keys, self.commands, self.is_overwrite, self.runs_alone, self.level,
                    self.home, self.abandoned);
  }
};

/// The KeyState::metadata of the key at `index` in a reply.
struct IndexedMetadata {
  std::uint32_t index = 0;
  KeyMetadata metadata{};

  static auto fields(auto& self) { return std::tie(self.index, self.metadata); }
};
/// Lists the keys of a reply that have metadata. It is sent only if the request has asked for it.
using MetadataList = std::optional<std::vector<IndexedMetadata>>;

struct PrepareReply {
  Vote vote{};
  /// The state of each key. KeyState::digest is filled in for keys without a version, and for all
  /// keys with Prepare::wants_digests.
  std::vector<KeyState> keys{};
  MetadataList metadata{};

  static auto fields(auto& self) { return std::tie(self.vote, self.keys, self.metadata); }
};

struct Prepare {
  using Reply = PrepareReply;
  static constexpr MessageType kType = MessageType::Prepare;

  Stamp ballot{};
  std::vector<std::string> keys{};
  bool wants_digests = false;
  /// Asks for PrepareReply::metadata. It needs `wants_digests` and peer protocol 8.
  bool wants_metadata = false;

  static auto fields(auto& self) {
    return std::tuple_cat(std::tie(self.ballot, self.keys),
                          std::tuple(FlagPair{self.wants_digests, self.wants_metadata}));
  }
};

struct AcceptReply {
  Vote vote{};
  bool is_stored = false;

  static auto fields(auto& self) { return std::tie(self.vote, self.is_stored); }
};

struct Accept {
  using Reply = AcceptReply;
  static constexpr MessageType kType = MessageType::Accept;

  Version version{};
  std::vector<std::string> keys{};
  /// The state of each key on the leader before the commands ran. A follower runs the commands only
  /// if its keys have the same versions, and the same digests where the leader's digest is not 0.
  std::vector<KeyState> before{};
  std::vector<Expiry> expiry{};  // The expiry time of each key after the commands.
  std::vector<std::string> commands{};
  /// A hash of the leader's reply to each command, which the follower compares with its own reply.
  /// A hash of 0 is not compared.
  std::vector<std::uint64_t> reply_hashes{};
  /// There is one command, and its result does not depend on the old value, so the follower ignores
  /// `before`.
  bool is_overwrite = false;

  static auto fields(auto& self) {
    return std::tie(self.version, self.keys, self.before, self.expiry, self.commands,
                    self.reply_hashes, self.is_overwrite);
  }
};

struct Fetched {
  enum class Outcome : std::uint8_t {
    Unavailable,
    /// The reply had no room left for this key, so the requester should ask for it again.
    Deferred,
    TooLarge,  // The value is too large to send, or cannot be read. Only `item.version` is set.
    /// The replying replica has the key only at a lower version than Fetch::wanted asks for. Only
    /// `item.version` and `item.expiry` are set.
    Older,
    Found,
  };

  Outcome outcome = Outcome::Unavailable;
  /// The replica that sends this item has all the data of the key's range, so its answer for this
  /// key counts toward a quorum.
  bool is_complete = false;
  Item item{};

  static auto fields(auto& self) { return std::tie(self.outcome, self.is_complete, self.item); }
};

/// The part of a FetchReply that describes large values that are sent in pieces. The source adds it
/// only if the requester has asked for it, and the reply has such a value.
struct TransferOptions {
  /// The requester is a follower whose acknowledgement the leader may need in order to commit
  /// further entries, and it cannot continue without the fetched keys. It must therefore not refuse
  /// a value for lack of memory.
  bool is_urgent = false;
  /// One element for each item of the reply. An item whose element has a `refusal` has the outcome
  /// Unavailable.
  std::vector<PieceFacts> facts{};

  static auto fields(auto& self) { return std::tie(self.is_urgent, self.facts); }
};

struct FetchReply {
  Stamp incarnation{};
  Stamp horizon{};
  Stamp synced{};
  std::vector<Fetched> items{};
  /// Set only if the request has a cursor. For each item, it holds the cursor with which to request
  /// the value's next piece, or an empty string if the value is complete (see Loaded::cursor).
  std::optional<std::vector<std::string>> cursors{};
  /// This part is sent only together with `cursors`.
  std::optional<TransferOptions> transfer_options{};

  static auto fields(auto& self) {
    return std::tie(self.incarnation, self.horizon, self.synced, self.items, self.cursors,
                    self.transfer_options);
  }
};

struct LeaderTerm {
  Stamp ballot{};  // Identifies the replicated log, by its LogConfig::ballot.
  std::uint32_t term = 0;

  static auto fields(auto& self) { return std::tie(self.ballot, self.term); }
};

/// A node that sends a large value in pieces may keep a private copy (a snapshot) of the value for
/// the requester. A Fetch with this cursor makes that node free those copies of the named key.
inline constexpr std::string_view kReleaseCursor = "release";

struct Fetch {
  using Reply = FetchReply;
  static constexpr MessageType kType = MessageType::Fetch;

  /// The serialization format of the requester's store (StoreOpening::format).
  std::string format{};
  /// Each key to fetch, with the lowest version that is of use to the requester.
  std::vector<Record> wanted{};

  /// Set if the keys are fetched for a replicated log. The receiver then answers only while it
  /// leads the log and the term that this field names. Term 0 is a special case, in which the
  /// requester is creating a new log with the ballot `leader.ballot`. The receiver then answers
  /// only if it still holds the promise that it gave the requester, to join no log with a lower
  /// ballot.
  std::optional<LeaderTerm> leader{};
  /// If set, the receiver may send a large value in pieces, and the cursor selects the piece (see
  /// LoadOptions::cursor). The field can be encoded only after `leader`, so a fetch that belongs to
  /// no log sets `leader` with a zero ballot. If the cursor is not empty, `wanted` has one key, or
  /// up to kBlindLoadsMax keys with kSnapshotCursor.
  std::optional<std::string> cursor{};
  /// Asks the source to add FetchReply::transfer_options, which give the size and the progress of a
  /// large value.
  std::optional<bool> takes_transfer_options{};
  /// Whether the requester's store can build a Redis stream from its entries and groups
  /// (StoreOpening::takes_streams). It is sent only together with `takes_transfer_options`.
  std::optional<bool> takes_streams{};

  static auto fields(auto& self) {
    return std::tuple_cat(std::tie(self.format, self.wanted, self.leader, self.cursor),
                          std::tuple(FlagPair{self.takes_transfer_options, self.takes_streams}));
  }
};

struct HintReply {
  /// The receiver of the Hint has each hinted key at the hinted version or a higher version.
  bool has_all = false;

  static auto fields(auto& self) { return std::tie(self.has_all); }
};

struct Hint {
  using Reply = HintReply;
  static constexpr MessageType kType = MessageType::Hint;

  RepairCause cause = RepairCause::Hint;
  std::vector<Record> records{};

  static auto fields(auto& self) { return std::tie(self.cause, self.records); }
};

struct PurgeReply {
  enum class Answer : std::uint8_t { Declines, HasData, Confirms };

  std::vector<Answer> answers{};

  static auto fields(auto& self) { return std::tie(self.answers); }
};

struct Purge {
  using Reply = PurgeReply;
  static constexpr MessageType kType = MessageType::Purge;

  /// False when the sender proposes to purge the tombstones. True when the receiver should remove
  /// them, because all replicas have agreed and Settings::purge_delay has passed.
  bool is_commit = false;
  std::vector<Record> tombstones{};

  static auto fields(auto& self) { return std::tie(self.is_commit, self.tombstones); }
};

/// Identifies a peer's store, and the assignment of keys to nodes that the peer uses. A node that
/// reads a peer's keys in several messages, as in anti-entropy, may combine the replies only if
/// they all have the same SourceIdentity.
struct SourceIdentity {
  std::uint64_t ring_hash = 0;
  Stamp incarnation{};

  static auto fields(auto& self) { return std::tie(self.ring_hash, self.incarnation); }
  friend bool operator==(const SourceIdentity&, const SourceIdentity&) = default;
};

struct DigestsReply {
  SourceIdentity source{};
  /// For each requested node of the hash tree, the digests of its kFanOut children.
  std::vector<std::uint64_t> children{};

  static auto fields(auto& self) { return std::tie(self.source, self.children); }
};

struct Digests {
  using Reply = DigestsReply;
  static constexpr MessageType kType = MessageType::Digests;

  /// The level of `nodes` in the anti-entropy hash tree. The root has depth 0.
  std::uint8_t depth = 0;
  std::vector<std::uint16_t> nodes{};

  static auto fields(auto& self) { return std::tie(self.depth, self.nodes); }
};

struct ListReply {
  SourceIdentity source{};
  Stamp horizon{};
  /// The keys and versions in the requested segments, limited to the keys that the requester owns.
  std::vector<Record> records{};

  static auto fields(auto& self) { return std::tie(self.source, self.horizon, self.records); }
};

struct List {
  using Reply = ListReply;
  static constexpr MessageType kType = MessageType::List;

  std::vector<std::uint16_t> segments{};
  /// If set, the reply lists the keys at these ring positions instead of the keys that the
  /// requester owns.
  std::optional<PlaceSet> places{};

  static auto fields(auto& self) { return std::tie(self.segments, self.places); }
};

struct InspectReply {
  std::vector<KeyState> keys{};
  MetadataList metadata{};

  static auto fields(auto& self) { return std::tie(self.keys, self.metadata); }
};

/// Asks a replica for the version and a hash of the content of some keys. A scrub uses it to find
/// replicas whose values differ at equal versions.
struct Inspect {
  using Reply = InspectReply;
  static constexpr MessageType kType = MessageType::Inspect;

  std::vector<std::string> keys{};
  std::optional<bool>
      wants_metadata{};  // Asks for InspectReply::metadata. It needs peer protocol 8.

  static auto fields(auto& self) { return std::tie(self.keys, self.wants_metadata); }
};

struct FlushHealth {
  /// Says why the store would refuse a FLUSHALL or FLUSHDB: true if the store accepts no writes at
  /// all, and false if it only forbids that command.
  bool is_failing = false;
  /// The node has loaded the index of its keys' versions, so it can carry out a FLUSHDB at once.
  bool is_indexed = false;

  static auto fields(auto& self) { return std::tie(self.is_failing, self.is_indexed); }
};

struct FlushReply {
  bool is_done = false;
  /// The errors with which the store would refuse FLUSHALL or FLUSHDB. They are sent only in reply
  /// to a Flush with a zero epoch, which erases nothing and only asks whether the store would allow
  /// those commands.
  std::optional<FlushRefusals> refusals{};
  /// The databases other than 0 that a flush would empty (FlushRefusals::databases). They are sent
  /// only together with `refusals`.
  std::optional<std::vector<std::uint32_t>> databases{};
  /// This part is sent only together with `databases`.
  std::optional<FlushHealth> health{};

  static auto fields(auto& self) {
    return std::tie(self.is_done, self.refusals, self.databases, self.health);
  }
};

/// Makes the receiver empty its store, and record `epoch` as the time of its last flush. With a
/// zero `epoch`, the message changes no data, and only asks whether the store would allow a flush.
struct Flush {
  using Reply = FlushReply;
  static constexpr MessageType kType = MessageType::Flush;

  Stamp epoch{};
  /// If true, a FLUSHALL or FLUSHDB is about to begin, so the receiver should let its running
  /// requests finish, and hold new requests back. The field is used in a Flush with a zero `epoch`,
  /// which itself erases nothing.
  std::optional<bool> holds_requests{};
  /// If true, all stores of the ring are caches, and the ring empties them all so that it can serve
  /// again without waiting for an unreachable member's data. A receiver that empties its store for
  /// this message does not then try to copy keys from other replicas, as it would after an ordinary
  /// flush. The field can be encoded only if `holds_requests` is set.
  std::optional<bool> is_cold_start{};

  static auto fields(auto& self) {
    return std::tie(self.epoch, self.holds_requests, self.is_cold_start);
  }
};

/// A frame of the type MessageType::Log begins with this header instead of an Envelope. A
/// log::Message follows the header.
struct LogHeader {
  NodeId sender = 0;
  /// The final destination. Any other node that gets the frame relays it to this node.
  NodeId receiver = 0;
  Stamp ballot{};  // Identifies the replicated log, by its LogConfig::ballot.
  /// The sender suspects that its direct connection to the receiver is broken, so the receiver
  /// should also send its answers through a third node.
  bool suspects_link = false;
  /// Further destinations besides `receiver`. The node that gets this frame sends each of them a
  /// separate frame with the same message.
  std::vector<NodeId> more_receivers{};

  static auto fields(auto& self) {
    return std::tuple_cat(std::tie(self.sender, self.receiver),
                          std::tuple(WithExtra{self.ballot.time, self.more_receivers}),
                          std::tie(self.ballot.origin, self.suspects_link));
  }
};

struct ForwardReply {
  /// One result for each forwarded request, in order. Each result has one reply.
  std::vector<SubmitReply> results{};

  static auto fields(auto& self) { return std::tie(self.results); }
};

/// Asks the receiver to run a batch of client requests on the sender's behalf. A node sends this if
/// it has left the ring, or if the members do not know it yet. No member then has a connection to
/// that node, so a leader could not send it an answer.
struct Forward {
  using Reply = ForwardReply;
  static constexpr MessageType kType = MessageType::Forward;

  ring::Consistency level = ring::Consistency::DcQuorum;
  std::string requests{};  // The encoded LogRequests of batch.h.

  static auto fields(auto& self) { return std::tie(self.level, self.requests); }
};

struct SurveyReply {
  Stamp clock{};
  /// The highest ballot that the sender has promised for any of the ring positions in
  /// Survey::places. The sender gives such a promise to a node that is creating a new log, and then
  /// joins no log with a lower ballot.
  Stamp promise{};
  bool is_complete = false;
  bool is_leader = false;
  /// The sender asks that its present log not be replaced yet. Either it assigns keys to nodes
  /// differently than the requester, or it leads that log and has requests or entries in flight. If
  /// it left the log at once, some clients could not learn whether their requests took effect.
  bool is_busy = false;
  std::vector<StoredReplica> replicas{};
  /// The sender's store was empty when it opened, and has since received keys only by copying them
  /// from other replicas.
  std::optional<bool> is_refilled{};
  /// The sender's log positions are right, but its stored values may be wrong or unreadable, so
  /// other replicas should avoid copying keys from it.
  std::optional<bool> is_unfit_source{};
  /// The sender cannot have forgotten a Raft vote in any log for the ring positions in
  /// Survey::places. It became their replica only recently, by joining the ring or by taking them
  /// over from a member that has left, and its store has lost nothing since.
  std::optional<bool> is_newcomer{};

  static auto fields(auto& self) {
    return std::tie(self.clock, self.promise, self.is_complete, self.is_leader, self.is_busy,
                    self.replicas, self.is_refilled, self.is_unfit_source, self.is_newcomer);
  }
};

/// A node that is creating a new replicated log sends this to the replicas of the keys at the hash
/// ring positions `places`. Each replica reports the existing logs that it has for those keys, and
/// its last entry in each log.
struct Survey {
  using Reply = SurveyReply;
  static constexpr MessageType kType = MessageType::Survey;

  std::uint64_t ring_hash = 0;
  PlaceSet places{};
  /// The ballot (a Paxos-style proposal number) of the new log that the sender is creating for the
  /// hash ring positions `places`. The receiver durably promises to join no log with a lower ballot
  /// for those positions, and permanently leaves the older logs that it has for them. With a zero
  /// ballot, the receiver only reports its state, and promises nothing.
  Stamp ballot{};

  static auto fields(auto& self) { return std::tie(self.ring_hash, self.places, self.ballot); }
};

struct BrowseReply {
  Stamp incarnation{};
  KeyPage page{};

  static auto fields(auto& self) { return std::tie(self.incarnation, self.page); }
};

/// Asks for one page of the receiver's keys, as for SCAN. The receiver refuses if it may lack some
/// of the keys at the hash ring positions `places`.
struct Browse {
  using Reply = BrowseReply;
  static constexpr MessageType kType = MessageType::Browse;

  /// The ring layout that the sender expects the receiver to use, and the incarnation that it
  /// expects the receiver's store to have. A store gets a new incarnation whenever it may have lost
  /// data, which invalidates its SCAN cursors. The incarnation is therefore checked only if the
  /// query has a cursor.
  SourceIdentity source{};
  /// The ring positions whose keys to list. They always consist of whole ranges.
  PlaceSet places{};
  /// If true, the receiver first catches up with the log leaders of the keys that it is asked to
  /// list, so that the page reflects all acknowledged writes.
  bool awaits_logs = false;
  KeyQuery query{};

  static auto fields(auto& self) {
    return std::tie(self.source, self.places, self.awaits_logs, self.query);
  }
};

}  // namespace kvferry::convergence
