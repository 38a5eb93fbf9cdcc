#include "ring/service/redis_operation.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdlib>
#include <iterator>
#include <optional>
#include <string_view>

#include "core/base/number_text.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/set_options.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/request_writer.h"
#include "core/protocol/resp/words.h"
#include "ring/model/key_weight.h"
#include "ring/stores/redis_log/redis_effects.h"

namespace kvferry::convergence {
namespace {

/// The largest expiry that every store is known to accept, even as seconds from now. A store might
/// reject a SET with a larger expiry, so is_overwrite() does not count such a SET as a write that
/// is certain to replace the value.
constexpr std::int64_t kSafeExpirySeconds = 2'000'000'000;
constexpr std::int64_t kMsPerSecond = 1'000;

/// A parsed SET with an expiry time: SETEX, PSETEX, or SET with EX, PX, EXAT or PXAT.
struct TimedSet {
  std::string_view value;
  std::int64_t ms = 0;
  bool is_relative = true;
};

std::optional<TimedSet> timed_set_of(const redis::Request& request) {
  const redis::Command& command = request.command;
  const auto args = request.args;
  TimedSet set;
  std::string_view time;
  bool is_seconds = !command.has(redis::Trait::Milliseconds);
  if (command.has(redis::Trait::SetsWithTtl) && args.size() == 4) {
    time = args[2];
    set.value = args[3];
  } else if (command.id == redis::Id::Set && args.size() == 5) {
    const redis::SetOptions options = redis::set_options_of(args);
    if (!options.is_plain() || !options.form) {
      return std::nullopt;
    }
    is_seconds = options.form->is_in_seconds;
    set.is_relative = options.form->is_relative;
    set.value = args[2];
    time = args[options.expiry_at];
  }
  const std::int64_t unit = is_seconds ? kMsPerSecond : 1;
  if (!resp::read_integer(time, set.ms) || set.ms <= 0 ||
      set.ms > kSafeExpirySeconds * (kMsPerSecond / unit)) {
    return std::nullopt;
  }
  set.ms *= unit;
  return set;
}

bool is_flush_mode(std::span<const std::string_view> options) {
  return options.empty() || (options.size() == 1 && (resp::is_word(options[0], "async") ||
                                                     resp::is_word(options[0], "sync")));
}

/// Removes duplicates from `keys` in linear time, keeping each first occurrence. Sorting a million
/// keys would block the worker for longer than an election timeout, before the engine could ask its
/// peers to extend their timeouts.
void drop_repeated_keys(std::vector<std::string_view>& keys) {
  // An open-addressing hash table. Each slot holds the index of a kept key plus 1, or 0 if empty.
  std::vector<std::uint32_t> buckets(std::bit_ceil(2 * keys.size()));
  const std::size_t mask = buckets.size() - 1;
  std::uint32_t kept = 0;
  for (const std::string_view key : keys) {
    std::size_t at = hash_bytes(key) & mask;
    while (buckets[at] != 0 && keys[buckets[at] - 1] != key) {
      at = (at + 1) & mask;
    }
    if (buckets[at] == 0) {
      keys[kept] = key;
      buckets[at] = ++kept;
    }
  }
  keys.resize(kept);
}

}  // namespace

bool is_overwrite(const redis::Request& request) {
  const redis::Command& command = request.command;
  if (!command.has(redis::Trait::Overwrites)) {
    return false;
  }
  // The command's shortest form has one key and no options, so a store cannot reject it. A form
  // with a TTL needs a check, because a store rejects an invalid TTL.
  const bool is_shortest = std::ssize(request.args) == std::abs(command.arity);
  return (is_shortest && !command.has(redis::Trait::SetsWithTtl)) ||
         timed_set_of(request).has_value();
}

std::string_view overwrite_command(const redis::Request& request, std::int64_t unix_ms,
                                   std::string& scratch) {
  const std::optional<TimedSet> set =
      request.args.size() > 3 ? timed_set_of(request) : std::nullopt;
  if (!set || !set->is_relative) {
    return request.bytes;
  }
  const std::string at = std::to_string(unix_ms + set->ms);
  const std::array<std::string_view, 5> words = {"SET", request.args[1], set->value, "PXAT", at};
  scratch.clear();
  scratch.reserve(request.bytes.size() + (2 * at.size()));
  resp::append_request(words, scratch);
  return scratch;
}

std::string_view module_refusal_of(const redis::Request& request) {
  if (request.command.id < redis::Id::Unknown || !request.command.is_write()) {
    return {};
  }
  // A Redis server may compare a command name only up to a zero byte, and so could run an unknown
  // name like "SELECT\0x" as SELECT.
  if (request.args.front().find('\0') != std::string_view::npos) {
    return "ERR unknown command (kvferry: its name has a zero byte)";
  }
  std::string name = " ";
  std::ranges::transform(request.args.front(), std::back_inserter(name), resp::small_letter);
  if (kUncopyableCommands.find(name + " ") != std::string_view::npos) {
    return kUncopyableError;
  }
  const bool is_search = name.starts_with(" ft.") || name.starts_with(" _ft.");
  const bool hides_keys = is_search
                              ? kReplicableSearchCommands.find(name + " ") == std::string_view::npos
                              : request.command.key_rule == redis::KeyRule::None;
  return hides_keys ? kModuleWriteError : "";
}

std::string_view refusal_of(const redis::Request& request, bool needs_leader) {
  const redis::CommandId id = request.command.id;
  if (id >= redis::Id::Unknown) [[unlikely]] {
    return module_refusal_of(request);
  }
  // A Redis server compares an option only up to a zero byte, so "db\0x" also means DB.
  const auto is_db = [](std::string_view word) {
    return resp::is_word(word.substr(0, word.find('\0')), "db");
  };
  if (std::int64_t number = 0; id == redis::Id::Copy && request.args.size() == 5 &&
                               is_db(request.args[3]) &&
                               !base::read_number(request.args[4], number)) {
    return "ERR value is not an integer or out of range";
  }
  // Refuse even COPY ... DB 0. A pool with `db_base` shifts the database numbers, so the server's
  // database 0 is not the client's database 0.
  if (id == redis::Id::Move || (id == redis::Id::Copy && request.args.size() > 3 &&
                                std::ranges::any_of(request.args.subspan(3), is_db))) {
    return "ERR kvferry: a ring cannot move or copy a key between databases; use RENAME, or COPY "
           "without DB";
  }
  if (request.command.key_rule == redis::KeyRule::Sort && !needs_leader) {
    const redis::SortPatterns patterns = redis::find_sort_patterns(request.args);
    if (patterns.has_by || patterns.has_get) {
      return "ERR kvferry: a ring with convergence cannot order the keys that BY and GET patterns "
             "read without a leader; sort without them, or at DC_QUORUM in the ordering datacenter";
    }
  }
  return {};
}

bool has_own_reply_types(const redis::Command& command) {
  return command.id >= redis::Id::Unknown || command.key_rule == redis::KeyRule::Script ||
         redis::facts(command).group == "module";
}

bool is_flush(const redis::Request& request) {
  return request.command.has(redis::Trait::Flushes) && is_flush_mode(request.args.subspan(1));
}

void find_distinct_keys(const redis::Request& request, redis::KeyPlaces& places,
                        std::vector<std::string_view>& keys) {
  keys.clear();
  const std::size_t sole_key = request.command.sole_key;
  if (sole_key != 0 && sole_key < request.args.size()) {
    keys.emplace_back(request.args[sole_key]);
  } else if (redis::find_keys(request.command, request.args, places) == redis::KeyOutcome::Found) {
    keys.reserve(places.size());
    for (const redis::KeyPlace& place : places.all()) {
      keys.emplace_back(request.args[place.index]);
    }
    if (keys.size() >= kWeighedKeysMin) [[unlikely]] {
      drop_repeated_keys(keys);
    } else {
      std::ranges::sort(keys);
      keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
    }
  }
}

bool changes_libraries(const redis::Command& command) {
  const redis::CommandId id = command.id;
  return id == redis::Id::FunctionLoad || id == redis::Id::FunctionDelete ||
         id == redis::Id::FunctionFlush || id == redis::Id::FunctionRestore;
}

bool note_scripts(const redis::Request& request, ScriptCatalog& scripts) {
  const redis::CommandId id = request.command.id;
  if (id == redis::Id::ScriptFlush && is_flush_mode(request.args.subspan(2))) {
    scripts.flush();
  } else if ((id == redis::Id::Eval || id == redis::Id::EvalRo || id == redis::Id::ScriptLoad) &&
             request.args.size() > 2) {
    return scripts.add(request.args[id == redis::Id::ScriptLoad ? 2 : 1]);
  }
  return false;
}

std::string script_exists_reply(const redis::Request& request, ScriptCatalog& scripts) {
  std::string reply = "*" + std::to_string(request.args.size() - 2) + "\r\n";
  for (const std::string_view word : request.args.subspan(2)) {
    const std::optional<redis::ScriptDigest> digest = redis::ScriptDigest::parse(word);
    reply += digest && scripts.find(*digest) != nullptr ? ":1\r\n" : ":0\r\n";
  }
  return reply;
}

std::string_view self_contained_command(const redis::Request& request, ScriptCatalog& scripts,
                                        std::string& scratch) {
  const redis::CommandId id = request.command.id;
  const auto digest =
      (id == redis::Id::Evalsha && !scripts.is_spread()) || id == redis::Id::EvalshaRo
          ? redis::ScriptDigest::parse(request.args[1])
          : std::nullopt;
  const auto body = digest ? scripts.find(*digest) : nullptr;
  if (body == nullptr) {
    return request.bytes;
  }
  std::vector<std::string_view> words(request.args.begin(), request.args.end());
  words[0] = id == redis::Id::Evalsha ? "EVAL" : "EVAL_RO";
  words[1] = *body;
  scratch.clear();
  resp::append_request(words, scratch);
  return scratch;
}

}  // namespace kvferry::convergence
