// Report: the state of a node and its ring as operators see it, for example in `kvferry ring
// status`. OperatorCommand: the commands that operators can give to a node.
//
// A record is a key with its version, a segment is a group of keys by hash, and a repair round is
// one anti-entropy comparison of all keys with a peer.
//
// Threads: These are plain values without shared state, so any thread may use them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "ring/model/client_ports.h"
#include "ring/model/copy_cause.h"
#include "ring/model/doubt.h"
#include "ring/model/place_set.h"
#include "ring/model/replica_store_stats.h"
#include "ring/topology/replica_counts.h"
#include "ring/topology/ring.h"

namespace kvferry::convergence {

enum class Condition : std::uint8_t {
  Starting,    // The node has not yet learned whether the ring uses versions.
  Waiting,     // Some member has not reported `convergence: on`, so writes are not versioned yet.
  StoreDown,   // The node cannot reach its own store.
  Recovering,  // The node is copying keys that it owns, but may lack, from other replicas.
  Adopting,    // The node is giving versions to keys that were written without versions.
  Serving,
  Leaving,  // The node is leaving the ring, and passes its keys to their new owners.
  Left,     // The node owns no keys any more, and can be stopped.
  // The following conditions appear only in reports for operators. A Status message never carries
  // them.
  Foreign,   // The node's store belongs to another ring.
  Replaced,  // Another host has replaced this node in the ring.
  Proposed,  // The node wants to join, but the members have not added it yet.
  Down,      // The reporting node cannot reach this peer.
  Off,       // This peer runs without `convergence: on`.
  Stranger,  // A node of another ring answers at this peer's address.
  /// This peer answers under another name than expected, or has other ring settings than the
  /// reporting node.
  Mismatched,
};
inline constexpr std::array<std::string_view, 15> kConditionNames = {
    "starting", "waiting",  "store_down", "recovering", "adopting", "serving",  "leaving",   "left",
    "foreign",  "replaced", "proposed",   "down",       "off",      "stranger", "mismatched"};

constexpr std::string_view name_of(Condition condition) noexcept {
  return kConditionNames.at(static_cast<std::size_t>(condition));
}

/// Which mechanism made a replica fetch a key from another replica.
enum class RepairCause : std::uint8_t { Write, Read, Hint, AntiEntropy, Recovery, Scrub, Handover };
inline constexpr std::array<std::string_view, 7> kRepairCauseNames = {
    "write", "read", "hint", "anti_entropy", "recovery", "scrub", "handover"};

struct Counters {
  // The next three counters count the writes of this node's clients: overwrites (such as SET) that
  // it sent directly to the replicas, overwrites that it sent to a leader, and all other writes.
  std::uint64_t direct_overwrites = 0;
  std::uint64_t leader_overwrites = 0;
  std::uint64_t updates = 0;

