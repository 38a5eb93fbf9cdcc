#include "ring/stores/values.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <utility>
#include <vector>
#include <xxhash.h>

#include "core/base/check.h"
#include "core/base/number_text.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/stream_value.h"

namespace kvferry::convergence {
namespace {

/// One command adds at most this many elements when a collection is rebuilt.
constexpr std::size_t kBuildElementsMax = 512;

std::uint64_t nonzero_digest(std::uint64_t hash) noexcept {
  return hash == 0 ? 1 : hash;
}

std::uint64_t hash_number(std::uint64_t number, std::uint64_t seed) noexcept {
  static_assert(std::endian::native == std::endian::little);
  const auto bytes = std::bit_cast<std::array<char, sizeof(number)>>(number);
  return hash_bytes({bytes.data(), bytes.size()}, seed);
}

/// Hashes a sorted set's score as a number, because server versions print the same score
/// differently, and some drop the sign of zero.
std::uint64_t hash_score(std::string_view text, std::uint64_t seed) noexcept {
  double score = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), score).ec != std::errc{}) {
    return hash_bytes(text, seed);
  }
  return hash_number(score == 0 ? 0 : std::bit_cast<std::uint64_t>(score), seed);
}

/// Returns the part of a string value that goes into its digest, and the seed for that hash.
std::pair<std::string_view, std::uint64_t> hashed_part_of(std::string_view bytes,
                                                          std::uint32_t flags) noexcept {
  // The digest skips these bytes of a HyperLogLog. PFCOUNT caches its result there, but only on the
  // replica that runs the command.
  constexpr std::size_t kCacheBegin = 8;
  constexpr std::size_t kCacheEnd = 16;
  if (bytes.starts_with("HYLL") && bytes.size() >= kCacheEnd) {
    return {bytes.substr(kCacheEnd), hash_bytes(bytes.substr(0, kCacheBegin), flags)};
  }
  return {bytes, flags};
}

/// Returns the sum of the hashes of a collection's elements. A sum ignores their order, so the hash
/// of a list element includes its index. `position` is the index of the first element in `words`.
std::uint64_t sum_of_elements(Encoding encoding, std::span<const std::string_view> words,
                              std::uint64_t position) noexcept {
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < words.size(); i += element_width(encoding)) {
    const std::uint64_t first = hash_bytes(words[i]);
    if (encoding == Encoding::Hash || encoding == Encoding::ExpiringHash) {
      sum += hash_bytes(words[i + 1], first);
    } else if (encoding == Encoding::SortedSet) {
      sum += hash_score(words[i + 1], first);
    } else {
      sum += encoding == Encoding::List ? hash_number(position + i, first) : first;
    }
  }
  return sum;
}

std::uint64_t digest_of_sum(Encoding encoding, std::uint64_t sum) noexcept {
  return nonzero_digest(hash_number(sum, hash_bytes(add_command_of(encoding))));
}

}  // namespace

std::string_view add_command_of(Encoding encoding) noexcept {
  switch (encoding) {
    case Encoding::List:
      return "RPUSH";
    case Encoding::Set:
      return "SADD";
    case Encoding::Hash:
    case Encoding::ExpiringHash:
      return "HSET";
    case Encoding::SortedSet:
      return "ZADD";
    default:
      return {};
  }
}

std::size_t element_width(Encoding encoding) noexcept {
  if (encoding == Encoding::ExpiringHash) {
    return 3;
  }
  return encoding == Encoding::Hash || encoding == Encoding::SortedSet ? 2 : 1;
}

bool split_collection(Encoding encoding, std::string_view bytes,
                      std::vector<std::string_view>& words) {
  return !add_command_of(encoding).empty() && resp::split_words(bytes, words) && !words.empty() &&
         words.size() % element_width(encoding) == 0;
}

std::vector<std::string> split_value(Encoding encoding, std::string_view bytes) {
  if (encoding == Encoding::Stream) {
    return {std::string(bytes)};
  }
  std::vector<std::string> pieces;
  std::vector<std::string_view> words;
  if (!split_collection(encoding, bytes, words)) {
    for (std::size_t at = 0; at < bytes.size(); at += kPieceBytes) {
      pieces.emplace_back(bytes.substr(at, kPieceBytes));
    }
  }
  for (std::size_t begin = 0, end = 0; begin < words.size(); begin = end) {
    for (; end < words.size() && words[end].data() < words[begin].data() + kPieceBytes;) {
      end += element_width(encoding);
    }
    resp::append_request(std::span(words).subspan(begin, end - begin), pieces.emplace_back());
  }
  return pieces;
}

