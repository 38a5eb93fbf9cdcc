// Store: the interface to the storage that holds a node's keys, such as a Redis server or an
// embedded store. Beside each key, a store keeps a record with the key's version.
//
// The only caller is the engine, the part of a ring node that versions its keys and repairs its
// replicas. A segment is a group of keys by hash. The ring's clock is Unix time plus a correction
// that aligns this node with the other members.
//
// Every implementation keeps these rules:
//
// - No callback runs before the call that received it has returned, and each runs exactly once.
//   Destroying the store drops the outstanding callbacks without calling them.
// - Arguments are valid only during the call.
// - An operation sees and changes the data and the record of its keys atomically. Callbacks that
//   concern the same key (or list its segment) run in the order in which the store executed them.
// - The outcome Failed means that the store has closed: on_store_closed() has been called before
//   the callback. A failed write may have happened, but it cannot happen after the next
//   on_store_opened(). While the store is closed, every operation fails.
// - The engine has at most one write(), install() or erase() outstanding for each key.
//
// A read-only store stays open, and rejects every change, including erase() and save(). All expiry
// times follow the ring's clock, whatever time the store's own clock shows.
//
// Commands and replies are whole messages in the ring's protocol: RESP2 or memcached's text.
//
// Threads: Only the engine's thread uses a store.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/base/callback.h"
#include "core/base/clock.h"
#include "core/base/delegate.h"
#include "ring/model/batch.h"
#include "ring/model/codec.h"
#include "ring/model/flush_stamps.h"
#include "ring/model/key_query.h"
#include "ring/model/replica_store_stats.h"
#include "ring/model/version.h"
#include "ring/model/wave.h"

namespace kvferry::convergence {

enum class StoreOutcome : std::uint8_t {
  Done,
  Rejected,  // The store refused the operation and changed nothing, for example because it is full.
  Failed,
};

/// How much Store::inspect() reports about each key. Each level includes the levels before it.
/// WithPresence may report the expiry kPersistent for any key that exists, even if the key expires.
/// Only ForWatch fills in KeyState::field_count.
enum class Detail : std::uint8_t {
  VersionOnly,
  WithPresence,
  WithExpiry,
  ForWatch,
  WithDigest,
  /// The level for a scrub, the background comparison of the replicas' values. The store may read
  /// the keys one after the other, and a large value in pieces, so the result is not atomic. The
  /// store may also skip a value, for example a value that changes meanwhile. A skipped key has its
  /// true version and expiry time, and the digest 0. Only this level fills in KeyState::metadata.
  ForScrub,
};

/// What a replica must keep equal besides the content that KeyState::digest covers.
struct KeyMetadata {
  enum class Kind : std::uint8_t {
    None,  // The key has no metadata, or the store cannot read it.
    Stream,
    Hash,  // The key is a hash on a server that can expire single fields.
  };

  Kind kind = Kind::None;
  /// For a stream, a hash of its last id, its consumer groups and their pending entries. For a
  /// hash, the sum of the hashes of its fields and values that never expire, which is 0 for none.
  std::uint64_t digest = 0;
  /// For a stream, the sum of the delivery counts. For a hash, the number of expiring fields.
  std::uint64_t count = 0;
  // The remaining members describe the expiring fields of a hash, and are 0 if it has none.
  std::uint64_t names_digest = 0;
  Expiry earliest = 0;
  Expiry latest = 0;
  std::uint64_t time_sum = 0;  // The sum of the expiry times, modulo 2^64.

  static auto fields(auto& self) {
    return std::tie(self.kind, self.digest, self.count, self.names_digest, self.earliest,
                    self.latest, self.time_sum);
  }
};

struct KeyState {
  Version version{};
  Expiry expiry = kAbsent;
  /// A hash of the key's logical content, without its expiry time. Equal content has the same hash
  /// on all kinds of store. The hash is never 0 for a key that exists, except with
  /// Detail::ForScrub.
  std::uint64_t digest = 0;
  /// The number of fields if the key is a Redis hash and the store can expire single fields, and
  /// otherwise 0. Messages between nodes omit it.
  std::uint64_t field_count = 0;
  KeyMetadata metadata{};  // Messages between nodes carry it in a MetadataList.