  std::uint64_t reads = 0;
  std::uint64_t reads_without_quorum = 0;
  std::uint64_t writes_without_quorum = 0;
  /// The batches of writes that this node, as a leader, has begun to order with Paxos or through a
  /// log.
  std::uint64_t prepares = 0;
  std::uint64_t unknown_outcomes = 0;
  std::array<std::uint64_t, kRepairCauseNames.size()> repaired_keys{};
  // The next three counters count the payload bytes that this node has sent and received to repair
  // its own replica: for hash tree digests, for lists of keys, and for values.
  std::uint64_t digest_bytes = 0;
  std::uint64_t listing_bytes = 0;
  std::uint64_t value_bytes = 0;
  std::uint64_t purged = 0;
  std::uint64_t store_resets = 0;
  /// How often the node has distrusted its store and replaced all its data from other replicas,
  /// indexed by DoubtReason.
  std::array<std::uint64_t, kDoubtReasonNames.size()> refills{};
  std::uint64_t content_mismatches = 0;
  /// The number of writes that a concurrent write may have overwritten. It counts each write that
  /// arrived after a newer write of its key. It also counts each local version that repair has
  /// replaced with the version of a peer that had not yet seen the local one.
  std::uint64_t conflicts = 0;
  std::uint64_t adopted_keys = 0;
  std::uint64_t malformed_messages = 0;
  // The following counters concern the replicated logs in which this node takes part.
  std::uint64_t elections_won = 0;
  std::uint64_t leader_handovers = 0;
  std::uint64_t logs_founded = 0;
  std::uint64_t rollbacks = 0;
  /// How often a replica has caught up with its leader by comparing all keys.
  std::uint64_t log_copies = 0;
  /// How often a replica has undone uncommitted entries by fetching only those entries' keys from
  /// the leader.
  std::uint64_t log_refetches = 0;
  std::uint64_t log_gaps = 0;  // How often entries had to be sent to a follower again.
  /// The retried requests that were answered with the reply in their log entry, instead of running
  /// again.
  std::uint64_t stored_replies = 0;
  /// The blocking pops, such as BLPOP, that began to wait without a log entry being written,
  /// because the leader knew their key to be empty.
  std::uint64_t unlogged_waits = 0;
  /// How often a replica on this node has had to copy keys from its leader instead of replaying log
  /// entries, indexed by CopyCause.
  std::array<std::uint64_t, kCopyCauses.size()> copy_causes{};
};

struct HintCounters {
  std::uint64_t stored = 0;
  std::uint64_t delivered = 0;
  std::uint64_t expired = 0;
  /// The hints that were discarded because `hint_store_max_bytes` was reached, or because their key
  /// was too long.
  std::uint64_t dropped = 0;
  /// The failed disk operations, and the hint files that could not be loaded at startup.
  std::uint64_t disk_errors = 0;
};

/// The progress of one long-running background job. `done` and `total` count segments (groups of
/// keys by hash). For a scrub, which compares the replicas' values, they count keys, and `total` is
/// an estimate.
struct Progress {
  std::uint64_t runs = 0;  // How many runs of the job have finished since the node started.
  bool is_running = false;
  std::uint64_t done = 0;
  std::uint64_t total = 0;
};

/// The progress of a large value that one member is copying from another member.
struct TransferReport {
  /// The name of the member that receives the value. `source` is the name of the member that sends
  /// it.
  std::string node{};
  std::string source{};
  std::string key{};  // The key's name in the printable form of shown_key().
  /// The estimated size of the value.
  std::uint64_t bytes = 0;
  std::uint32_t per_mille = 0;

  static auto fields(auto& self) {
    return std::tie(self.node, self.source, self.key, self.bytes, self.per_mille);
  }
};

/// Returns a key's name for operators: short, and without control characters.
std::string shown_key(std::string_view name);
/// Converts the ring positions `places` to Redis Cluster slots. Returns the first and the last slot
/// of each run of consecutive slots.
std::vector<std::pair<std::uint32_t, std::uint32_t>> slots_of(const PlaceSet& places);
/// Returns one line that describes the transfer.
std::string transfer_text(const TransferReport& transfer);

/// How busy and how full one node is. A limit of 0 means that there is no limit.
struct NodeLoad {
  std::uint64_t requests_per_second = 0;
  std::uint64_t clients = 0;
  /// This field and the following fields describe the node's store.
  std::uint64_t memory_bytes = 0;
  std::uint64_t memory_limit_bytes = 0;
  std::uint64_t disk_bytes = 0;
  std::uint64_t disk_limit_bytes = 0;

