#include "store/script/execution.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <fmt/format.h>
#include <mutex>

#include "core/base/printable.h"
#include "core/base/store_keys.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/key_spec.h"
#include "core/protocol/redis_commands/selection.h"
#include "core/protocol/resp/glob.h"
#include "core/pubsub/pubsub_replies.h"
#include "store/script/limits.h"
#include "store/script/messages.h"

namespace kvferry::script {
namespace {

using redis::Command;
using redis::Id;

constexpr std::size_t kCallReplyBytesKept = std::size_t{64} << 10;
/// The log shows this much of a script's line, and an error this much of a key.
constexpr std::size_t kLogLineBytesMax = 1024;
constexpr std::size_t kShownKeyBytesMax = 100;

/// Returns the part of `key` that decides its range, as placement::hashed_part() does.
std::string_view tagged_part(std::string_view key, std::string_view hash_tag) {
  const std::size_t open = hash_tag.size() < 2 ? std::string_view::npos : key.find(hash_tag[0]);
  const std::size_t close = open == std::string_view::npos ? open : key.find(hash_tag[1], open + 1);
  return close == std::string_view::npos || close == open + 1
             ? key
             : key.substr(open + 1, close - open - 1);
}

/// Whether a client's session answers `command`, such as INFO, and the store cannot.
bool needs_session(const Command& command) {
  return command.routing == redis::Routing::Local && command.in_multi == redis::InMulti::Refused;
}

bool may_enlarge_keys(const Command& command) {
  return command.is_write() && ((command.flags & redis::kDenyOom) != 0 ||
                                command.id == Id::Rename || command.id == Id::Renamenx);
}

std::int64_t count_receivers(const pubsub::SubscriptionCounts& counts, const Command& command,
                             std::string_view channel) {
  using Kind = call::ChannelKind;
  if (command.id == Id::Spublish) {
    return counts.find(Kind::Shard, channel).sessions;
  }
  std::int64_t count = counts.find(Kind::Channel, channel).sessions;
  counts.for_each(Kind::Pattern, [&](std::string_view pattern, const auto& row) {
    count += resp::matches_glob(pattern, channel) ? row.sessions : 0;
  });
  return count;
}

}  // namespace

void Execution::begin(const Options& options) {
  options_ = options;
  earlier_message_bytes_ = options.messages->size();
  has_flushed_ = false;
  is_undo_log_full_ = false;
}

void Execution::roll_back() {
  undo_.roll_back(*options_.storage);
  options_.messages->resize(earlier_message_bytes_);
}

void Execution::end() {
  undo_.clear();
  if (reply_.capacity() > kCallReplyBytesKept) [[unlikely]] {
    std::string().swap(reply_);
  }
  if (names_.capacity() > kCallReplyBytesKept) [[unlikely]] {
    std::string().swap(names_);
  }
}

std::optional<std::string_view> Execution::call(Words words, resp::Version version) {
  reply_.clear();
  resp::ReplyWriter reply(version, reply_);
  const redis::Resolution found = redis::resolve(words);
  const Command& command = *found.command;
  if (const std::string_view error = check(found, words); !error.empty()) {
    reply.error(error);
    return reply_;
  }
  if ((command.flags & redis::kPubSub) != 0) [[unlikely]] {
    run_pubsub(command, words, reply);
    return reply_;
  }
  base::name_keys(options_.database, keys_, names_);
  if (!options_.storage->admit(command, keys_) ||
      (command.is_write() && !save_written_keys(command))) {
    return std::nullopt;
  }
  reply.set_limit(options_.reply_bytes_max);
  options_.storage->run(words, options_.database, reply, reply_);
  if (reply.is_cut()) [[unlikely]] {
    reply_.clear();
    reply.error("ERR kvferry: the reply is larger than a script's memory; ask for fewer values");
  }
  if (command.has(redis::Trait::Flushes) && !reply_.starts_with('-')) [[unlikely]] {
    has_flushed_ = true;
    undo_.note_flush(command.id == Id::Flushall ? std::nullopt : std::optional(options_.database));
  }
  if (!reply_.starts_with('-')) {
    options_.database = redis::database_after(command, words, options_.database);
  }
  if (may_enlarge_keys(command)) {
    measure_written_keys();
  }
  return has_grown_too_much() ? std::nullopt : std::optional<std::string_view>(reply_);
}

/// Also finds the command's keys.
std::string_view Execution::check(const redis::Resolution& found, Words words) {
  const Command& command = *found.command;
  if (found.state != redis::Resolution::State::Known) {
    return "ERR Unknown Redis command called from script";
  }
  if (!redis::has_good_count(command, static_cast<std::uint32_t>(words.size()))) {
    return "ERR Wrong number of args calling Redis command from script";
  }
  if ((command.flags & redis::kNoScript) != 0) {
    return "ERR This Redis command is not allowed from script";
  }
  if (needs_session(command)) {
    error_ = fmt::format("ERR kvferry: a script cannot call '{}'; send it from the client",
                         command.name);
    return error_;
  }
  redis::find_keys(command, words, places_);
  keys_.clear();
  for (const redis::KeyPlace& place : places_.all()) {
    keys_.push_back(words[place.index]);
  }
  if (const std::string_view error = check_rules(command, words); !error.empty()) {
    return error;
  }
  if (options_.is_read_only && (command.is_write() || command.has(redis::Trait::Publishes))) {
    return "ERR Write commands are not allowed from read-only scripts.";
  }
  if ((command.flags & redis::kPubSub) != 0) {
    return {};
  }
  for (const std::string_view key : keys_) {
    if (const std::string_view refusal = base::store_key_refusal(key); !refusal.empty()) {
      return refusal;
    }
  }
  return options_.ring == nullptr ? "" : check_ring(command, words, *options_.ring);
}

std::string_view Execution::check_rules(const Command& command, Words words) const {
  if (options_.rules == nullptr) {
    return {};
  }
  switch (
      options_.rules
          ->check(
              {.command = command, .args = words, .keys = places_, .database = options_.database})
          .kind) {
    case acl::Denial::Kind::None:
      return {};
    case acl::Denial::Kind::Key:
      return "ERR The user executing the script can't access at least one of the keys mentioned in "
             "the command arguments";
    case acl::Denial::Kind::Channel:
      return "ERR The user executing the script can't publish to the channel mentioned in the "
             "command";
    default:
      return "ERR The user executing the script can't run this command or subcommand";
  }
}

std::string_view Execution::check_ring(const Command& command, Words words,
                                       const RingScriptOptions& ring) {
  if (const std::uint32_t database = redis::database_after(command, words, options_.database);
      database != options_.database && database < base::kStoreDatabases) {
    return "ERR kvferry: a script on a ring cannot leave its database; send SELECT from the client";
  }
  if (command.has(redis::Trait::Flushes)) {
    return "ERR kvferry: a script on a ring cannot flush; send the command from the client";
  }
  if (command.has(redis::Trait::AllKeys) && ring.limits_keys) {
    return "ERR kvferry: a script sees the keys of one node; send this command from the client";
  }
  for (const std::string_view key : keys_) {
    const auto is_beside = [&, part = tagged_part(key, ring.hash_tag)](std::string_view declared) {
      return tagged_part(declared, ring.hash_tag) == part;
    };
    if (ring.limits_keys && std::ranges::none_of(options_.declared_keys, is_beside)) {
      error_ = fmt::format(
          "ERR kvferry: the script has not declared the key '{}', {}",
          base::printable(key.substr(0, kShownKeyBytesMax)),
          ring.is_logged
              ? "which may be in another range; pass it in KEYS, or set hash_tag and give it the "
                "hash tag of a declared key, as in {jobs}:1 and {jobs}:2"
              : "as it must while no log orders its keys; pass it in KEYS, or see kvferry ring "
                "status");
      return error_;
    }
  }
  return {};
}

bool Execution::save_written_keys(const Command& command) {
  const bool deletes = command.id == Id::Del || command.id == Id::Unlink;
  for (std::size_t i = 0; i < keys_.size() && !is_undo_log_full_; ++i) {
    if (redis::is_written(places_.all()[i].access)) {
      is_undo_log_full_ = !undo_.save(keys_[i], deletes, *options_.storage);
    }
  }
  return !is_undo_log_full_;
}

void Execution::measure_written_keys() {
  for (std::size_t i = 0; i < keys_.size(); ++i) {
    if (redis::is_written(places_.all()[i].access)) {
      undo_.measure(keys_[i], *options_.storage);
    }
  }
}

void Execution::run_pubsub(const Command& command, Words words, resp::ReplyWriter& reply) const {
  const bool publishes = command.has(redis::Trait::Publishes);
  if (publishes &&
      options_.messages->size() + words[1].size() + words[2].size() > kMessageBytesMax) {
    reply.error(fmt::format("ERR kvferry: a script can publish at most {} bytes; divide it",
                            kMessageBytesMax));
    return;
  }
  if (publishes) {
    append_message(words, *options_.messages);
  }
  if (options_.subscriptions == nullptr && publishes) {
    reply.integer(0);
  } else if (options_.subscriptions == nullptr) {
    reply.error(
        "ERR kvferry: a script on a ring cannot count subscribers, because they are on all nodes; "
        "send PUBSUB from the client");
  } else if (const std::string error = publishes ? "" : pubsub::pubsub_error(words);
             !error.empty()) {
    reply.error(error);
  } else {
    const std::lock_guard lock(options_.subscriptions->mutex);
    if (publishes) {
      reply.integer(count_receivers(options_.subscriptions->counts, command, words[1]));
    } else {
      pubsub::write_pubsub_reply(options_.subscriptions->counts, command, words, reply);
    }
  }
}

std::optional<bool> Execution::allows(Words words) {
  const redis::Resolution found = redis::resolve(words);
  if (found.state != redis::Resolution::State::Known) {
    return std::nullopt;
  }
  places_.clear();
  if (redis::has_good_count(*found.command, static_cast<std::uint32_t>(words.size()))) {
    redis::find_keys(*found.command, words, places_);
  }
  return check_rules(*found.command, words).empty();
}

/// Writes at most one line a second, because any client can ask for any number.
void Execution::log(LogLevel level, Words words) {
  constexpr std::array kLevels = {base::LogLevel::Debug, base::LogLevel::Info,
                                  base::LogLevel::Notice, base::LogLevel::Warning};
  const base::LogLevel own = kLevels.at(static_cast<std::size_t>(level));
  if (log_ == nullptr || !log_->is_on(own) ||
      !log_throttle_.allows(std::chrono::steady_clock::now())) {
    return;
  }
  std::string line;
  for (const std::string_view word : words) {
    line.append(line.empty() ? "" : " ").append(word.substr(0, kLogLineBytesMax));
    line.resize(std::min(line.size(), kLogLineBytesMax));
  }
  log_->write(own, "store", "a script has called redis.log",
              {{"text", line}, {"suppressed", std::to_string(log_throttle_.suppressed())}});
}

}  // namespace kvferry::script