  bool is_present() const noexcept { return expiry != kAbsent; }
  /// Whether a store has skipped the key's value (see Detail::ForScrub).
  bool is_skipped() const noexcept { return is_present() && digest == 0; }
  static auto fields(auto& self) { return std::tie(self.version, self.expiry, self.digest); }
};

/// The serialized value of a key, as one store sends it to another store. The replication engine
/// treats it as opaque.
struct Value {
  /// How `bytes` is serialized. The stores in ring/stores define the numbers, and 0 is a plain
  /// string.
  std::uint8_t encoding = 0;
  std::uint32_t flags = 0;  // memcached's client flags.
  std::uint64_t cas = 0;    // memcached's CAS value, which all replicas share.
  std::string bytes{};

  static auto fields(auto& self) {
    return std::tie(self.encoding, self.flags, self.cas, self.bytes);
  }
};

/// All that a replica stores for a key: its version, its expiry time and its value. An item for
/// which is_present() is false is a tombstone.
struct Item {
  Version version{};
  Expiry expiry = kAbsent;
  Value value{};

  bool is_present() const noexcept { return expiry != kAbsent; }
  static auto fields(auto& self) { return std::tie(self.version, self.expiry, self.value); }
};

struct KeyedItem {
  std::string key{};
  Item item{};
};

struct Inspection {
  StoreOutcome outcome = StoreOutcome::Failed;
  std::vector<KeyState> keys{};  // The state of each key, in the order of the request.
  /// The command's reply, which only Store::read() sets. With the outcome Rejected, it is an error
  /// reply for the client.
  std::string reply{};
};

struct Write {
  /// The keys to write. There is at least one key, and no key appears twice.
  std::span<const std::string> keys{};
  Version version{};  // The new version of every key.
  /// The commands to run. Without commands, the write only sets the keys' versions and expiry
  /// times. With `is_overwrite` there is only one command, and an error reply to it makes the
  /// outcome Rejected. Otherwise an error that a command causes while it runs is a reply like any
  /// other.
  std::span<const std::string> commands{};
  bool is_overwrite = false;
  /// The state of each key before the write, as the caller has read it while holding the key's
  /// lock. Unless `is_overwrite` is set, each state includes the expiry time (Detail::WithExpiry).
  /// The span is empty for an overwrite of one key whose stored version is known to be lower than
  /// `version`.
  std::span<const KeyState> before{};
  /// Either empty, or one expiry time for each key, which the store sets after the commands. The
  /// store skips keys that do not exist, and elements that are kAbsent. If the span is empty and
  /// `is_overwrite` is false, the store instead reports the keys' expiry times in Written::expiry.
  std::span<const Expiry> set_expiry{};
};

/// Store::replay_form() returns this for a command whose result no command can reproduce on another
/// replica, such as some scripts. The other replicas then copy the command's keys instead.
inline constexpr std::string_view kUnrepeatable = "?";

struct Written {
  StoreOutcome outcome = StoreOutcome::Failed;
  /// The reply to each command. With the outcome Rejected, it holds only the error reply to the
  /// command with the index `rejected_command`.
  std::vector<std::string> replies{};
  std::size_t rejected_command = 0;
  /// If an overwrite (Write::is_overwrite) has the outcome Done, this is the version that its first
  /// key had before.
  Version previous{};
  bool is_full = false;  // The store has rejected the write because it is full or read-only.
  /// For each key, whether it existed when the commands began. It is not filled in if
  /// Write::is_overwrite is set. If Write::before shows a key without an expiry time, the key
  /// cannot have expired since, so the store may copy the answer from there instead of asking its
  /// server.
  std::vector<bool> was_present{};
  /// The expiry time of each key after the commands. It is filled in only if the Write had neither
  /// `set_expiry` nor `is_overwrite`.
  std::vector<Expiry> expiry{};
};

/// A string or collection above this size is copied between stores in pieces of about this size.
inline constexpr std::size_t kPieceBytes = std::size_t{512} << 10;
/// The size limit of a value that cannot be split into pieces, because such a value must fit into
/// one message between nodes.
inline constexpr std::uint64_t kWholeValueBytesMax = std::uint64_t{512} << 20;
/// As LoadOptions::cursor, this makes the store take a snapshot of the key's value, which later
/// writes do not change, and return the snapshot's first piece. Taking a snapshot blocks the
/// server, and doubles the value's memory until the last piece is read or the snapshot is released.
/// If one Store::load_wave() asks for at most kBlindLoadsMax keys of one server, all their
/// snapshots show the same instant.
inline constexpr std::string_view kSnapshotCursor = "snapshot";

struct LoadOptions {
  /// The serialization format of the store that will receive the value (StoreOpening::format).
  std::string_view format{};
  /// If set, the store may return a large value in pieces. The cursor is an empty string for the
  /// first piece, and afterwards the Loaded::cursor of the previous piece.
  std::optional<std::string_view> cursor{};
  /// If true, the store takes a snapshot of a large value even if it lacks the memory for that.
  bool is_urgent = false;
  /// Whether the store that will receive the value can build a Redis stream from its entries and
  /// groups (StoreOpening::takes_streams).
  bool takes_streams = false;
};

/// The size and the progress of a large value that is copied in pieces, as the sending store
/// reports them with a piece.
struct PieceFacts {
  /// An estimate of the whole value's memory. It is set only with the first piece.
  std::uint64_t value_bytes = 0;
  /// How much of the value has been read, including this piece, in thousandths.
  std::uint16_t per_mille = 0;
  /// Why the store has refused to take a snapshot of the value, or empty. This message for
  /// operators names the key, the cause and the remedy. It has no subject, because the node's name
  /// is put in front of it.
  std::string refusal{};

