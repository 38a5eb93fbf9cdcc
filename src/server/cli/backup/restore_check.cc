#include "server/cli/backup/restore_check.h"

#include <algorithm>
#include <climits>
#include <set>
#include <utility>
#include <vector>

#include "core/base/printable.h"
#include "core/base/resources/size_text.h"
#include "core/protocol/resp/reply_cursor.h"
#include "ring/model/codec.h"
#include "ring/model/key_name.h"
#include "ring/service/keyspace_requests.h"
#include "ring/stores/resp_text.h"
#include "ring/stores/table/dialect.h"
#include "ring/stores/values.h"
#include "server/cli/backup/transfer_text.h"

namespace kvferry::cli {
namespace {

/// Every store takes a key and a string of this size together.
constexpr std::size_t kUntriedItemBytesMax = 512;
/// All replicas load a trial at the same time, so a larger DUMP would pause a ring that is serving.
constexpr std::size_t kTriedDumpBytesMax = std::size_t{1} << 20;
/// A server may hold a collection in this fraction of its encoded size.
constexpr std::size_t kCollectionShrinkMax = 4;

ring::BucketTypes bucket_types_in(const convergence::RingProfile& profile) {
  std::vector<ring::BucketType> types;
  std::string_view default_name;
  for (const convergence::BucketProfile& bucket : profile.buckets) {
    types.push_back({.name = bucket.name, .replicas_max = bucket.replicas_max});
    if (bucket.is_default) {
      default_name = bucket.name;
    }
  }
  return {std::move(types), default_name};
}

bool has_expiring_field(std::string_view triples) {
  std::vector<std::string_view> words;
  resp::split_words(triples, words);
  for (std::size_t at = 2; at < words.size(); at += 3) {
    if (words[at] != "-1") {
      return true;
    }
  }
  return false;
}

bool has_encoding(const convergence::BackupKey& key, convergence::Encoding encoding) {
  return key.encoding == static_cast<std::uint8_t>(encoding);
}

/// Returns the checksum that ends a DUMP, which is the CRC-64 of Jones.
std::uint64_t dump_checksum(std::string_view bytes) {
  constexpr std::uint64_t kReflectedPolynomial = 0x95ac9329ac4bc9b5;
  std::uint64_t sum = 0;
  for (const char byte : bytes) {
    sum ^= static_cast<unsigned char>(byte);
    for (int bit = 0; bit < CHAR_BIT; ++bit) {
      sum = (sum >> 1U) ^ ((sum & 1U) * kReflectedPolynomial);
    }
  }
  return sum;
}

std::string_view version_of_dump(std::string_view dump) {
  return dump.substr(dump.size() - convergence::kDumpFooterBytes, 2);
}

/// Returns what a server must be able to read if it is to read `dump`. A server that accepts a
/// version knows all its types but those of modules, so an empty string can stand for a large
/// value.
std::string sample_of_dump(std::string_view dump) {
  constexpr char kModuleType = 7;
  if (dump.size() <= kTriedDumpBytesMax || dump.front() == kModuleType) {
    return std::string(dump);
  }
  std::string sample = std::string(2, '\0') + std::string(version_of_dump(dump));
  const std::uint64_t sum = dump_checksum(sample);
  for (std::size_t i = 0; i < sizeof sum; ++i) {
    sample += static_cast<char>(sum >> (i * CHAR_BIT));
  }
  return sample;
}

}  // namespace

RestoreCheck::RestoreCheck(const convergence::RingProfile& ring, std::uint64_t trial_id)
    : ring_(ring),
      buckets_(bucket_types_in(ring)),
      trial_key_(fmt::format("kvferry:{:016x}", trial_id)) {
  for (const convergence::MemberProfile& member : ring.members) {
    if (member.format == "memcached" || member.format == "embedded" || member.format == "durable") {
      string_store_ = fmt::format("the {} store of {}", member.format, member.name);
    }
  }
}

std::string RestoreCheck::check_members(bool may_replace) const {
  for (const convergence::MemberProfile& member : ring_.members) {
    if (member.format.empty()) {
      return member.name + " or its store is down; wait until `kvferry ring status` succeeds";
    }
    if (member.has_keys && !may_replace) {
      return "the ring is not empty; flush it, or add --replace to overwrite keys of the same name "
             "and keep the others";
    }
  }
  return {};
}

std::string RestoreCheck::check_library(std::string_view code) const {
  if (string_store_.empty()) {
    return {};
  }
  return fmt::format(
      "the function library '{:.60}' cannot run in {}; use a ring of Redis or Valkey servers",
      base::terminal_safe(code.substr(0, code.find('\n'))), string_store_);
}

std::string RestoreCheck::find_misfit(const convergence::BackupKey& key) const {
  if (!convergence::database_refusal(ring_.databases, key.database).empty()) {
    return std::ranges::count(ring_.databases.reserved, key.database) != 0
               ? "is in the ring's version_db; give the nodes another version_db"
               : "is in a database that the ring's stores lack; use Redis "
                 "servers with more databases";
  }
  if (key.key.starts_with(convergence::kDatabaseMark)) {
    return "begins with bytes that a ring reserves; rename it";
  }
  if (const ring::BucketType* const bucket = buckets_.find(key.key);
      bucket != nullptr && bucket->replicas_max != 0) {
    return "has a bucket type with n_val, whose keys no log carries; remove that n_val";
  }
  if (ring_.is_redis && key.flags != 0) {
    return "has memcached's client flags, which Redis clients cannot see; use a memcached ring";
  }
  if (string_store_.empty()) {
    return has_encoding(key, convergence::Encoding::Stream) && ring_.takes_streams != true
               ? "is a stream, which some node cannot build; allow the "
                 "servers' user the commands for copies of streams"
               : "";
  }
  if (!has_encoding(key, convergence::Encoding::String)) {
    return "is not a string, and " + string_store_ +
           " holds only strings; use a ring of Redis or Valkey servers";
  }
  const convergence::Dialect& dialect =
      ring_.is_redis ? convergence::embedded_redis_dialect() : convergence::memcached_dialect();
  return dialect.can_store(key.key) ? ""
                                    : "is empty or too long for " + string_store_ +
                                          "; use a ring of Redis or Valkey servers";
}

void RestoreCheck::consider_for_trial(const convergence::BackupKey& key) {
  // The trial only tests whether the servers' version has expiring fields, so a sample is enough.
  if (has_encoding(key, convergence::Encoding::ExpiringHash) && has_expiring_field(key.value)) {
    std::string sample;
    convergence::append_command(sample, {"field", "value", "70000000000000"});
    trials_.try_emplace(
        "fields",
        Trial{.subject = key_text(key.database, key.key) + " (a hash with expiring fields)",
              .chunk = convergence::encode(convergence::BackupKey{
                  .key = trial_key_, .encoding = key.encoding, .value = sample})});
  }
  const bool is_dump = has_encoding(key, convergence::Encoding::Dump);
  const std::size_t bytes = key.key.size() + key.value.size();
  if (!is_dump && (string_store_.empty() || bytes <= kUntriedItemBytesMax)) {
    return;
  }
  Trial& trial =
      trials_[is_dump ? std::string(version_of_dump(key.value)) + key.value.front() : ""];
  if (trial.bytes != 0 && (is_dump ? bytes >= trial.bytes : bytes <= trial.bytes)) {
    return;
  }
  // A store's limit covers the key and the value together.
  std::string name = trial_key_;
  name.resize(std::max(name.size(), key.key.size()), '-');
  const std::string value =
      is_dump ? sample_of_dump(key.value) : std::string(key.value.substr(0, bytes - name.size()));
  trial = {.subject = fmt::format("{} ({}{})", key_text(key.database, key.key),
                                  base::size_text(key.value.size()),
                                  is_dump ? " in the DUMP format of its server's version" : ""),
           .bytes = bytes,
           .chunk = convergence::encode(convergence::BackupKey{
               .key = name, .encoding = key.encoding, .flags = key.flags, .value = value})};
}

std::string RestoreCheck::add_key(const convergence::BackupKey& key) {
  if (key.expiry != convergence::kPersistent && key.expiry <= ring_.unix_ms) {
    return {};
  }
  if (const std::string misfit = find_misfit(key); !misfit.empty()) {
    return key_text(key.database, key.key) + " " + misfit;
  }
  const bool is_string = has_encoding(key, convergence::Encoding::String);
  // A server stores the field names that a stream's entries share only once, however long they are.
  const std::size_t bytes = has_encoding(key, convergence::Encoding::Stream) ? 0 : key.value.size();
  bytes_min_ += key.key.size() + (bytes / (is_string ? 1 : kCollectionShrinkMax));
  consider_for_trial(key);
  return {};
}

std::string RestoreCheck::check_capacity() const {
  std::map<std::string, std::uint64_t> limits;
  std::set<std::string> unlimited;
  for (const convergence::MemberProfile& member : ring_.members) {
    limits[member.rack] += member.limit_bytes;
    if (member.limit_bytes == 0) {
      unlimited.insert(member.rack);
    }
  }
  for (const auto& [rack, limit] : limits) {
    if (limit < bytes_min_ && !unlimited.contains(rack)) {
      return fmt::format(
          "the keys need more than {}, and the stores of rack {} hold {}; raise their limits, or "
          "add nodes",
          base::size_text(bytes_min_), rack, base::size_text(limit));
    }
  }
  return {};
}

}  // namespace kvferry::cli