std::string join_pieces(Encoding encoding, std::span<const std::string> pieces) {
  const bool has_elements = !add_command_of(encoding).empty();
  std::string bytes;
  std::size_t count = 0;
  for (const std::string_view piece : pieces) {
    count += has_elements ? base::leading_number(piece.substr(1)) : 0;
    bytes += piece.substr(has_elements ? piece.find('\n') + 1 : 0);
  }
  std::string header;
  append_array_header(header, count);
  return has_elements ? header + bytes : bytes;
}

Encoding encoding_of_type(std::string_view type) noexcept {
  if (type == "string") {
    return Encoding::String;
  }
  if (type == "list") {
    return Encoding::List;
  }
  if (type == "set") {
    return Encoding::Set;
  }
  if (type == "hash") {
    return Encoding::Hash;
  }
  return type == "zset" ? Encoding::SortedSet : Encoding::Dump;
}

void append_value_read(std::string& out, std::string_view key, Encoding encoding) {
  switch (encoding) {
    case Encoding::String:
      return append_command(out, {"MGET", key});
    case Encoding::Stream:
      return append_command(out, {"XINFO", "STREAM", key, "FULL", "COUNT", "0"});
    case Encoding::Dump:
      return append_command(out, {"DUMP", key});
    case Encoding::List:
      return append_command(out, {"LRANGE", key, "0", "-1"});
    case Encoding::Set:
      return append_command(out, {"SMEMBERS", key});
    case Encoding::ExpiringHash:
    case Encoding::Hash:
      return append_command(out, {"HGETALL", key});
    case Encoding::SortedSet:
      return append_command(out, {"ZRANGE", key, "0", "-1", "WITHSCORES"});
  }
}

std::size_t append_value_build(std::string& out, std::string_view key, const Value& value) {
  const auto encoding = static_cast<Encoding>(value.encoding);
  if (encoding == Encoding::Dump) {
    append_command(out, {"RESTORE", key, "0", value.bytes});
    return 1;
  }
  if (StreamPart stream;
      encoding == Encoding::Stream && read_stream_piece(value.bytes, true, true, stream)) {
    const std::size_t begin = out.size();
    append_stream_build(out, key, stream, true, true);
    std::size_t count = 0;
    for (resp::ReplyCursor cursor(std::string_view(out).substr(begin)); cursor.skip();) {
      ++count;
    }
    return count;
  }
  std::vector<std::string_view> words;
  if (!split_collection(encoding, value.bytes, words)) {
    return 0;
  }
  const std::size_t swap = encoding == Encoding::SortedSet ? 1 : 0;  // ZADD takes the score first.
  const std::size_t width = element_width(encoding);
  const std::size_t added = std::min<std::size_t>(width, 2);
  std::size_t commands = 0;
  for (std::size_t begin = 0; begin < words.size();
       begin += kBuildElementsMax * width, ++commands) {
    const std::size_t end = std::min(words.size(), begin + (kBuildElementsMax * width));
    append_array_header(out, 2 + ((end - begin) / width * added));
    append_bulk(out, add_command_of(encoding));
    append_bulk(out, key);
    for (std::size_t i = begin; i < end; ++i) {
      if (i % width < added) {
        append_bulk(out, words[i ^ swap]);
      }
    }
  }
  for (std::size_t i = 0; encoding == Encoding::ExpiringHash && i < words.size(); i += width) {
    if (words[i + 2] != "-1") {
      append_command(out, {"HPEXPIREAT", key, words[i + 2], "FIELDS", "1", words[i]});
      ++commands;
    }
  }
  return commands;
}

std::uint64_t string_digest(std::string_view bytes, std::uint32_t flags) noexcept {
  const auto [rest, seed] = hashed_part_of(bytes, flags);
  return nonzero_digest(hash_bytes(rest, seed));
}

std::optional<std::uint64_t> collection_digest(Encoding encoding, std::string_view bytes) {
  std::vector<std::string_view> words;
  if (!split_collection(encoding, bytes, words)) {
    return std::nullopt;
  }
  return digest_of_sum(encoding, sum_of_elements(encoding, words, 0));
}