  static auto fields(auto& self) {
    return std::tie(self.value_bytes, self.per_mille, self.refusal);
  }
};

struct Loaded {
  /// Rejected means that the value is too large or unreadable, unless `facts.refusal` gives another
  /// reason.
  StoreOutcome outcome = StoreOutcome::Failed;
  /// The key's version, expiry time and value. With the outcome Rejected, only the version is set.
  Item item{};
  /// The cursor with which to load the value's next piece. It is empty after the last piece. The
  /// pieces form a valid value only if all have the same version. If the cursor is kSnapshotCursor,
  /// the caller must discard this piece, and load the value from its start by passing
  /// kSnapshotCursor. The store then reads from a copy of the value that later writes do not
  /// change.
  std::string cursor{};
  PieceFacts facts{};
};

/// Describes a large value that a store is about to receive in pieces, so that the store can check
/// whether it has room.
struct Arrival {
  std::uint8_t encoding = 0;      // How the value is serialized (a Value::encoding).
  std::uint64_t value_bytes = 0;  // The sender's estimate of the whole value's memory.
  /// The key already has a value, which stays in memory until the new value is complete.
  bool replaces = false;
};

/// One piece of a large value for Store::stage(), which assembles the value in a temporary place
/// where no client sees it.
struct Piece {
  enum class Kind : std::uint8_t {
    More,
    /// This piece completes the value. Afterwards the caller can pass staged_value(id) to
    /// Store::install(), once.
    Last,
    /// This piece has no content. It makes the store delete the earlier pieces, or the completed
    /// value.
    Discard,
  };

  std::uint64_t id = 0;  // A random number that is the same for all pieces of one value.
  /// The piece's number, counted from 0. Sending the latest piece again does no harm.
  std::uint32_t index = 0;
  Kind kind = Kind::More;
  Value value{};  // The bytes of several pieces from Store::load() in a row count as one piece.

