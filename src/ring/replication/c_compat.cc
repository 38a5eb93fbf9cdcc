#include "ring/replication/c_compat.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include "protocol/memcache/token_walker.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/redis_commands/key_places.h"
#include "protocol/resp/words.h"

namespace kvferry::ring {
namespace {

struct CCommand {
  std::string_view name;
  std::size_t arguments;  // Behind the first word.
};
constexpr std::size_t kAnyCount = 0;

// clang-format off
constexpr CCommand kCCommands[] = {
    {"append", 2}, {"bitcount", kAnyCount}, {"decr", 1}, {"decrby", 2}, {"del", kAnyCount},
    {"dump", 1}, {"eval", kAnyCount}, {"evalsha", kAnyCount}, {"exists", kAnyCount},
    {"expire", 2}, {"expireat", 2}, {"geoadd", kAnyCount}, {"geodist", kAnyCount},
    {"geohash", kAnyCount}, {"geopos", kAnyCount}, {"georadius", kAnyCount},
    {"georadiusbymember", kAnyCount}, {"get", 1}, {"getbit", 2}, {"getrange", 3}, {"getset", 2},
    {"hdel", kAnyCount}, {"hexists", 2}, {"hget", 2}, {"hgetall", 1}, {"hincrby", 3},
    {"hincrbyfloat", 3}, {"hkeys", 1}, {"hlen", 1}, {"hmget", kAnyCount}, {"hmset", kAnyCount},
    {"hscan", kAnyCount}, {"hset", 3}, {"hsetnx", 3}, {"hvals", 1}, {"incr", 1}, {"incrby", 2},
    {"incrbyfloat", 2}, {"json.arrappend", kAnyCount}, {"json.arrinsert", kAnyCount},
    {"json.arrlen", kAnyCount}, {"json.del", kAnyCount}, {"json.get", kAnyCount},
    {"json.mget", kAnyCount}, {"json.objkeys", kAnyCount}, {"json.objlen", kAnyCount},
    {"json.set", kAnyCount}, {"json.type", kAnyCount}, {"lindex", 2}, {"linsert", 4}, {"llen", 1},
    {"lpop", 1}, {"lpush", kAnyCount}, {"lpushx", 2}, {"lrange", 3}, {"lrem", 3}, {"lset", 3},
    {"ltrim", 3}, {"mget", kAnyCount}, {"mset", kAnyCount}, {"persist", 1}, {"pexpire", 2},
    {"pexpireat", 2}, {"pfadd", kAnyCount}, {"pfcount", 1}, {"psetex", 3}, {"pttl", 1},
    {"restore", 3}, {"rpop", 1}, {"rpoplpush", 2}, {"rpush", kAnyCount}, {"rpushx", 2},
    {"sadd", kAnyCount}, {"scard", 1}, {"script|flush", 1}, {"script|kill", 1},
    {"script|load", 2}, {"sdiff", kAnyCount}, {"sdiffstore", kAnyCount}, {"set", kAnyCount},
    {"setbit", 3}, {"setex", 3}, {"setnx", 2}, {"setrange", 3}, {"sinter", kAnyCount},
    {"sinterstore", kAnyCount}, {"sismember", 2}, {"smembers", 1}, {"smove", 3},
    {"sort", kAnyCount}, {"spop", kAnyCount}, {"srandmember", 1}, {"srem", kAnyCount},
    {"sscan", kAnyCount}, {"strlen", 1}, {"sunion", kAnyCount}, {"sunionstore", kAnyCount},
    {"ttl", 1}, {"type", 1}, {"zadd", kAnyCount}, {"zcard", 1}, {"zcount", 3}, {"zincrby", 3},
    {"zinterstore", kAnyCount}, {"zlexcount", 3}, {"zrange", kAnyCount},
    {"zrangebylex", kAnyCount}, {"zrangebyscore", kAnyCount}, {"zrank", 2}, {"zrem", kAnyCount},
    {"zremrangebylex", 3}, {"zremrangebyrank", 3}, {"zremrangebyscore", 3},
    {"zrevrange", kAnyCount}, {"zrevrangebylex", kAnyCount}, {"zrevrangebyscore", kAnyCount},
    {"zrevrank", 2}, {"zscan", kAnyCount}, {"zscore", 2}, {"zunionstore", kAnyCount},
};
// clang-format on
static_assert(std::ranges::is_sorted(kCCommands, {}, &CCommand::name));

/// A key has to fit into one buffer of a C node, less this.
constexpr std::size_t kCKeyMarginBytes = 74;

const CCommand* find_c_command(const redis::Request& request) {
  // The table does not have the commands of modules.
  const std::string_view name =
      request.command.id < redis::command_count() ? request.command.name : request.args.front();
  const auto is_before = [](std::string_view left, std::string_view right) {
    return std::ranges::lexicographical_compare(left, right, {}, resp::small_letter,
                                                resp::small_letter);
  };
  const CCommand* const found =
      std::ranges::lower_bound(kCCommands, name, is_before, &CCommand::name);
  return found != std::end(kCCommands) && resp::is_word(name, found->name) ? found : nullptr;
}

bool has_c_arguments(const CCommand& command, const redis::Request& request) {
  const std::size_t count = request.args.size() - 1;
  if (command.name == "mset") {
    return count % 2 == 0;
  }
  // A C node cuts a reply behind its first inner array, and mixes up those that follow.
  if (command.name == "geopos") {
    return count <= 2;
  }
  if (command.name.starts_with("georadius")) {
    return std::ranges::none_of(request.args, [](std::string_view word) {
      return resp::is_word(word, "withdist") || resp::is_word(word, "withcoord") ||
             resp::is_word(word, "withhash");
    });
  }
  return command.arguments == kAnyCount || command.arguments == count;
}

/// How many numbers follow the keys; nothing for commands that a C node does not know.
std::optional<int> c_number_count(memcache::Command command) {
  using enum memcache::Command;
  switch (command) {
    case Get:
    case Gets:
    case Delete:
      return 0;
    case Incr:
    case Decr:
    case Touch:
      return 1;
    case Set:
    case Add:
    case Replace:
    case Append:
    case Prepend:
      return 3;
    case Cas:
      return 4;
    default:
      return std::nullopt;
  }
}

bool is_c_line(const memcache::Request& request, int number_count) {
  const auto is_control = [](unsigned char byte) { return byte < ' ' || byte == '\x7f'; };
  if (!request.line.ends_with("\r\n") || std::ranges::any_of(request.line_text(), is_control)) {
    return false;
  }
  if (memcache::is_retrieval(request.command)) {
    return true;
  }
  memcache::TokenWalker words(request.line_text());
  words.next();
  words.next();
  for (int number = 0; number < number_count; ++number) {
    const std::string_view word = words.next();
    if (word.empty() || word.find_first_not_of("0123456789") != std::string_view::npos) {
      return false;
    }
  }
  if (request.noreply) {
    words.next();
  }
  return words.next().empty();
}

}  // namespace

std::string_view c_node_refusal(const redis::Request& request, std::size_t buffer_bytes) {
  const CCommand* const command = find_c_command(request);
  if (command == nullptr) {
    return "ERR kvferry: Dynomite's C nodes do not know this command (gossip_compat: c)";
  }
  if (!has_c_arguments(*command, request)) {
    return "ERR kvferry: Dynomite's C nodes do not take this command with these arguments; use "
           "its shortest form (gossip_compat: c)";
  }
  redis::KeyPlaces keys;
  redis::find_keys(request.command, request.args, request.arg_count, keys);
  for (const redis::KeyPlace& place : keys.all()) {
    const std::string_view key = request.args[place.index];
    if (key.empty() || key.size() + kCKeyMarginBytes > buffer_bytes) {
      return "ERR kvferry: Dynomite's C nodes take no key that is empty or too long for mbuf_size "
             "(gossip_compat: c)";
    }
  }
  return {};
}

std::string_view c_node_refusal(const memcache::Request& request) {
  const std::optional<int> number_count = c_number_count(request.command);
  if (!number_count) {
    return "SERVER_ERROR kvferry: Dynomite's C nodes do not know this command (gossip_compat: "
           "c)\r\n";
  }
  if (!is_c_line(request, *number_count)) {
    return "SERVER_ERROR kvferry: Dynomite's C nodes take no signs, extra words, control "
           "characters or bare line feeds (gossip_compat: c)\r\n";
  }
  return {};
}

}  // namespace kvferry::ring