  static auto fields(auto& self) {
    return std::tie(self.requests_per_second, self.clients, self.memory_bytes,
                    self.memory_limit_bytes, self.disk_bytes, self.disk_limit_bytes);
  }
};

struct MemberReport {
  /// The member's name, "datacenter/rack/first token", as `kvferry ring remove` takes it.
  std::string name{};
  /// The member's peer address. It is empty if the configuration does not name the member any more.
  std::string address{};
  bool is_self = false;
  Condition condition = Condition::Down;
  /// Seconds since the start of the last complete anti-entropy round between the reporting node and
  /// this member. It is unset if the two nodes share no keys. Before the first round, it counts
  /// from the start of the reporting node.
  std::optional<double> synced_age_seconds{};
  /// Seconds since the start of this member's last complete anti-entropy round with all its peers,
  /// according to its latest status. The member has every write that is older. The value is unset
  /// before the first such round.
  std::optional<double> behind_seconds{};
  double clock_offset_seconds = 0;  // The member's clock minus the reporting node's clock.
  std::uint64_t records = 0;
  /// The size of the hints that the reporting node keeps for this member. A hint records a write
  /// that the member has missed.
  std::uint64_t hint_bytes = 0;
  bool refuses_writes = false;  // The member's store is full or read-only.
  /// The member's tokens, separated by commas.
  std::string tokens{};
  /// How busy and how full the member is. A peer's load is known only after a call of
  /// Engine::ask_for_loads().
  std::optional<NodeLoad> load{};

  // The JSON form of the report omits the following fields.
  bool is_local = false;  // The member is in the same datacenter as the reporting node.
  ClientPorts client_ports{};
  /// Clients should not be directed to this member, because it is about to stop, has just started,
  /// or distrusts the data in its store.
  bool avoids_clients = false;
};

struct RangeReplicaReport {
  enum class Role : std::uint8_t { Leader, Follower, Copying, Down };

  std::string name{};  // The name of the member that holds the replica (MemberReport::name).
  Role role = Role::Down;
  /// The replica votes in the range's log, because it is in the datacenter that leads the logs.
  bool is_voter = true;
  /// The number of log entries that the replica has not yet acknowledged, according to the leader's
  /// last report. It is unset if the range has no leader.
  std::optional<std::uint64_t> behind_entries{};
};

inline constexpr std::array<std::string_view, 4> kRoleNames = {"leader", "follower", "copying",
                                                               "down"};

/// The state of one range and its replicated log. A range is the set of keys that have the same
/// replicas.
struct RangeReport {
  /// The range's name, which is the last ring position of its first interval on the ring.
  std::string name{};
  bool is_own = false;  // The reporting node holds a replica of this range.
  /// The name of the member that leads the range. It is empty if the range has no leader.
  std::string leader{};
  std::uint64_t term = 0;
  std::vector<RangeReplicaReport> replicas{};  // Sorted by name.
  /// The range's Redis Cluster slots, such as "0-8191". It is set only if the ring places keys by
  /// their cluster slots.
  std::string slots{};
  /// The sequence number of the last log entry in the reporting node's own replica. The JSON form
  /// of the report omits it.
  std::uint64_t own_entries = 0;
  /// While the reporting node's own replica copies keys from the leader, this is the reason, as the
  /// name of a CopyCause.
  std::string copy_cause{};
};

/// A range of keys as Redis Cluster clients of `cluster_listen` see it. `primary` and `owners` are
/// member names (MemberReport::name).
struct ClusterRange {
  PlaceSet places{};
  std::string primary{};
  std::vector<std::string> owners{};
};

/// The replication lag of a datacenter that does not lead the logs, but only follows them.
struct SiteReport {
  std::string name{};
  /// The age of the oldest committed write that no majority of the datacenter's replicas has
  /// acknowledged.
  double lag_seconds = 0;
};

struct OrderingReport {
  /// The datacenter that currently leads the replicated logs. After a failover, it can differ from
  /// `ordering_datacenter` in the configuration.
  std::string datacenter{};
  /// The value of `ordering_datacenter` in the reporting node's configuration file.
  std::string in_file{};
  std::uint32_t failovers = 0;
  bool is_moving = false;
  /// The reporting node cannot rule out that the ring has failed over to another datacenter, so it
  /// does not acknowledge any write that goes through a replicated log.
  bool is_fenced = false;
  /// The datacenters that a forced failover has left out, and that have not returned.
  std::vector<std::string> without{};
  /// The lag of each datacenter that follows the logs, as far as a reachable leader reports it.
  std::vector<SiteReport> followers{};
};

/// A problem with one host that an operator should fix.
struct Notice {
  enum class Kind : std::uint8_t {
    ForeignStore,
    Stranger,
    Replaced,
    Proposed,
    StaleSeeds,
    Tls,
    Certificate,
    Settings,
    SharedStore,
    Doubt,
    /// The host is copying the keys that it will own, and will then become a member without an
    /// operator's help.
    Joining,
  };

