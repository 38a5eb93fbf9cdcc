#include "proxy/backend/deletes/key_uses.h"

#include <charconv>
#include <cstddef>

#include "core/protocol/memcache/meta_flags.h"
#include "core/protocol/memcache/request_parser.h"
#include "core/protocol/memcache/token_walker.h"
#include "core/protocol/redis_commands/block_requests.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/redis_commands/key_spec.h"
#include "core/protocol/redis_commands/packed_word.h"
#include "core/protocol/redis_commands/set_options.h"
#include "core/protocol/redis_commands/waiting.h"

namespace kvferry::backend {
namespace {

KeyAccess memcached_access(const memcache::Request& request) {
  using memcache::Command;
  if (memcache::is_retrieval(request.command) || request.command == Command::Me) {
    return KeyAccess::Read;
  }
  if (!memcache::is_meta(request.command)) {
    return request.command == Command::Set      ? KeyAccess::Overwrite
           : request.command == Command::Delete ? KeyAccess::Delete
                                                : KeyAccess::Update;
  }
  const memcache::MetaFlags flags = memcache::parse_meta_flags(request);
  if (request.command == Command::Mg) {
    return flags.has('N') ? KeyAccess::Update : KeyAccess::Read;
  }
  if (request.command == Command::Ma || flags.has('C')) {
    return KeyAccess::Update;
  }
  if (request.command == Command::Md) {
    return KeyAccess::Delete;
  }
  const bool is_set = flags.mode == 0 || flags.mode == 'S' || flags.mode == 's';
  return is_set ? KeyAccess::Overwrite : KeyAccess::Update;
}

/// `place` is a key of `request`, which changes data.
KeyAccess redis_access(const redis::Request& request, const redis::KeyPlace& place) {
  using redis::Id;
  const redis::Command& command = request.command;
  if (command.id == Id::Del || command.id == Id::Unlink) {
    return KeyAccess::Delete;
  }
  // The options of SET follow its value, so they are unknown while that is streamed.
  const bool is_plain_set =
      command.id == Id::Set &&
      (request.arg_count == 3 ||
       (request.is_complete() && redis::set_options_of(request.args).is_plain()));
  if (is_plain_set || command.id == Id::Mset || command.id == Id::Setex ||
      command.id == Id::Psetex) {
    return KeyAccess::Overwrite;
  }
  if (command.id == Id::Unknown || command.key_rule == redis::KeyRule::Script) {
    return KeyAccess::Update;
  }
  if (!redis::is_written(place.access)) {
    return KeyAccess::Read;
  }
  const bool only_removes = (place.access & (redis::kAccessUpdate | redis::kAccessInsert)) == 0;
  return only_removes && request.is_complete() &&
                 redis::waiting_of(command, request.args).is_possible
             ? KeyAccess::Take
             : KeyAccess::Update;
}

std::uint32_t database_or(std::string_view word, std::uint32_t otherwise) {
  std::from_chars(word.data(), word.data() + word.size(), otherwise);
  return otherwise;
}

/// Adds the key that MOVE or COPY writes in another database.
void add_other_database(const redis::Request& request, KeyUses& uses) {
  const auto add = [&](std::string_view key, std::string_view database) {
    uses.keys.push_back({.record = {.kind = DeleteRecord::Kind::RedisKey,
                                    .database = database_or(database, 0),
                                    .key = key},
                         .access = KeyAccess::Update});
  };
  if (request.command.id == redis::Id::Move && request.args.size() == 3) {
    add(request.args[1], request.args[2]);
  }
  for (std::size_t i = 3; request.command.id == redis::Id::Copy && i + 1 < request.args.size();
       ++i) {
    if (redis::equal_letters(request.args[i], "DB")) {
      add(request.args[2], request.args[i + 1]);
    }
  }
}

/// `database` is that of the connection, which SELECT changes.
void add_redis_keys(const redis::Request& request, std::uint32_t& database, KeyUses& uses) {
  const redis::Command& command = request.command;
  if (!redis::has_good_count(command, request.arg_count) || (command.flags & redis::kPubSub) != 0) {
    return;
  }
  if (command.id == redis::Id::Select && request.is_complete()) {
    database = database_or(request.args[1], database);
    return;
  }
  redis::KeyPlaces places;
  if (redis::find_keys(command, request.args, request.arg_count, places) ==
      redis::KeyOutcome::NotHere) {
    uses.is_complete = false;
  }
  const bool is_write = redis::changes_data(request);
  for (const redis::KeyPlace& place : places.all()) {
    uses.keys.push_back({.record = {.kind = DeleteRecord::Kind::RedisKey,
                                    .database = database,
                                    .key = request.args[place.index]},
                         .access = is_write ? redis_access(request, place) : KeyAccess::Read});
  }
  add_other_database(request, uses);
}

/// Takes a line such as "*3\r\n" from `bytes`. Returns false if they begin otherwise.
bool take_length_line(char type, std::string_view& bytes, std::uint32_t& length) {
  const std::size_t end = bytes.find('\n');
  if (!bytes.starts_with(type) || end == std::string_view::npos ||
      std::from_chars(bytes.data() + 1, bytes.data() + end, length).ec != std::errc()) {
    return false;
  }
  bytes.remove_prefix(end + 1);
  return true;
}

/// Unlike resp::RequestParser, this also yields the arguments of a request that ends anywhere.
KeyUses uses_of_sent_commands(std::string_view bytes, std::uint32_t database) {
  KeyUses uses;
  std::vector<std::string_view> args;
  for (std::uint32_t count = 0; take_length_line('*', bytes, count); args.clear()) {
    for (std::uint32_t size = 0; args.size() < count && take_length_line('$', bytes, size);) {
      if (bytes.size() < std::size_t{size} + 2) {
        bytes = {};
        break;
      }
      args.push_back(bytes.substr(0, size));
      bytes.remove_prefix(std::size_t{size} + 2);
    }
    if (args.empty()) {
      break;
    }
    const redis::Command* const command = redis::find_command(args.front());
    // The table cannot tell whether a module's command writes, so its failure deletes nothing.
    if (command != nullptr) {
      add_redis_keys({.command = *command, .args = args, .arg_count = count, .bytes = {}}, database,
                     uses);
    }
  }
  return uses;
}

}  // namespace

KeyUses KeyUses::of(const memcache::Request& request) {
  KeyUses uses;
  const KeyAccess access = memcached_access(request);
  const DeleteRecord::Kind kind =
      request.base64_key ? DeleteRecord::Kind::Base64Key : DeleteRecord::Kind::MemcachedKey;
  memcache::KeyWalker walker(request.keys);
  for (std::string_view key = request.key_count > 1 ? walker.next() : request.key; !key.empty();
       key = request.key_count > 1 ? walker.next() : std::string_view()) {
    uses.keys.push_back({.record = {.kind = kind, .key = key}, .access = access});
  }
  return uses;
}

KeyUses KeyUses::of(const redis::Request& request) {
  KeyUses uses;
  std::uint32_t database = request.database;
  add_redis_keys(request, database, uses);
  return uses;
}

KeyUses KeyUses::of(const redis::Block& block) {
  KeyUses uses;
  std::uint32_t database = block.database;
  redis::for_each_request(block, [&](const redis::Request& request) {
    add_redis_keys(request, database, uses);
    return true;
  });
  return uses;
}

KeyUses KeyUses::of_sent(Protocol protocol, const call::Call& call, std::string_view bytes,
                         std::uint32_t database) {
  if (protocol == Protocol::Redis) {
    return uses_of_sent_commands(bytes, database);
  }
  if (memcache::is_retrieval(call.command)) {
    return {};
  }
  memcache::RequestParser parser({.stream_bytes_min = 0});
  const auto parsed = parser.parse(bytes);
  return parsed.is_done() ? of(parsed.value()) : KeyUses();
}

bool passes_withheld(const call::Call& call) {
  return call.origin.is_delete || call.command == memcache::Command::Delete ||
         call.redis_command == redis::Id::Del || call.redis_command == redis::Id::Unlink ||
         call.command == memcache::Command::Md;
}

}  // namespace kvferry::backend
