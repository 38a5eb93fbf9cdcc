#include "local/redis/store_commands.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <fmt/format.h>
#include <vector>

#include "base/check.h"
#include "protocol/redis_commands/command_table.h"

namespace kvferry::local {

namespace {

char small(char byte) {
  return byte >= 'A' && byte <= 'Z' ? static_cast<char>(byte | 0x20) : byte;
}

}  // namespace

bool is_word(std::string_view word, std::string_view lower) noexcept {
  return std::ranges::equal(word, lower,
                            [](char byte, char wanted) { return small(byte) == wanted; });
}

std::span<const StoreCommands::Command> StoreCommands::commands() {
  using C = StoreCommands;
  // In the order of their names.
  static constexpr std::array kCommands = {
      Command{"append", 3, &C::append},
      Command{"bitcount", -2, &C::count_bits},
      Command{"bitop", -4, &C::combine_bits, 2, -1, 1, true},
      Command{"bitpos", -3, &C::find_bit},
      Command{"copy", -3, &C::copy, 1, 2, 1, true},
      Command{"dbsize", 1, &C::count_all, 0},
      Command{"decr", 2, &C::decrement},
      Command{"decrby", 3, &C::decrement_by},
      Command{"del", -2, &C::remove, 1, -1},
      Command{"echo", 2, &C::echo, -1},
      Command{"exists", -2, &C::count_existing, 1, -1},
      Command{"expire", -3, &C::expire},
      Command{"expireat", -3, &C::expire},
      Command{"expiretime", 2, &C::expire_time},
      Command{"flushall", -1, &C::flush, 0},
      Command{"flushdb", -1, &C::flush, 0},
      Command{"get", 2, &C::get},
      Command{"getbit", 3, &C::get_bit},
      Command{"getdel", 2, &C::get_delete},
      Command{"getex", -2, &C::get_expire},
      Command{"getrange", 4, &C::get_range},
      Command{"getset", 3, &C::get_set},
      Command{"incr", 2, &C::increment},
      Command{"incrby", 3, &C::increment_by},
      Command{"incrbyfloat", 3, &C::increment_by_float},
      Command{"keys", 2, &C::keys, 0},
      Command{"lolwut", -1, &C::lolwut, -1},
      Command{"mget", -2, &C::get_many, 1, -1},
      Command{"mset", -3, &C::set_many, 1, -1, 2},
      Command{"msetnx", -3, &C::set_many_if_absent, 1, -1, 2, true},
      Command{"persist", 2, &C::persist},
      Command{"pexpire", -3, &C::expire},
      Command{"pexpireat", -3, &C::expire},
      Command{"pexpiretime", 2, &C::expire_time},
      Command{"ping", -1, &C::ping, -1},
      Command{"psetex", 4, &C::set_expire},
      Command{"pttl", 2, &C::time_to_live},
      Command{"randomkey", 1, &C::random_key, 0},
      Command{"rename", 3, &C::rename, 1, 2, 1, true},
      Command{"renamenx", 3, &C::rename, 1, 2, 1, true},
      Command{"scan", -2, &C::scan, 0},
      Command{"select", 2, &C::select, -1},
      Command{"set", -3, &C::set},
      Command{"setbit", 4, &C::set_bit},
      Command{"setex", 4, &C::set_expire},
      Command{"setnx", 3, &C::set_if_absent},
      Command{"setrange", 4, &C::set_range},
      Command{"strlen", 2, &C::length},
      Command{"substr", 4, &C::get_range},
      Command{"time", 1, &C::time, -1},
      Command{"touch", -2, &C::count_existing, 1, -1},
      Command{"ttl", 2, &C::time_to_live},
      Command{"type", 2, &C::type},
      Command{"unlink", -2, &C::remove, 1, -1},
      Command{"unwatch", 1, &C::unwatch, -1},
  };
  static_assert(std::ranges::is_sorted(kCommands, {}, &Command::name));
  return kCommands;
}

namespace {

redis::CommandId listed_id(std::string_view name) {
  const redis::Command* const listed = redis::find_command(name);
  KVF_CHECK(listed != nullptr);
  return listed->id;
}

}  // namespace

const StoreCommands::Command* StoreCommands::find(std::string_view word) {
  static const std::vector<const Command*> kById = [] {
    std::vector<const Command*> by_id(redis::command_count(), nullptr);
    for (const Command& command : commands()) {
      by_id[listed_id(command.name)] = &command;
    }
    return by_id;
  }();
  const redis::Command* const named = redis::find_command(word);
  return named == nullptr ? nullptr : kById[named->id];
}

bool StoreCommands::has_good_count(const Command& command, std::size_t count) {
  const auto given = static_cast<int>(std::min<std::size_t>(count, 1U << 30U));
  return command.arity >= 0 ? given == command.arity : given >= -command.arity;
}

/// Whether `use(key)` for each key of a request with a good count.
template <typename Use>
bool StoreCommands::all_keys(const Command& command, std::span<const std::string_view> args,
                             Use use) {
  if (command.first_key <= 0) {
    return true;
  }
  const std::size_t last =
      command.last_key < 0 ? args.size() - 1 : static_cast<std::size_t>(command.last_key);
  for (auto i = static_cast<std::size_t>(command.first_key); i <= last;
       i += static_cast<std::size_t>(command.key_step)) {
    if (!use(args[i])) {
      return false;
    }
  }
  return true;
}

bool StoreCommands::has_good_keys(const Command& command, std::span<const std::string_view> args) {
  return all_keys(command, args, [](std::string_view key) {
    return !key.empty() && key.size() <= store::kKeyBytesMax;
  });
}

void StoreCommands::add_shards(std::span<const std::string_view> args, store::ShardSet& shards) {
  const Command* const command = find(args.front());
  if (command == nullptr || !has_good_count(*command, args.size()) ||
      !has_good_keys(*command, args)) {
    return;  // It will be refused.
  }
  if (command->first_key == 0) {
    shards.add_all();
  }
  all_keys(*command, args, [&shards](std::string_view key) {
    shards.add(store::Key(key));
    return true;
  });
}

std::string_view StoreCommands::list_keys(std::span<const std::string_view> args,
                                          std::vector<std::string_view>& keys) {
  const Command* const command = find(args.front());
  if (command == nullptr || !has_good_count(*command, args.size()) ||
      !has_good_keys(*command, args)) {
    return {};
  }
  all_keys(*command, args, [&keys](std::string_view key) {
    keys.push_back(key);
    return true;
  });
  return command->name;
}

StoreCommands::Outcome StoreCommands::run(std::span<const std::string_view> args,
                                          std::int64_t now_ms, resp::ReplyWriter& reply) {
  const Command* const command = args.empty() ? nullptr : find(args.front());
  if (command == nullptr) {
    return Outcome::Unknown;
  }
  if (!has_good_count(*command, args.size())) {
    reply.error(fmt::format("ERR wrong number of arguments for '{}' command", command->name));
    return Outcome::Answered;
  }
  if (!has_good_keys(*command, args)) {
    reply.error(fmt::format("ERR kvferry: a key has 1 to {} bytes", store::kKeyBytesMax));
    return Outcome::Refused;
  }
  const base::WallOffset offset = store_.wall_offset();
  Request request{.command = command->name,
                  .args = args,
                  .now_ms = now_ms + offset.ahead_ms,
                  .now = base::Instant::from_millis(now_ms),
                  .offset = offset,
                  .reply = reply};
  if (command->is_atomic) [[unlikely]] {
    store::ShardSet shards;
    add_shards(args, shards);
    const store::StoreHold hold(store_, shards);
    (this->*command->handler)(request);
  } else {
    (this->*command->handler)(request);
  }
  for (std::string* const scratch : {&value_, &old_value_}) {
    if (scratch->capacity() > kScratchBytesKept) [[unlikely]] {
      std::string().swap(*scratch);
    }
  }
  copy_.pieces.release();
  return request.outcome;
}

store::EditStatus StoreCommands::carry_out(Request& request, const store::Key& key, Edit edit,
                                           const store::EditOptions& options) {
  switch (edit) {
    case Edit::Keep:
      break;
    case Edit::Store:
      return store_.replace(key, copy_, options, value_, request.now);
    case Edit::Remove:
      return store_.remove_copied(key, copy_, request.now);
    case Edit::SetExptime:
      return store_.set_exptime(key, copy_, options.exptime, request.now);
  }
  return store::EditStatus::Done;
}

bool StoreCommands::replace_value(Request& request, std::string_view key, std::string_view value,
                                  const store::EditOptions& options) {
  // Although the shard is held, making room for the value may evict the old item.
  store::EditStatus status = store::EditStatus::Changed;
  for (int i = 0; i < kEditTries && status == store::EditStatus::Changed; ++i) {
    store_.copy(store::Key(key), request.now, copy_);
    status = store_.replace(store::Key(key), copy_, options, value, request.now);
  }
  write_error(request, status);
  return status == store::EditStatus::Done;
}

void StoreCommands::load_value(store::ItemCopy& copy) {
  value_.clear();
  if (!copy.is_found) {
    return;
  }
  KVF_CHECK(!copy.lacks_value());  // local/flash/request_keys.cc decides what is lent.
  value_.reserve(static_cast<std::size_t>(copy.value_bytes));
  while (copy.pieces.has_more()) {
    value_.append(copy.pieces.take());
  }
  value_.append(copy.rest_view());
}

void StoreCommands::write_error(Request& request, ExpiryError error) {
  if (error == ExpiryError::NoInteger) {
    request.reply.error(kNoIntegerError);
  } else {
    request.reply.error(fmt::format("ERR invalid expire time in '{}' command", request.command));
  }
}

void StoreCommands::write_error(Request& request, store::EditStatus status) {
  switch (status) {
    case store::EditStatus::Done:
      break;
    case store::EditStatus::Changed:
      request.reply.error("ERR kvferry: the key is being changed by too many others");
      request.outcome = Outcome::Refused;
      break;
    case store::EditStatus::TooLarge:
      request.reply.error("ERR kvferry: the value is larger than the store takes");
      request.outcome = Outcome::Refused;
      break;
    case store::EditStatus::NoMemory:
      request.reply.error("OOM command not allowed when used memory > 'maxmemory'.");
      break;
  }
}

}  // namespace kvferry::local