  Kind kind = Kind::Stranger;
  std::string node{};  // The member name that the host has, or should have.
  std::string address{};
  /// A sentence for operators that names the host, the problem and the remedy.
  std::string text{};
  /// The host's tokens, separated by commas. They are always set with Kind::Proposed.
  std::string tokens{};
  /// This problem is the one that keeps the node from working, and that Report::blocked_by
  /// describes.
  bool is_blocking = false;
};

/// What keeps a node from working. `text` is empty if nothing does.
struct Obstacle {
  std::string text{};
  /// The obstacle ends without an operator's help, provided that all members are up.
  bool is_passing = false;
  std::optional<Notice> notice{};

  static Obstacle of(const Notice& cause) { return {.text = cause.text, .notice = cause}; }
};

inline constexpr std::array<std::string_view, 11> kNoticeNames = {
    "foreign_store", "stranger", "replaced",     "proposed", "stale_seeds", "tls",
    "certificate",   "settings", "shared_store", "doubt",    "joining"};

/// What `kvferry ring force` would do on a node.
struct ForceReport {
  enum class Action : std::uint8_t {
    None,
    /// The members' stores have diverged, for example because one was restored from a snapshot. The
    /// ring keeps this node's data, and the members that disagree discard all their data.
    ChooseHistory,
    /// The replicas of some ranges have committed different log entries. For each such range, the
    /// ring keeps this node's entries.
    ChooseLog,
    StartRing,  // The node stops waiting for members that it has never reached.
    /// A replica that distrusts its data is waiting before it replaces that data from the other
    /// replicas. The command ends the wait, so that the replacement begins at once.
    RefillNow,
    /// A replica that distrusts its data replaces it from the other replicas, although it may have
    /// writes that no other replica has.
    RefillAnyway,
    KeepData,  // A replica that distrusts its data keeps the data, and trusts it again.
    /// A node that is copying lost or newly owned keys from other replicas stops waiting for the
    /// unreachable replicas, and completes that recovery with the data of the reachable ones.
    EndRecovery,
  };

