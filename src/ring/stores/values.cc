#include "ring/stores/values.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <vector>

#include "ring/stores/resp_text.h"

namespace kvferry::convergence {
namespace {

/// The words of a collection that one command adds. The number is even, to keep pairs together.
constexpr std::size_t kBuildWordsMax = 1024;

std::uint64_t nonzero_digest(std::uint64_t hash) noexcept {
  return hash == 0 ? 1 : hash;
}

std::uint64_t hash_number(std::uint64_t number, std::uint64_t seed) noexcept {
  static_assert(std::endian::native == std::endian::little);
  const auto bytes = std::bit_cast<std::array<char, sizeof(number)>>(number);
  return hash_bytes({bytes.data(), bytes.size()}, seed);
}

bool has_pairs(Encoding encoding) noexcept {
  return encoding == Encoding::Hash || encoding == Encoding::SortedSet;
}

/// Returns "" unless `encoding` consists of elements.
std::string_view add_command_of(Encoding encoding) noexcept {
  switch (encoding) {
    case Encoding::List:
      return "RPUSH";
    case Encoding::Set:
      return "SADD";
    case Encoding::Hash:
      return "HSET";
    case Encoding::SortedSet:
      return "ZADD";
    default:
      return {};
  }
}

bool split_collection(Encoding encoding, std::string_view bytes,
                      std::vector<std::string_view>& words) {
  return !add_command_of(encoding).empty() && resp::split_words(bytes, words) && !words.empty() &&
         (!has_pairs(encoding) || words.size() % 2 == 0);
}

/// Server versions print the same score differently, and some drop the sign of zero.
std::uint64_t hash_score(std::string_view text, std::uint64_t seed) noexcept {
  double score = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), score).ec != std::errc{}) {
    return hash_bytes(text, seed);
  }
  return hash_number(score == 0 ? 0 : std::bit_cast<std::uint64_t>(score), seed);
}

}  // namespace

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
    case Encoding::Dump:
      return append_command(out, {"DUMP", key});
    case Encoding::List:
      return append_command(out, {"LRANGE", key, "0", "-1"});
    case Encoding::Set:
      return append_command(out, {"SMEMBERS", key});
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
  std::vector<std::string_view> words;
  if (!split_collection(encoding, value.bytes, words)) {
    return 0;
  }
  const std::size_t swap = encoding == Encoding::SortedSet ? 1 : 0;  // ZADD takes the score first.
  std::size_t commands = 0;
  for (std::size_t begin = 0; begin < words.size(); begin += kBuildWordsMax, ++commands) {
    const std::size_t end = std::min(words.size(), begin + kBuildWordsMax);
    append_array_header(out, 2 + end - begin);
    append_bulk(out, add_command_of(encoding));
    append_bulk(out, key);
    for (std::size_t i = begin; i < end; ++i) {
      append_bulk(out, words[i ^ swap]);
    }
  }
  return commands;
}

bool has_field_expiry(std::string_view payload) noexcept {
  // The first byte is the RDB type. Redis and Valkey have added these types after all plain ones.
  constexpr unsigned char kFirstTypeWithFieldExpiry = 22;
  return !payload.empty() &&
         static_cast<unsigned char>(payload.front()) >= kFirstTypeWithFieldExpiry;
}

std::uint64_t string_digest(std::string_view bytes, std::uint32_t flags) noexcept {
  return nonzero_digest(hash_bytes(bytes, flags));
}

std::optional<std::uint64_t> collection_digest(Encoding encoding, std::string_view bytes) {
  std::vector<std::string_view> words;
  if (!split_collection(encoding, bytes, words)) {
    return std::nullopt;
  }
  // A sum does not depend on the order, and a list puts each position into its term.
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < words.size(); i += has_pairs(encoding) ? 2U : 1U) {
    const std::uint64_t first = hash_bytes(words[i]);
    if (encoding == Encoding::Hash) {
      sum += hash_bytes(words[i + 1], first);
    } else if (encoding == Encoding::SortedSet) {
      sum += hash_score(words[i + 1], first);
    } else {
      sum += encoding == Encoding::List ? hash_number(i, first) : first;
    }
  }
  return nonzero_digest(hash_number(sum, hash_bytes(add_command_of(encoding))));
}

std::uint64_t opaque_digest(std::string_view type, std::string_view bytes) noexcept {
  return nonzero_digest(hash_bytes(bytes, hash_bytes(type)));
}

}  // namespace kvferry::convergence