  static auto fields(auto& self) { return std::tie(self.id, self.index, self.kind, self.value); }
};

/// The Value::encoding of a Redis stream that is sent as its entries and groups instead of a DUMP.
/// Only a store with StoreOpening::takes_streams accepts it.
inline constexpr std::uint8_t kStreamEncoding = 7;
/// The Value::encoding of a placeholder that holds only a Piece::id, and refers to the value that
/// the local store has assembled from those pieces. A placeholder is never sent to another node.
inline constexpr std::uint8_t kStagedEncoding = 0xff;
inline Value staged_value(std::uint64_t id) {
  return {.encoding = kStagedEncoding, .bytes = encode(id)};
}

struct Listing {
  StoreOutcome outcome = StoreOutcome::Failed;
  std::vector<Record> records{};
};

struct ScanPage {
  /// Rejected means that the caller should restart the scan later, from the beginning.
  StoreOutcome outcome = StoreOutcome::Failed;
  std::vector<std::string> keys{};
  std::string cursor{};  // The cursor for the next page. It is empty after the last page.
};

struct Browsed {
  StoreOutcome outcome = StoreOutcome::Failed;
  KeyPage page{};
};

/// A request that deletes one key.
struct Removal {
  LogRequest::Kind kind = LogRequest::Kind::Overwrite;
  std::string command{};
};

/// The error replies with which a store would refuse a client's flush. A reply is empty if the
/// store would allow that flush.
struct FlushRefusals {
  StoreOutcome outcome = StoreOutcome::Failed;
  std::string any{};  // The error reply for any kind of flush, if Store::wipe() would fail.
  /// The error reply for FLUSHALL, if the Redis server forbids that command. Store::wipe() itself
  /// does not need FLUSHALL.
  std::string flushall{};
  // fields() omits the following members, so the encoding of this struct does not carry them.
  /// The databases other than 0 that Store::wipe() would empty.
  std::vector<std::uint32_t> databases{};
  /// Set together with an error in `any`, to say why the store would refuse every flush. True means
  /// that the store accepts no writes at all, and false that it forbids a command that a flush
  /// needs.
  bool is_failing = false;

  static auto fields(auto& self) { return std::tie(self.any, self.flushall); }
};

/// One batch of a range's replicated log, in the encoding of batch.h. The caller has validated the
/// encoding, so the store need not.
struct LogStep {
  /// Encoded LogRequests for Store::execute(), or encoded Effects for Store::apply(). It may be
  /// empty.
  std::string_view bytes{};
  /// The new version of each key that the batch changes. It is zero if all requests are reads.
  Version version{};
};

struct LogExecuted;

/// Receives the result of a Store::execute() early, while the store's fsync is still running, so
/// that the leader can send the entry to its followers meanwhile.
class SyncListener {
 public:
  /// Receives the result of a Store::execute() whose fsync is still running. It runs at most once
  /// for each such call, before that call's `done` callback, which later gets the same result or
  /// the outcome Failed. A later operation on the same keys sees the changes, and completes only
  /// after `done` has run.
  virtual void on_syncing(const LogExecuted& executed) = 0;