  Action action = Action::None;
  /// With Action::None, why the command would do nothing.
  std::string refusal{};
  std::string keeps{};
  std::string discards{};
};

inline constexpr std::array<std::string_view, 8> kForceActionNames = {
    "none",       "choose_history", "choose_log", "start_ring",
    "refill_now", "refill_anyway",  "keep_data",  "end_recovery"};

/// Whether a node has caught up with the leaders of its ranges.
enum class CatchUp : std::uint8_t {
  Done,
  UnderWay,
  Impossible,  // Waiting would not help, for example because a range has no majority.
};

/// The verdict of ring/engine/state/readiness.h. A partner shares a range with the reporting node.
struct Readiness {
  /// The reporting node reaches each live partner, and is reached by it.
  bool is_connected = true;
  bool lacks_partner = false;  // Some partner is not live.
  CatchUp catch_up = CatchUp::Done;
  /// Why no node of the ring should stop now. It is empty if the next node may stop. The JSON form
  /// of the report has only this field.
  std::string stop_obstacle{};
};

struct Report {
  std::string name{};
  Condition condition = Condition::Starting;
  /// A sentence that says what the node waits for, and what an operator can do. It is empty if
  /// nothing blocks the node.
  std::string blocked_by{};
  /// The problem in `blocked_by` ends without an operator's help, provided that all members are up.
  bool is_block_passing = false;
  std::vector<MemberReport> members{};  // All members, including this node, sorted by name.
  std::string ring_id{};  // The ring's id in hexadecimal. It is empty while the ring has no id.
  /// The generation of the member list, which grows with each change of the members.
  std::uint64_t generation = 0;
  std::vector<Notice> notices{};
  std::uint64_t records = 0;
  /// The protocol that orders writes: 1 while the writes of each key are ordered separately, and 2
  /// once the ring has switched to replicated logs.
  std::uint32_t protocol = 1;
  /// All ranges of the ring. It is empty if the ring has no replicated logs.
  std::vector<RangeReport> ranges{};
  /// The number of tombstones (records of deleted keys) that the last background scan of the store
  /// has counted.
  std::uint64_t tombstones = 0;
  std::uint64_t unrepairable_keys = 0;
  /// The age of the horizon, the time up to which tombstones may be purged. It is unset while the
  /// node has no horizon yet.
  std::optional<double> horizon_age_seconds{};
  /// The age of the last backup that was taken through this node, if there was a backup.
  std::optional<double> backup_age_seconds{};
  bool repairs_reads = true;
  /// The progress of an anti-entropy repair that an operator has requested. One run compares the
  /// keys with all peers.
  Progress repair{};
  Progress recovery{};
  /// The progress of the scrub, which compares the replicas' values. The first scrub also gives
  /// versions to the keys that have none.
  Progress scrub{};
  Progress handover{};
  /// The large values that members are copying, as far as the members report them.
  std::vector<TransferReport> transfers{};
  /// Why this node cannot copy some key from another replica. It is empty if there is no such
  /// problem.
  std::string copy_obstacle{};
  Counters counters{};
  HintCounters hints{};
  ReplicaStoreStats store{};
  OrderingReport ordering{};
  ForceReport force{};
  /// The largest token to which a key can hash. It is 0 if the ring uses `random_slicing`.
  std::uint32_t token_max = 0;
  Readiness readiness{};
  /// The node's first contact with some member is under way, so that member may only seem down.
  bool is_contacting = false;

  // The JSON form of the report omits the following fields.
  /// The node fails client requests, because it cannot find out whether the ring uses versions, or
  /// because it is excluded from the ring.
  bool refuses_requests = false;
  /// How many working replicas the keys have in each datacenter. It is empty until the node
  /// versions its writes.
  std::vector<ring::ReplicaCount> replicas{};
  /// The ranges as Redis Cluster clients see them. It is empty unless `cluster_listen` is
  /// configured.
  std::vector<ClusterRange> cluster_ranges{};
};

struct OperatorCommand {
  enum class Kind : std::uint8_t {
    Repair,  // Starts an anti-entropy round with every peer at once.
    Scrub,
    Leave,
    Join,    // Makes a node that has left, or was removed, a member again.
    Remove,  // Takes the unreachable member `node` out of the ring.
    /// Runs `kvferry ring force`. ForceReport describes what that does in the node's present state.
    Force,
    EnableReadRepair,
    DisableReadRepair,
    Failover,  // Makes the datacenter that `node` names lead the replicated logs.
    /// Works like Failover, but leaves out the datacenters that cannot be reached.
    ForcedFailover,
    Add,  // Makes the node `seed` a member, or lets that node replace an unreachable member.
    /// ForcedAdd and ForcedRemove work like Add and Remove, but need no majority of the members,
    /// and so may lose writes.
    ForcedAdd,
    ForcedRemove,
    /// Works like Leave, but does not check that the other nodes have room for this node's keys.
    ForcedLeave,
  };

  Kind kind = Kind::Repair;
  /// The command's argument: a member's name or address, a datacenter, or a seed (an entry in the
  /// syntax of `dyn_seeds`).
  std::string node{};
  /// If `node` is a seed, this is its parsed form. `seed.name` holds the node's address.
  ring::RingNode seed{};
  /// The change may split a range even if requests that clients are sending then fail. The forced
  /// kinds of command imply this.
  bool allows_split = false;

  bool checks_split() const noexcept {
    return !allows_split && (kind == Kind::Add || kind == Kind::Leave || kind == Kind::Remove);
  }
};

}  // namespace kvferry::convergence
