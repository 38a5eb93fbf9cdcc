// The part of RedisEffects that rewrites stream commands for the followers, where the result
// depends on a server's clock or memory layout.
#include <algorithm>
#include <bit>
#include <optional>
#include <string>
#include <xxhash.h>

#include "core/base/number_text.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/stream_options.h"
#include "ring/model/codec.h"
#include "ring/stores/redis_log/redis_effects.h"
#include "ring/stores/resp_text.h"

namespace kvferry::convergence {
namespace {

using redis::group_read_of;
using redis::GroupRead;
using redis::is_deleted_entry;
using redis::kClaimIdsAt;
using redis::kEndlessIdleTime;
using redis::stream_options_of;
using redis::StreamOptions;

/// Returns the message id that Redis 8.8 gives these fields and values for IDMPAUTO.
std::string content_id_of(RedisWords fields) {
  XXH128_hash_t sum{};
  XXH128_hash_t parity{};
  std::string pair;
  for (std::size_t i = 0; i + 1 < fields.size(); i += 2) {
    pair = fields[i];
    Encoder(pair).put(std::uint64_t{fields[i].size()});
    pair += fields[i + 1];
    const XXH128_hash_t hash = XXH3_128bits(pair.data(), pair.size());
    sum = {sum.low64 + hash.low64, sum.high64 + hash.high64};
    parity = {parity.low64 ^ hash.low64, parity.high64 ^ hash.high64};
  }
  return encode(sum.low64 ^ std::rotl(parity.high64, 1)) +
         encode(sum.high64 ^ std::rotl(parity.low64, 1));
}

}  // namespace

bool depends_on_replica(const redis::Command& command, RedisWords words) noexcept {
  switch (command.id) {
    case redis::Id::Xadd:
    case redis::Id::Xtrim:
      return has_among(words, 2, {"*", "~"});
    case redis::Id::Xclaim:
    case redis::Id::Xautoclaim:
      return words.size() > kClaimIdsAt && words[kClaimIdsAt - 1] != "0";
    case redis::Id::Xreadgroup:
      return group_read_of(words).has_other_option || group_read_of(words).claims;
    default:
      return false;
  }
}

// Replicates XREADGROUP as two commands for each stream. The XREADGROUP itself advances the group
// and counts the deliveries. An XCLAIM with JUSTID then sets only the delivery time, to that of the
// leader.
void RedisEffects::derive_group_read() {
  const GroupRead read = group_read_of(write_->words);
  // A read that no command can repeat is reported as Opaque, which makes followers copy the whole
  // stream, and also wakes all blocked readers of the stream. A read that returned no entries must
  // never be reported so, or the blocked readers would wake each other forever.
  std::int64_t count = 0;
  const bool has_entries = resp::ReplyCursor(write_->reply).array(count) && count > 0;
  const bool reads_history = std::ranges::count(read.ids, ">") != std::ssize(read.ids);
  if (has_entries && (read.has_other_option || (read.claims && reads_history))) {
    report(Effect::Kind::Opaque);
    return;
  }
  if (read.claims || read.has_other_option) {
    derive_claiming_read(read.group, read.consumer);
    return;
  }
  for (std::size_t i = 0; i < read.keys.size(); ++i) {
    words_.assign(read.head.begin(), read.head.end());
    words_.insert(words_.end(), {read.keys[i], read.ids[i]});
    report_on(read.keys[i]);
  }
  const std::optional<std::int64_t> now_ms = probed_time();
  resp::ReplyCursor streams(write_->reply);
  if (!read.is_acknowledged || !now_ms || !streams.array(count)) {
    return;
  }
  std::string_view key;
  std::string_view entries;
  // For a script that uses RESP3, the reply is a map, so a stream's name and entries have no array
  // header around them.
  while ((streams.type() != '*' || streams.array(count)) && streams.text(key) &&
         streams.value(entries)) {
    words_ = {"XCLAIM", key, read.group, read.consumer, "0"};
    if (add_ids(entries) && words_.size() > kClaimIdsAt && narrow_to(key)) {
      words_.emplace_back("JUSTID");
      report_claim(*now_ms);
    }
  }
}

// Replicates an XREADGROUP with CLAIM by the ids in its reply, because the claimed entries depend
// on the clock. Each entry in the reply ends with its idle time and its number of earlier
// deliveries. Newly delivered entries have 0 for both numbers, and come last.
void RedisEffects::derive_claiming_read(std::string_view group, std::string_view consumer) {
  const bool is_acknowledged = group_read_of(write_->words).is_acknowledged;
  const std::int64_t now_ms = probed_time().value_or(write_->unix_ms);
  for (const EffectKey& key : write_->keys) {
    words_ = {"XGROUP", "CREATECONSUMER", key.name, group, consumer};
    effect_.keys.assign(1, key);
    report_words(Effect::Kind::KeepsExpiry);
  }
  resp::ReplyCursor streams(write_->reply);
  std::int64_t count = 0;
  streams.array(count);
  std::string_view key;
  std::string_view entries;
  while ((streams.type() != '*' || streams.array(count)) && streams.text(key) &&
         streams.value(entries) && resp::split_array(entries, parts_)) {
    const auto fresh = std::ranges::find_if(
        parts_, [](std::string_view entry) { return entry.ends_with("\r\n:0\r\n:0\r\n"); });
    const auto report_ids = [&](auto begin, auto end,
                                std::initializer_list<std::string_view> options) {
      words_ = {"XCLAIM", key, group, consumer, "0"};
      std::transform(begin, end, std::back_inserter(words_),
                     [](std::string_view entry) { return first_text_in(entry).value_or(""); });
      words_.insert(words_.end(), options);
      if (begin != end && narrow_to(key)) {
        report_claim(now_ms);
      }
    };
    report_ids(parts_.begin(), fresh, {});
    const Decimal fresh_count(parts_.end() - fresh);
    if (fresh != parts_.end() && narrow_to(key)) {
      words_ = {"XREADGROUP", "GROUP", group, consumer, "COUNT", fresh_count.text()};
      if (!is_acknowledged) {
        words_.emplace_back("NOACK");
      }
      words_.insert(words_.end(), {"STREAMS", key, ">"});
      report_words(Effect::Kind::KeepsExpiry);
    }
    report_ids(fresh, is_acknowledged ? parts_.end() : fresh, {"JUSTID"});
  }
}

void RedisEffects::report_claim(std::int64_t delivered_at_ms) {
  const Decimal time(delivered_at_ms);
  words_.insert(words_.end(), {"TIME", time.text()});
  report_words(Effect::Kind::KeepsExpiry);
}

// Replicates XADD or XTRIM. How much `~` trims depends on how a server has packed the entries, so
// followers trim to the leader's exact length. The option ACKED removes only acknowledged entries,
// which no length or id can express. Followers then repeat the trim with that option, and compare
// the resulting length with the leader's.
void RedisEffects::derive_trim() {
  const RedisWords words = write_->words;
  const StreamOptions options = stream_options_of(words);
  const std::optional<std::string_view> id = resp::bulk_of(write_->reply);
  const RedisWords rest = words.subspan(options.end);
  const bool has_id = id && !rest.empty() && rest[0].find_first_of("*0123456789") == 0;
  if (!has_id && !rest.empty()) {
    report(Effect::Kind::Opaque);
    return;
  }
  const bool keeps_unacknowledged = has_among(options.references, 0, {"acked"});
  const Decimal length(resp::integer_of(write_->probe).value_or(0));
  words_ = {words[0], words[1]};
  add_words(options.creation);
  add_words(options.references);
  if (options.is_approximate() && !keeps_unacknowledged) {
    words_.insert(words_.end(), {"MAXLEN", length.text()});
  } else {
    add_words(options.trim);
    add_words(options.is_approximate() ? options.limit : RedisWords());
  }
  if (has_id) {
    words_.push_back(*id);
    add_words(rest.subspan(1));
  }
  // An XADD with IDMP or IDMPAUTO (the options that drop duplicate messages) may fail on a follower
  // without harm. For a duplicate, the leader returns the id of the earlier entry, and the follower
  // refuses to add that id again.
  const RedisWords idempotence = has_id ? options.idempotence : RedisWords();
  report_words(Effect::Kind::KeepsExpiry, idempotence.empty() ? "" : kMayFailNote);

  effect_.keys.front().expiry = std::max(effect_.keys.front().expiry, kPersistent);
  if (has_id && idempotence.size() == 3) {
    report_message_id(idempotence[1], idempotence[2], *id);
  } else if (has_id && idempotence.size() == 2) {
    report_content_id(idempotence[1], rest.subspan(1), *id);
  }
  if (keeps_unacknowledged && !options.trim.empty()) {
    words_ = {"XLEN", words[1]};
    report_words(Effect::Kind::KeepsExpiry, write_->probe);
  }
}

void RedisEffects::report_message_id(std::string_view producer, std::string_view message,
                                     std::string_view id) {
  words_ = {"XIDMPRECORD", write_->words[1], producer, message, id};
  report_words(Effect::Kind::KeepsExpiry);
}

// XADD with IDMPAUTO derives an id from the message's content, to detect duplicates. No command
// reveals that content id, so content_id_of() recomputes it, and the follower records it. The
// follower then checks it by repeating the XADD, which must count as a duplicate. If its server
// derives another content id, the XADD adds an entry instead, and the follower copies the stream
// from the leader.
void RedisEffects::report_content_id(std::string_view producer, RedisWords fields,
                                     std::string_view id) {
  report_message_id(producer, content_id_of(fields), id);
  words_ = {"XADD", write_->words[1], "IDMPAUTO", producer, "*"};
  add_words(fields);
  report_words(Effect::Kind::KeepsExpiry, write_->reply);
}

void RedisEffects::derive_claim() {
  const RedisWords words = write_->words;
  const std::size_t options_at = redis::claim_options_at(words);
  words_ = {words[0], words[1], words[2], words[3], "0"};
  if (!add_ids(write_->reply)) {
    report(Effect::Kind::Opaque);
    return;
  }
  const bool has_claimed_all = words_.size() == options_at;
  if (words_.size() > kClaimIdsAt) {
    const std::int64_t now_ms = probed_time().value_or(write_->unix_ms);
    std::int64_t time = now_ms;
    for (std::size_t at = options_at; at < words.size(); ++at) {
      if (at + 1 == words.size() || !is_among(words[at], {"idle", "time"})) {
        words_.push_back(words[at]);
        continue;
      }
      // Like the server, treat a delivery time before 1970 or in the future as the present time.
      const auto given = base::leading_number<std::int64_t>(words[at + 1]);
      time = now_ms;
      if (given >= 0 && given <= now_ms) {
        time = resp::is_word(words[at], "idle") ? now_ms - given : given;
      }
      ++at;
    }
    report_claim(time);
  }
  if (!has_claimed_all) {
    words_.assign(words.begin(), words.end());
    words_[kClaimIdsAt - 1] = kEndlessIdleTime;
    report_words(Effect::Kind::KeepsExpiry);
  }
}

// Replicates XAUTOCLAIM as an XCLAIM of the ids in its reply. The reply has a cursor, the claimed
// entries, and the ids of deleted entries.
void RedisEffects::derive_autoclaim() {
  const RedisWords words = write_->words;
  words_ = {"XCLAIM", words[1], words[2], words[3], "0"};
  if (!resp::split_array(write_->reply, parts_) || parts_.size() != 3 || !add_ids(parts_[1]) ||
      !add_ids(parts_[2])) {
    report(Effect::Kind::Opaque);
    return;
  }
  if (words_.size() == kClaimIdsAt) {
    // Nothing was claimed. An XCLAIM of the impossible id 0-0 is still sent, because the command
    // may have created the consumer.
    words_.emplace_back("0-0");
  }
  if (has_among(words, kClaimIdsAt, {"justid"})) {
    words_.emplace_back("JUSTID");
  }
  report_claim(probed_time().value_or(write_->unix_ms));
}

bool RedisEffects::add_ids(std::string_view reply) {
  resp::ReplyCursor cursor(reply);
  std::int64_t count = 0;
  cursor.array(count);
  for (std::string_view entry; count > 0 && cursor.value(entry); --count) {
    const std::optional<std::string_view> id = first_text_in(entry);
    if (!id) {
      return false;
    }
    if (!is_deleted_entry(entry)) {
      words_.push_back(*id);
    }
  }
  return cursor.is_over();
}

}  // namespace kvferry::convergence