 protected:
  ~SyncListener() = default;
};

/// The lowest value of LogWork::restated_life. If a command such as EXPIRE extends the life of a
/// key that had less than this time left, the log entry carries the key's whole value, because the
/// key may expire on a follower before the entry is applied there. The time covers the entry's way
/// to the follower, plus the safety margin by which a follower treats a key as expiring ahead of
/// its expiry time.
inline constexpr base::Millis kRestatedLifeMin{2'500};
inline constexpr std::size_t kRestatedBytesMax = std::size_t{16} << 10;

/// One Store::execute() or Store::apply(): batches of a replicated log (`steps`), and the log state
/// to save with them (`hard_state`).
///
/// The steps and the hard state take effect atomically on each server: neither another operation
/// nor a restart after a crash finds only a part of them. All views stay valid until the callback
/// has run, or until the engine is destroyed, after which the store is destroyed at once.
///
/// The engine has at most one such operation outstanding for each log (each `slot`), and different
/// logs have different keys. Unless the operation only reads, no write(), install() or erase() of
/// its keys is outstanding meanwhile.
struct LogWork {
  /// The number under which the store saves `hard_state`. Each log has its own slot.
  std::uint64_t slot = 0;
  /// The replica's encoded log position, term and vote, which the store saves with `steps`. It is
  /// empty in two cases: for an execute() that only reads, and for an apply() without steps that
  /// deletes the state saved under `slot`. Even a full store saves a hard state if `steps` is
  /// empty.
  std::string_view hard_state{};
  /// A stand-in for `hard_state`. On Redis, execute() may learn only from a transaction's reply
  /// that it has given new versions to keys that did not change. Such a transaction saves the
  /// stand-in, and a later write corrects the versions and saves the true `hard_state`. The
  /// stand-in claims one extra log entry, which no other replica has. After a crash between the two
  /// writes, the replica's log therefore conflicts with the leader's, and the replica repairs
  /// itself by comparing its keys with the leader's.
  std::string_view provisional_state{};
  std::span<const LogStep> steps{};
  /// If false, a full store rejects the whole operation. If true, execute() refuses only the
  /// requests that need memory, and apply() exceeds the store's memory limit if it can.
  bool is_forced = false;
  /// The ring has other ranges of keys than this log's range, so the store must keep a script from
  /// touching keys outside this range.
  bool has_other_ranges = false;
  /// A command such as EXPIRE may extend the life of a key on the leader, but the key may expire on
  /// a follower before the log entry arrives. Repeating the command there would not bring the key
  /// back, and a follower that fetches the key falls further behind. execute() therefore puts
  /// the key's whole value into the entry if the key had less than this time to live, and the value
  /// has at most kRestatedBytesMax bytes. A time of 0 turns this off.
  base::Millis restated_life{0};
  /// All replicas have the same serialization format as this store, so a log entry that carries a
  /// key's whole value (see `restated_life`) may use Redis's DUMP format.
  bool restates_dumps = false;
  /// The smallest limit on an item's size among the other nodes' stores, or 0 if none is lower than
  /// this store's limit. execute() refuses to write a larger item, because a follower could not
  /// apply the entry.
  std::uint64_t peer_item_bytes_max = 0;
  /// Added to the server's timeout, because this operation is known to be slow.
  base::Millis extra_time{0};
  /// The earliest expiry time among the keys that apply() is to modify, or kPersistent for no
  /// deadline. A store whose clock has reached this time should reject the whole operation, because
  /// a write that found its key on the leader would find it expired here.
  Expiry deadline = kPersistent;
  /// Receives the result before the fsync has ended. Only execute() uses the listener, and a store
  /// may ignore it.
  SyncListener* sync_listener = nullptr;
  /// A store calls this during execute() if scripts turn out to have written very many keys, with
  /// their weight (key_weight.h). It lets the event loop run before it works through those keys, so
  /// that the node can warn its peers of the pause. The delegate may be empty.
  base::Delegate<void(std::size_t weight)> on_wide_result{};
};

struct LogExecuted {
  struct Step {
    /// One encoded reply for each request. An error is a reply like any other.
    std::string replies{};
    /// The encoded Effects of the requests, in order. An Effect is a write in a form that the
    /// followers can repeat. A write that ignores the old value, such as SET, has one whenever it
    /// succeeds. Any other write has none if it has failed or changed nothing, and its keys then
    /// keep their versions.
    std::string effects{};
  };

  /// Rejected means that neither the keys nor the saved log state have changed. If
  /// LogWork::is_forced was set, `steps` then still has the replies to the reads, and the store's
  /// error for each write.
  StoreOutcome outcome = StoreOutcome::Failed;
  std::vector<Step> steps{};
  bool is_full = false;  // The store has refused something because it is full or read-only.
};

struct LogApplied {
  /// Rejected means that the store is full or read-only, unless `is_late` is set.
  StoreOutcome outcome = StoreOutcome::Failed;
  /// One element for each key that the applied entries write, in order of the writes: whether the
  /// store had a version for the key just before that write.
  std::vector<bool> had_record{};
  /// The indexes of the replicated writes (Effects) that may have had another result here than on
  /// the leader, counted across all of LogWork::steps. Either a key that existed on the leader was
  /// missing here, or the command failed. The keys of these writes have received their new versions
  /// all the same.
  std::vector<std::size_t> missed{};
  /// The store has rejected the operation because LogWork::deadline had passed.
  bool is_late = false;
};

struct StoredHardState {
  std::uint64_t slot = 0;
  std::string bytes{};
};

/// The StoreOpening::format of the embedded store that keeps its data on disk.
inline constexpr std::string_view kDurableFormat = "durable";
/// The StoreOpening::format of a pool whose servers report different formats, such as Redis 7.0
/// beside Valkey 9.1. No real server reports this value.
inline constexpr std::string_view kMixedFormat = "mixed";

struct StoreOpening {
  /// The node's state that Store::save() or Store::wipe() last stored. It is empty if the store
  /// does not have that state any more.
  std::string state{};
  /// Whether the store certainly has every write that it has confirmed since `state` was saved. It
  /// is false after a server's restart, a flush that did not pass through the ring, or a change of
  /// servers, until the next Store::save().
  bool is_intact = false;
  bool has_records = true;  // False only if the store certainly has no key's version.
  bool has_data = true;     // False only if the store certainly has no keys.
  bool evicts = false;
  /// The store also keeps values on flash, so it can hold more than ReplicaStoreStats::limit_bytes.
  bool has_flash = false;
  /// The keys' versions are only in the node's memory, and are lost when its process ends.
  bool is_volatile = false;
  /// Names the server's serialization format, such as "redis 7.0.15". Two stores with equal formats
  /// may exchange values in that serialization, for example as the payload of DUMP.
  std::string format{};
  /// For each replicated log, identified by its LogWork::slot, the last saved log position, term
  /// and vote. If the store consists of several servers that disagree, a slot appears once for each
  /// different value, and the value is empty for a server that has none. Store::wipe() removes them
  /// all.
  std::vector<StoredHardState> hard_states{};
  DatabaseLimits databases{};
  /// The store is a server that confirms a write only after an fsync.
  bool syncs_writes = false;
  /// The server has restarted and loaded its files, which may lack its last writes. That is the
  /// only reason why `is_intact` is false.
  bool has_reloaded = false;
  /// The store can assemble a large value from pieces. If false, it rejects Store::stage().
  bool takes_pieces = false;
  /// The store can build a Redis stream from its entries and groups, and so needs no DUMP of the
  /// stream.
  bool takes_streams = false;
  /// `is_intact` is false because a client has written to the store directly, and not through the
  /// ring.
  bool was_bypassed = false;
  /// The store's Redis server has restarted, and has loaded the keys' versions but no keys. Either
  /// the ring's clients deleted all keys, or someone ran FLUSHDB directly on the server. The node
  /// cannot tell which, because a restart erases the count of flushes from the server's statistics.
  bool has_only_records = false;
  /// A server of the store has keys, but nothing shows that a ring has written them. They may be
  /// the only copy of another application's data.
  bool has_unclaimed_keys = false;
};

class StoreListener {
 public:
  virtual void on_store_opened(StoreOpening opening) = 0;
  /// Runs when the store has closed, and also after each failed attempt to open it. The store keeps
  /// trying to open by itself.
  virtual void on_store_closed(std::string_view reason) = 0;
  /// Runs before each on_store_opened(), and about once a second while the store is open.
  virtual void on_store_measured(const ReplicaStoreStats& figures) = 0;

 protected:
  ~StoreListener() = default;
};

class Store {
 public:
  template <typename Result>
  using Done = base::Callback<void(Result&&)>;

  virtual ~Store() = default;

  /// Starts connecting to the store. `listener` must outlive the store, and is not called before
  /// open() returns.
  virtual void open(StoreListener& listener) = 0;

  /// Reports the version of each key, and as much more as `detail` asks for. The keys may be
  /// unrelated. The result is atomic for each key, but need not be atomic across keys.
  virtual void inspect(std::span<const std::string> keys, Detail detail, Done<Inspection> done) = 0;
  /// Runs a read-only command, and reports the version of each of its keys and whether the key
  /// exists. For a key that exists, KeyState::expiry may be kPersistent even if the key expires.
  virtual void read(std::span<const std::string> keys, std::string_view command,
                    Done<Inspection> done) = 0;
  virtual void write(const Write& write, Done<Written> done) = 0;
  /// Returns the command that reproduces on another replica what `command` did when it gave
  /// `reply`, such as an SREM for an SPOP. std::nullopt means that the replica should run `command`
  /// itself, and an empty string means that it should run nothing.
  virtual std::optional<std::string> replay_form(std::string_view command,
                                                 std::string_view reply) const = 0;

  /// Returns the request that deletes `key` when a flush has to delete keys one by one. The default
  /// is Redis's UNLINK.
  virtual Removal removal_of(std::string_view key) const;

  /// Whether the command of a LogRequest may write keys that the request does not name.
  virtual bool may_write_other_keys(std::string_view /*command*/) const { return true; }
  /// Whether the reply to a read may depend on anything but the keys that its LogRequest names.
  virtual bool may_read_other_keys(std::string_view /*command*/) const { return true; }
  /// Returns the most elements that `command` can add to a key that it writes, such as 2 for `LPUSH
  /// k a b`. The number is negative for a pop. Returns nothing if the number is unknown.
  virtual std::optional<std::int64_t> added_elements(std::string_view /*command*/) const {
    return std::nullopt;
  }
  /// Returns a hash of `command` that is equal for two commands only if they give the same reply
  /// when their keys do not exist.
  virtual std::uint64_t fingerprint_of(std::string_view command) const {
    return hash_bytes(command);
  }
  /// Runs client requests in order, on the leader of a range. The result has their replies, and the
  /// effects that the followers must apply.
  virtual void execute(const LogWork& work, Done<LogExecuted> done) = 0;
  /// Extends the timeout of an outstanding execute() that has turned out to be slow. Only a store
  /// whose commands can be slow needs to override this.
  virtual void extend_timeout(base::Millis /*extra_time*/) {}
  /// Whether an outstanding execute() contains a client's script, and the server has used CPU time
  /// since the previous calls of this function. A frozen server uses no CPU time, nor does a server
  /// that waits for its disk. The caller polls this while the store does not answer. A store that
  /// cannot find out returns false.
  virtual bool is_busy_with_script() { return false; }
  /// Runs the leader's writes, in a repeatable form (Effects), in order on a follower. The store
  /// adds two steps so that each write has the same result as on the leader:
  /// - Before any write but an Overwrite, it deletes each key that was a tombstone on the leader,
  ///   which means that the key's EffectKey has a version and the expiry kAbsent.
  /// - After a write of the kind KeepsExpiry, it sets the key's expiry time again, if it had one.
  ///   The key may have expired just before the write, which then recreated it without that time.
  virtual void apply(const LogWork& work, Done<LogApplied> done) = 0;

  /// Reads a key's version, expiry time and serialized value, so that another store can install()
  /// them.
  virtual void load(const std::string& key, const LoadOptions& load_options, Done<Loaded> done) = 0;
  /// Replaces the value, the expiry time and the version of a key. If `item` has the zero version,
  /// the store keeps no version for the key.
  virtual void install(const std::string& key, const Item& item, Done<StoreOutcome> done) = 0;
  /// Works like load() for several keys, of which there must be 1 to kWaveKeysMax. The store loads
  /// at least one key. It skips the remaining keys once it has read kWaveBytesMax, or once a key
  /// has failed.
  virtual void load_wave(std::vector<std::string> keys, const LoadOptions& load_options,
                         WaveDone<Loaded> done);
  /// Works like install() for each of `items`. The caller must pass at least one item, and must
  /// keep to kWaveKeysMax and kWaveBytesMax.
  virtual void install_wave(std::vector<KeyedItem> items, WaveDone<StoreOutcome> done);
  /// Adds `piece` to a large value that the store assembles for `key`, where no client sees it. The
  /// store rejects the piece if the store is full, or if an earlier piece is missing. The store
  /// drops such temporary values, and its snapshots of values, when it opens and after some minutes
  /// without use.
  virtual void stage(const std::string& key, const Piece& piece, Done<StoreOutcome> done) = 0;
  /// Frees the snapshot of `key`'s value from which `cursor`, a Loaded::cursor, reads. It does
  /// nothing if there is no such snapshot.
  virtual void release_snapshot(const std::string& /*key*/, std::string_view /*cursor*/) {}
  /// Returns an empty string if the store has room to assemble a large value from its pieces.
  /// Otherwise it returns a message for operators that names the key, the cause and the remedy. The
  /// message has no subject, because the caller puts the node's name in front of it.
  virtual std::string staging_refusal(const std::string& /*key*/, const Arrival& /*value*/) const {
    return {};
  }
  /// Returns a message for operators that says why the store has just rejected a value for `key`.
  /// The message has no subject, because the caller puts the node's name in front of it. It is
  /// empty if the cause is unknown, or if the store is merely full or read-only.
  virtual std::string rejection_of(const std::string& /*key*/) const { return {}; }
  /// Removes a key's value and its version, and so leaves no tombstone. It works in a full store
  /// too.
  virtual void erase(const std::string& key, Done<StoreOutcome> done) = 0;

  /// Removes the stored versions of `keys`, as erase() does for one key. There must be at least one
  /// key, and each must be a tombstone (a version without a value). If the outcome is not Done,
  /// some of the tombstones may still have been removed.
  virtual void erase_tombstones(std::span<const std::string> keys, Done<StoreOutcome> done);
  /// Lists the keys and versions in `segments`, which are groups of keys by hash, and must be in
  /// ascending order. The listing need not be atomic across keys. It reflects every write whose
  /// callback ran before this call, and no write whose callback runs after `done`.
  virtual void list(std::span<const std::uint16_t> segments, Done<Listing> done) = 0;
  /// Returns one page of the keys that exist, whether or not they have a version. A scan starts
  /// with the empty cursor. Pages may repeat keys, and may be empty. The engine runs one scan at a
  /// time, and may abandon a scan before its end.
  virtual void scan(const std::string& cursor, Done<ScanPage> done) = 0;
  /// Answers a Redis client's query such as SCAN or DBSIZE, or lists keys for a flush. A returned
  /// cursor stays valid as long as the store loses no data, and normally has at most 32 bits.
  /// KeyQuery::Kind::Random may find no key although the store has keys.
  virtual void browse(const KeyQuery& query, Done<Browsed> done) = 0;

  /// Saves the node's state, together with what identifies the store at present (such as a Redis
  /// server's run id), so that the next Store::open() can detect a restart. It works in a full
  /// store too.
  virtual void save(std::string_view state, Done<StoreOutcome> done) = 0;
  /// Finds out whether the store would allow wipe() at present, without changing anything.
  virtual void check_wipe(Done<FlushRefusals> done) = 0;
  /// Removes all keys and versions, including those that any earlier call has written, and then
  /// saves `state` as save() does.
  virtual void wipe(std::string_view state, Done<StoreOutcome> done) = 0;
  /// Removes the values of one database for a FLUSHDB. Atomically with that, it saves `stamps`, the
  /// serialized time of each database's last FLUSHDB, as the hard state of kFlushStampsSlot. It
  /// works in a full store too. Until a removed key is written again, the store may report its last
  /// version, an earlier version or none. No other write may be outstanding during the operation.
  virtual void clear(std::uint32_t database, std::string_view stamps, Done<StoreOutcome> done) = 0;

  /// Prepares the store for a refill, in which the node replaces data that it distrusts with the
  /// data of other replicas. Closes the store, possibly within this call, and opens it again
  /// without versions and without saved log states. The keys stay, except that a store with damaged
  /// files sets those files aside and opens empty. The function also works while the store is
  /// closed.
  virtual void begin_refill(bool is_damaged) = 0;
  /// Deletes the damaged files that begin_refill() has set aside. It is called once the node has
  /// replaced its data with that of the other replicas.
  virtual void end_refill() {}
};

}  // namespace kvferry::convergence
