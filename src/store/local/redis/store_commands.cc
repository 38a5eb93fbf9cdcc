#include "store/local/redis/store_commands.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <fmt/format.h>
#include <iterator>
#include <utility>
#include <vector>

#include "core/base/check.h"
#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/redis_commands/set_options.h"
#include "core/protocol/redis_commands/store_errors.h"
#include "store/script/runner.h"

namespace kvferry::local {

namespace {

bool has_good_count(const redis::Command& command, std::span<const std::string_view> args) {
  return redis::has_good_count(command, static_cast<std::uint32_t>(args.size()));
}

/// Whether `use` returns true for every key of a request whose arity is correct. The legacy key
/// positions suffice, because the store has no command with movable keys.
template <typename Use>
bool all_keys(const redis::Command& command, std::span<const std::string_view> args, Use use) {
  if (command.first_key == 0) {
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

/// Returns the error for the first key that the store refuses, or "".
std::string_view refusal_of_keys(const redis::Command& command,
                                 std::span<const std::string_view> args) {
  std::string_view refusal;
  all_keys(command, args, [&refusal](std::string_view key) {
    refusal = base::store_key_refusal(key);
    return refusal.empty();
  });
  return refusal;
}

void add_key_shards(const redis::Command& command, std::span<const std::string_view> args,
                    store::ShardSet& shards) {
  all_keys(command, args, [&shards](std::string_view key) {
    shards.add(store::Key(key));
    return true;
  });
}

/// Returns whether the command takes several steps, between which no other worker may run. A
/// command that a proxy could split by key takes one step for each key.
bool needs_hold(const redis::Command& command, std::span<const std::string_view> args) {
  return command.routing == redis::Routing::SameSlotKeys ||
         (command.routing == redis::Routing::SplitKeys && std::ssize(args) > 1 + command.key_step);
}

}  // namespace

std::string value_size_error(std::uint64_t value_bytes, std::size_t item_bytes_max) {
  return fmt::format(
      "{}: it has {} bytes, and an item may have {} with its key (item_size_max of 'store')",
      kValueSizeErrorHead, value_bytes, item_bytes_max);
}

StoreCommands::Handler StoreCommands::handler_of(const redis::Command& command) {
  using C = StoreCommands;
  using redis::Id;
  static constexpr std::pair<redis::CommandId, Handler> kRows[] = {
      {Id::Append, &C::append},
      {Id::Bitcount, &C::count_bits},
      {Id::Bitop, &C::combine_bits},
      {Id::Bitpos, &C::find_bit},
      {Id::Copy, &C::copy},
      {Id::Dbsize, &C::count_all},
      {Id::Decr, &C::decrement},
      {Id::Decrby, &C::decrement_by},
      {Id::Del, &C::remove},
      {Id::Echo, &C::echo},
      {Id::Exists, &C::count_existing},
      {Id::Expire, &C::expire},
      {Id::Expireat, &C::expire},
      {Id::Expiretime, &C::expire_time},
      {Id::Flushall, &C::flush},
      {Id::Flushdb, &C::flush},
      {Id::Get, &C::get},
      {Id::Getbit, &C::get_bit},
      {Id::Getdel, &C::get_delete},
      {Id::Getex, &C::get_expire},
      {Id::Getrange, &C::get_range},
      {Id::Getset, &C::get_set},
      {Id::Incr, &C::increment},
      {Id::Incrby, &C::increment_by},
      {Id::Incrbyfloat, &C::increment_by_float},
      {Id::Keys, &C::keys},
      {Id::Lolwut, &C::lolwut},
      {Id::Mget, &C::get_many},
      {Id::Mset, &C::set_many},
      {Id::Msetnx, &C::set_many_if_absent},
      {Id::ObjectEncoding, &C::encoding},
      {Id::Persist, &C::persist},
      {Id::Pexpire, &C::expire},
      {Id::Pexpireat, &C::expire},
      {Id::Pexpiretime, &C::expire_time},
      {Id::Ping, &C::ping},
      {Id::Psetex, &C::set_expire},
      {Id::Pttl, &C::time_to_live},
      {Id::Randomkey, &C::random_key},
      {Id::Rename, &C::rename},
      {Id::Renamenx, &C::rename},
      {Id::Scan, &C::scan},
      {Id::Select, &C::select},
      {Id::Set, &C::set},
      {Id::Setbit, &C::set_bit},
      {Id::Setex, &C::set_expire},
      {Id::Setnx, &C::set_if_absent},
      {Id::Setrange, &C::set_range},
      {Id::Strlen, &C::length},
      {Id::Substr, &C::get_range},
      {Id::Time, &C::time},
      {Id::Touch, &C::count_existing},
      {Id::Ttl, &C::time_to_live},
      {Id::Type, &C::type},
      {Id::Unlink, &C::remove},
      {Id::Unwatch, &C::unwatch},
  };
  static constexpr auto kById = [] {
    std::array<Handler, Id::Unknown> by_id{};
    for (const auto& [id, handler] : kRows) {
      by_id[id] = handler;
    }
    return by_id;
  }();
  return kById[command.id];
}

const redis::Command* StoreCommands::find(std::span<const std::string_view> args) {
  const redis::Command* const command = redis::find_command(args.front());
  if (command == nullptr || !command->is_container()) [[likely]] {
    return command;
  }
  const redis::Command* const part = redis::resolve(args).command;
  return handler_of(*part) != nullptr ? part : command;
}

const redis::Command* StoreCommands::find_runnable(std::span<const std::string_view> args) {
  const redis::Command* const command = find(args);
  const bool is_runnable = command != nullptr && handler_of(*command) != nullptr &&
                           has_good_count(*command, args) &&
                           refusal_of_keys(*command, args).empty();
  return is_runnable ? command : nullptr;
}

std::span<const std::string_view> StoreCommands::with_names(const redis::Command& command,
                                                            std::span<const std::string_view> args,
                                                            std::uint32_t database) {
  if (names_.capacity() > kScratchBytesKept) {
    std::string().swap(names_);
    keys_ = std::vector<std::string_view>();
    named_args_ = std::vector<std::string_view>();
  }
  keys_.clear();
  all_keys(command, args, [this](std::string_view key) {
    keys_.push_back(key);
    return true;
  });
  base::name_keys(database, keys_, names_);
  named_args_.assign(args.begin(), args.end());
  auto at = static_cast<std::size_t>(command.first_key);
  for (const std::string_view name : keys_) {
    named_args_[at] = name;
    at += static_cast<std::size_t>(command.key_step);
  }
  return named_args_;
}

void StoreCommands::add_shards(std::span<const std::string_view> args, std::uint32_t database,
                               store::ShardSet& shards) {
  const redis::Command* const command = find_runnable(args);
  if (command == nullptr) {
    return;
  }
  if (command->has(redis::Trait::AllKeys)) {
    shards.add_all();
  }
  add_key_shards(*command, database == 0 ? args : with_names(*command, args, database), shards);
}

const redis::Command& StoreCommands::list_keys(std::span<const std::string_view> args,
                                               std::vector<std::string_view>& keys) {
  const redis::Command* const command = find_runnable(args);
  if (command == nullptr) {
    return redis::unknown_command();
  }
  all_keys(*command, args, [&keys](std::string_view key) {
    keys.push_back(key);
    return true;
  });
  return *command;
}

void StoreCommands::drop_overwritten(std::span<const std::string_view> args, std::uint32_t database,
                                     std::int64_t now_ms) {
  keys_.clear();
  const redis::CommandId id = list_keys(args, keys_).id;
  if (id == redis::Id::Setex || id == redis::Id::Psetex || id == redis::Id::Mset ||
      (id == redis::Id::Set && redis::set_options_of(args).is_plain())) {
    base::name_keys(database, keys_, names_);
    for (const std::string_view name : keys_) {
      store_.remove(store::Key(name), {}, base::Instant::from_millis(now_ms));
    }
  }
}

StoreCommands::Outcome StoreCommands::run(std::span<const std::string_view> args,
                                          std::uint32_t database, std::int64_t now_ms,
                                          resp::ReplyWriter& reply) {
  const redis::Command* const command = args.empty() ? nullptr : find(args);
  if (command == nullptr) {
    return Outcome::Unknown;
  }
  const Handler handler = handler_of(*command);
  if (handler == nullptr) [[unlikely]] {
    if (script::Runner::takes(*command)) {
      return Outcome::Script;
    }
    reply.error(redis::missing_command_error(args));
    return Outcome::Answered;
  }
  if (!has_good_count(*command, args)) {
    reply.error(fmt::format("ERR wrong number of arguments for '{}' command", command->name));
    return Outcome::Answered;
  }
  if (const std::string_view refusal = refusal_of_keys(*command, args); !refusal.empty()) {
    reply.error(refusal);
    return Outcome::Refused;
  }
  if (database != 0) {
    args = with_names(*command, args, database);
  }
  const base::WallOffset offset = store_.wall_offset();
  Request request{.command = *command,
                  .args = args,
                  .database = database,
                  .now_ms = now_ms + offset.ahead_ms,
                  .now = base::Instant::from_millis(now_ms),
                  .offset = offset,
                  .reply = reply};
  if (needs_hold(*command, args)) {
    store::ShardSet shards;
    add_key_shards(*command, args, shards);
    const store::StoreHold hold(store_, shards);
    (this->*handler)(request);
  } else {
    (this->*handler)(request);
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
  // Retry, because making room for the value may evict the old item even while the shard is held.
  store::EditStatus status = store::EditStatus::Changed;
  for (int i = 0; i < kEditTries && status == store::EditStatus::Changed; ++i) {
    store_.copy(store::Key(key), request.now, copy_);
    status = store_.replace(store::Key(key), copy_, options, value, request.now);
  }
  write_error(request, status, value.size());
  return status == store::EditStatus::Done;
}

void StoreCommands::load_value(store::ItemCopy& copy, std::size_t begin, std::size_t end) {
  value_.clear();
  if (!copy.is_found) {
    return;
  }
  KVF_CHECK(!copy.lacks_value());  // store/local/flash/flash_request.cc decides what is lent.
  end = std::min<std::size_t>(end, copy.value_bytes);
  value_.reserve(end - std::min(begin, end));
  for (std::size_t at = 0; at < end;) {
    const std::string_view part = copy.pieces.has_more() ? copy.pieces.take() : copy.rest_view();
    if (at + part.size() > begin) {
      value_.append(part.substr(0, end - at).substr(begin - std::min(begin, at)));
    }
    at += part.size();
  }
}

void StoreCommands::write_error(Request& request, ExpiryError error) {
  if (error == ExpiryError::NoInteger) {
    request.reply.error(kNoIntegerError);
  } else {
    request.reply.error(
        fmt::format("ERR invalid expire time in '{}' command", request.command.name));
  }
}

bool StoreCommands::check_size(Request& request, std::string_view key,
                               std::uint64_t value_bytes) const {
  if (store_.is_too_large(key.size(), value_bytes)) [[unlikely]] {
    write_error(request, store::EditStatus::TooLarge, value_bytes);
    return false;
  }
  return true;
}

void StoreCommands::write_error(Request& request, store::EditStatus status,
                                std::uint64_t value_bytes) const {
  switch (status) {
    case store::EditStatus::Done:
      break;
    case store::EditStatus::Changed:
      request.reply.error("ERR kvferry: too many concurrent writes to this key; try again");
      request.outcome = Outcome::Refused;
      break;
    case store::EditStatus::TooLarge:
      request.reply.error(value_size_error(value_bytes, store_.config().item_bytes_max));
      request.outcome = Outcome::Refused;
      break;
    case store::EditStatus::NoMemory:
      request.reply.error("OOM command not allowed when used memory > 'maxmemory'.");
      break;
  }
}

}  // namespace kvferry::local
