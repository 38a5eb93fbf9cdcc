// The messages of backups and restores. `kvferry ring backup` and `kvferry ring restore` send them
// to one node of the ring, and that node sends them to the other members. All messages use the
// binary encoding of codec.h.
//
// Threads: These are plain values without shared state, so any thread may use them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "ring/model/environment.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

/// The LoadOptions::format with which a backup reads values. It asks the store for the most
/// portable encoding that loses no information.
inline constexpr std::string_view kBackupValueFormat = "backup";

/// A backup carries keys in chunks, each of which is a string of encoded BackupKeys. No further key
/// is added to a chunk that has reached this size.
inline constexpr std::size_t kBackupChunkBytes = std::size_t{512} << 10;
/// The size limit of a backup message, and of one frame of a backup file.
inline constexpr std::size_t kBackupMessageBytesMax = kWholeValueBytesMax + (std::size_t{8} << 20);

/// A backup splits a large value into pieces, each in a BackupKey of its own, and sets these bits
/// in BackupKey::encoding. kContinuesValue means that an earlier piece exists, and kValueGoesOn
/// that a later piece follows. Other keys may lie between the pieces. If a first piece appears
/// again for the same key, the reader discards that key's earlier pieces.
inline constexpr std::uint8_t kContinuesValue = 0x40;
inline constexpr std::uint8_t kValueGoesOn = 0x80;
inline constexpr std::uint8_t kPieceMarks = kContinuesValue | kValueGoesOn;

/// One key of a backup, with its value. The encoding of this struct is part of the backup file
/// format. `key` and `value` point into the buffer from which the struct was decoded.
struct BackupKey {
  std::uint16_t database = 0;
  std::string_view key{};
  Expiry expiry = kPersistent;
  /// How `value` is serialized (a Value::encoding), plus the bits kPieceMarks for a part of a large
  /// value.
  std::uint8_t encoding = 0;
  std::uint32_t flags = 0;
  std::string_view value{};

  static auto fields(auto& self) {
    return std::tie(self.database, self.key, self.expiry, self.encoding, self.flags, self.value);
  }
};

struct ExportReply {
  /// If this is not empty, the export has failed, and the caller must discard all chunks that it
  /// has received for the range.
  std::string error{};
  std::vector<std::string> chunks{};
  std::uint16_t per_mille = 0;  // How much of the range the replica has read, in thousandths.
  /// True in the final reply for the range. `term` and `sequence` then give the committed log
  /// position that the exported data corresponds to.
  bool is_last = false;
  std::uint32_t term = 0;
  std::uint64_t sequence = 0;

  static auto fields(auto& self) {
    return std::tie(self.error, self.chunks, self.per_mille, self.is_last, self.term,
                    self.sequence);
  }
};

/// Asks a replica for the next page of a range's keys, for a backup. All pages show the keys as
/// they were when the replica received the request for page 0.
struct Export {
  using Reply = ExportReply;
  static constexpr MessageType kType = MessageType::Export;

  NodeId replica = 0;
  /// Identifies the range, by the hash of its ring positions and owners (LogConfig::shape).
  std::uint64_t shape = 0;
  /// A random number that identifies this export. The requests for all pages carry the same id.
  std::uint64_t id = 0;
  std::uint64_t page = 0;
  /// Whether the replica may split a large value into pieces. The sender sets this to true only if
  /// RingProfile::takes_pieces shows that all members support pieces.
  std::optional<bool> takes_pieces{};
  /// Whether the replica may send a Redis stream as entries and groups instead of a DUMP. The
  /// sender sets this to true only if RingProfile::takes_streams shows that all members support
  /// that.
  std::optional<bool> takes_streams{};
  /// If true, the replica exports its data even if no leader confirms that the data is committed. A
  /// sender that sets this field must also set `takes_pieces`, because the encoding cannot skip an
  /// earlier optional field.
  std::optional<bool> is_forced{};

  static auto fields(auto& self) {
    return std::tuple_cat(std::tie(self.replica, self.shape, self.id, self.page),
                          std::tuple(FlagPair{self.takes_pieces, self.takes_streams}),
                          std::tie(self.is_forced));
  }
};

struct MemberProfile {
  NodeId id = 0;
  std::string name{};
  std::string rack{};  // The member's rack, together with the name of its datacenter.
  /// The serialization format of the member's store, such as "redis 7.0.15" (StoreOpening::format).
  /// It is empty if the member or its store is down.
  std::string format{};
  bool has_keys = false;
  bool evicts = false;
  /// The size limit of the member's store, or 0 if no limit is known.
  std::uint64_t limit_bytes = 0;
  std::uint64_t evictions = 0;