std::uint64_t opaque_digest(std::string_view type, std::string_view bytes) noexcept {
  return nonzero_digest(hash_bytes(bytes, hash_bytes(type)));
}

PieceDigest::PieceDigest(std::string_view type, std::uint64_t length)
    : encoding_(type == kExpiringHashType ? Encoding::ExpiringHash : encoding_of_type(type)),
      length_(length) {
  if (encoding_ == Encoding::ExpiringHash) {
    metadata_.kind = KeyMetadata::Kind::Hash;
  } else if (encoding_ == Encoding::Dump) {
    std::string header;
    append_array_header(header, length);
    start_hash(hash_bytes(type));
    add_to_hash(header);
  }
}

void PieceDigest::add(std::string_view piece) {
  std::vector<std::string_view> parts;
  if (encoding_ == Encoding::String) {
    std::string_view bytes = resp::bulk_of(piece).value_or("");
    count_ += bytes.size();
    if (hash_ == nullptr) {
      const auto [rest, seed] = hashed_part_of(bytes, 0);
      start_hash(seed);
      bytes = rest;
    }
    add_to_hash(bytes);
  } else if (encoding_ == Encoding::Dump && resp::split_words(piece, parts) && !parts.empty()) {
    add_stream_metadata(parts);
  } else if (encoding_ == Encoding::ExpiringHash && split_collection(encoding_, piece, parts)) {
    add_fields(parts);
  } else if (encoding_ == Encoding::Dump && resp::split_array(piece, parts)) {
    count_ += parts.size();
    add_to_hash(piece.substr(piece.find('\n') + 1));
  } else if (split_collection(encoding_, piece, parts)) {
    sum_ += sum_of_elements(encoding_, parts, count_);
    count_ += parts.size() / element_width(encoding_);
  }
}

void PieceDigest::add_fields(std::span<const std::string_view> words) {
  for (std::size_t i = 0; i < words.size(); i += element_width(encoding_)) {
    const std::uint64_t name = hash_bytes(words[i]);
    if (std::ranges::contains(recent_fields_, name)) {
      continue;
    }
    recent_fields_.at(count_++ % kRecentFieldsMax) = name;
    const std::uint64_t field =
        sum_of_elements(encoding_, words.subspan(i, element_width(encoding_)), 0);
    sum_ += field;
    const auto time = base::leading_number<Expiry>(words[i + 2]);
    if (time <= 0) {
      metadata_.digest += field;
      continue;
    }
    metadata_.earliest = ++metadata_.count == 1 ? time : std::min(metadata_.earliest, time);
    metadata_.latest = std::max(metadata_.latest, time);
    metadata_.names_digest += name;
    metadata_.time_sum += static_cast<std::uint64_t>(time);
  }
}

void PieceDigest::add_stream_metadata(std::span<const std::string_view> words) {
  metadata_.kind = KeyMetadata::Kind::Stream;
  for (std::size_t i = 0; i + 1 < words.size(); i += 2) {
    metadata_.digest += hash_bytes(words[i + 1], hash_bytes(words[i]));
    metadata_.count += base::leading_number(words[i + 1]);
  }
}

std::uint64_t PieceDigest::finish() const noexcept {
  if (count_ != length_ && encoding_ != Encoding::ExpiringHash) {
    return 0;
  }
  return hash_ == nullptr ? digest_of_sum(encoding_, sum_)
                          : nonzero_digest(XXH3_64bits_digest(hash_.get()));
}

void PieceDigest::start_hash(std::uint64_t seed) {
  hash_.reset(XXH3_createState());
  KVF_CHECK(hash_ != nullptr);
  XXH3_64bits_reset_withSeed(hash_.get(), seed);
}

void PieceDigest::add_to_hash(std::string_view bytes) noexcept {
  XXH3_64bits_update(hash_.get(), bytes.data(), bytes.size());
}

void PieceDigest::FreeState::operator()(XXH3_state_s* state) const noexcept {
  XXH3_freeState(state);
}

bool split_elements(std::string_view pieces, std::vector<std::string_view>& words) {
  words.clear();
  std::vector<std::string_view> own;
  resp::ReplyCursor cursor(pieces);
  do {
    if (std::string_view piece; !cursor.value(piece) || !resp::split_words(piece, own)) {
      return false;
    }
    words.append_range(own);
  } while (!cursor.is_over());
  return true;
}

}  // namespace kvferry::convergence
