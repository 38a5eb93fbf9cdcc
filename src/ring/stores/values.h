// The encodings in which values travel between stores, and digests of their logical content.
//
// Errors:  Values come from peers, so the functions accept any bytes.
// Threads: Any thread may call these functions, which have no state.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "ring/model/store.h"

struct XXH3_state_s;

namespace kvferry::convergence {

/// The values of Value::encoding, which are part of the peer protocol. The encodings from List to
/// ExpiringHash are RESP2 arrays of bulk strings, as the command in parentheses returns them.
enum class Encoding : std::uint8_t {
  String = 0,
  Dump = 1,       // The payload of DUMP.
  List = 2,       // Elements (LRANGE).
  Set = 3,        // Members (SMEMBERS).
  Hash = 4,       // Alternating fields and values (HGETALL).
  SortedSet = 5,  // Alternating members and scores (ZRANGE WITHSCORES).
  /// A hash as triples of field, value, and expiry time (-1 for none).
  ExpiringHash = 6,
  Stream = kStreamEncoding,  // A stream, in the form that read_stream_piece() parses.
};

/// Every DUMP payload ends with this many bytes: the RDB version (2) and a checksum (8).
inline constexpr std::size_t kDumpFooterBytes = 10;

/// Returns the encoding that every server version understands for a reply of TYPE, such as "zset".
/// Returns Dump if the type has no such encoding.
Encoding encoding_of_type(std::string_view type) noexcept;

/// Appends the command that reads `key` in `encoding`. A string is read with MGET.
void append_value_read(std::string& out, std::string_view key, Encoding encoding);

/// Appends commands that create `key`, which must be absent, from a value that is not a string.
/// Returns their number, or 0 if the value is malformed or has an unknown encoding.
std::size_t append_value_build(std::string& out, std::string_view key, const Value& value);

/// Returns the name of the command that adds elements to a collection of this encoding, such as
/// "RPUSH". Returns "" for a string, a DUMP or a stream.
std::string_view add_command_of(Encoding encoding) noexcept;
/// Returns how many bulk strings make up one element, such as 2 for a hash's field and value.
std::size_t element_width(Encoding encoding) noexcept;
/// Splits a well-formed list, set, hash or sorted set into `words`, and returns false for all else.
bool split_collection(Encoding encoding, std::string_view bytes,
                      std::vector<std::string_view>& words);

/// Sets `words` to the elements in `pieces`, which is one piece of a collection or several in a
/// row.
bool split_elements(std::string_view pieces, std::vector<std::string_view>& words);
/// Divides a well-formed value into pieces of about kPieceBytes. A stream stays in one piece.
std::vector<std::string> split_value(Encoding encoding, std::string_view bytes);
/// Reverses split_value() for any value but a stream.
std::string join_pieces(Encoding encoding, std::span<const std::string> pieces);

// Returns the digest (a hash of the content) of a string with memcached's client `flags`. Like all
// digests in this file, the result is never 0.
std::uint64_t string_digest(std::string_view bytes, std::uint32_t flags) noexcept;
/// Returns the digest of a list, set, hash or sorted set, or nothing if `bytes` is not a
/// well-formed value of one of those types.
std::optional<std::uint64_t> collection_digest(Encoding encoding, std::string_view bytes);
/// Returns the digest of a value that is no string, list, set, hash or sorted set. `bytes` must
/// depend only on the value's content, and not on the server that holds it.
std::uint64_t opaque_digest(std::string_view type, std::string_view bytes) noexcept;

/// The type of a hash that PieceDigest receives in Encoding::ExpiringHash.
inline constexpr std::string_view kExpiringHashType = "expiring_hash";

/// Computes the digest of a string, a collection or a stream that is read in pieces. The result
/// equals that of string_digest(), collection_digest() or opaque_digest() for the whole value. For
/// a stream, the whole value is the reply to XRANGE.
class PieceDigest {
 public:
  /// `type` is the value's type, as the TYPE command names it. `length` is the number of bytes of a
  /// string, or the number of elements of any other value.
  PieceDigest(std::string_view type, std::uint64_t length);

  /// Adds the next piece, which is a RESP2 bulk string or array. The first piece of a string must
  /// have at least 16 bytes, unless it is the whole string. A piece of a stream is either a reply
  /// to XRANGE, or pairs of a text that describes some metadata and its delivery count.
  void add(std::string_view piece);
  /// Returns the digest, or 0 unless the pieces have added up to the constructor's `length`. A hash
  /// of kExpiringHashType may have any length, because its fields can expire during the read.
  std::uint64_t finish() const noexcept;
  const KeyMetadata& metadata() const noexcept { return metadata_; }

 private:
  struct FreeState {
    void operator()(XXH3_state_s* state) const noexcept;
  };

  /// HSCAN repeats some of the fields that it has just returned if expiry makes the server shrink
  /// the hash. The digest recognizes a repetition among this many fields.
  static constexpr std::size_t kRecentFieldsMax = 64;

  void add_fields(std::span<const std::string_view> words);
  void add_stream_metadata(std::span<const std::string_view> words);
  void start_hash(std::uint64_t seed);
  void add_to_hash(std::string_view bytes) noexcept;

  Encoding encoding_;  // The value's type. Here Encoding::Dump means a stream.
  std::uint64_t length_;
  std::uint64_t count_ = 0;
  std::uint64_t sum_ = 0;  // For a collection, the sum of the hashes of its elements so far.
  /// For a string or a stream, the running hash of its bytes.
  std::unique_ptr<XXH3_state_s, FreeState> hash_;
  KeyMetadata metadata_;
  std::array<std::uint64_t, kRecentFieldsMax> recent_fields_{};  // The hashes of their names.
};

}  // namespace kvferry::convergence