  static auto fields(auto& self) {
    return std::tie(self.id, self.name, self.rack, self.format, self.has_keys, self.evicts,
                    self.limit_bytes, self.evictions);
  }
};

/// Asks a member for the format, the size limit and the evictions of its store.
struct Describe {
  using Reply = MemberProfile;
  static constexpr MessageType kType = MessageType::Describe;

  NodeId member = 0;

  static auto fields(auto& self) { return std::tie(self.member); }
};

struct RangeProfile {
  std::string name{};
  std::uint64_t shape = 0;
  /// The range's replicas that respond. The best source for a backup comes first.
  std::vector<NodeId> sources{};

  static auto fields(auto& self) { return std::tie(self.name, self.shape, self.sources); }
};

struct BucketProfile {
  std::string name{};
  std::uint32_t replicas_max = 0;
  bool is_default = false;

  static auto fields(auto& self) { return std::tie(self.name, self.replicas_max, self.is_default); }
};

/// The body of a request for a RingProfile. Without it, a node of release 0.8.0 omits the flags.
inline constexpr std::string_view kProfileWithPieces = "pieces";

struct RingProfile {
  /// Why the ring can be neither backed up nor restored at present. It is empty if nothing prevents
  /// that.
  std::string error{};
  bool is_redis = true;
  /// The current time by the ring's clock, which is Unix time aligned among the members.
  std::int64_t unix_ms = 0;
  std::uint64_t ring_hash = 0;
  DatabaseLimits databases{};
  std::vector<MemberProfile> members{};
  std::vector<RangeProfile> ranges{};
  std::vector<BucketProfile> buckets{};
  std::vector<std::string> libraries{};  // The source code of each Redis function library.
  /// Whether all members that are up can transfer a large value in pieces.
  std::optional<bool> takes_pieces{};
  /// Whether all members that are up can build a Redis stream from its entries and groups
  /// (StoreOpening::takes_streams). If this is true, `takes_pieces` is true too.
  std::optional<bool> takes_streams{};

  static auto fields(auto& self) {
    return std::tuple_cat(
        std::tie(self.error, self.is_redis, self.unix_ms, self.ring_hash, self.databases,
                 self.members, self.ranges, self.buckets, self.libraries),
        std::tuple(FlagPair{self.takes_pieces, self.takes_streams}));
  }
};

struct StageReply {
  bool is_staged = false;

  static auto fields(auto& self) { return std::tie(self.is_staged); }
};

/// Sends a replica one piece of a large value during a restore. The replica collects the pieces
/// where no client sees them, and a later log entry makes them the key's value.
struct Stage {
  using Reply = StageReply;
  static constexpr MessageType kType = MessageType::Stage;

  std::string key{};
  Piece piece{};

  static auto fields(auto& self) { return std::tie(self.key, self.piece); }
};

/// One piece of a large value that a restore writes to the ring. The pieces of a value must be
/// imported in order, and the import of the last piece writes the key.
struct ImportedPiece {
  /// A random number that is the same for all pieces of the value. `index` counts the pieces from
  /// 0.
  std::uint64_t id = 0;
  std::uint32_t index = 0;
  /// If true, the import is only a test: the node discards the value instead of writing the key.
  bool is_trial = false;
  BackupKey key{};

  static auto fields(auto& self) { return std::tie(self.id, self.index, self.is_trial, self.key); }
};

struct ImportReply {
  std::string error{};
  /// The import failed because the ring had no quorum. Sending the same import again is safe.
  bool may_retry = false;
  std::uint64_t expired_keys = 0;

  static auto fields(auto& self) { return std::tie(self.error, self.may_retry, self.expired_keys); }
};

/// A restore's request that a node write keys or a function library to the ring. The payload may be
/// split across several Import messages, and the node acts when the last part has arrived.
struct Import {
  enum class Kind : std::uint8_t {
    Keys,  // The payload is a string of encoded BackupKeys.
    /// Tests whether keys can be restored, without keeping them. The payload is a string of encoded
    /// BackupKeys, and the log entry that writes each key also deletes it.
    Trial,
    Library,  // The payload is the source code of a Redis function library.
    Piece,    // The payload is an encoded ImportedPiece.
  };

  Kind kind = Kind::Keys;
  /// A random number that is the same in all messages that carry parts of one payload.
  std::uint64_t id = 0;
  std::uint64_t offset = 0;
  bool is_last = true;
  std::string_view bytes{};

  static auto fields(auto& self) {
    return std::tie(self.kind, self.id, self.offset, self.is_last, self.bytes);
  }
};

}  // namespace kvferry::convergence
