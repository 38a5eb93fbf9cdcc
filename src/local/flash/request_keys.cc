#include "local/flash/request_keys.h"

#include "protocol/memcache/meta_flags.h"
#include "protocol/redis_commands/block_requests.h"
#include "protocol/redis_commands/command_errors.h"
#include "protocol/redis_commands/effect.h"
#include "protocol/redis_commands/key_spec.h"

namespace kvferry::local {
namespace {

bool may_grow(const redis::Request& request) {
  return (request.command.flags & redis::kDenyOom) != 0;
}

}  // namespace

bool needs_values(const memcache::Request& request) {
  switch (request.command) {
    case memcache::Command::Append:
    case memcache::Command::Prepend:
    case memcache::Command::Incr:
    case memcache::Command::Decr:
    case memcache::Command::Ma:
      return true;
    case memcache::Command::Mg:
      return memcache::parse_meta_flags(request).has('v');
    case memcache::Command::Ms: {
      const char mode = memcache::parse_meta_flags(request).mode;
      return mode == 'A' || mode == 'P';
    }
    default:
      return memcache::is_retrieval(request.command);
  }
}

std::span<const std::string_view> RedisKeyFinder::with_needed_values(const request::RedisAsk& ask) {
  return find(ask, redis::reads_old_value, false);
}

std::span<const std::string_view> RedisKeyFinder::growing(const request::RedisAsk& ask) {
  return find(ask, may_grow, true);
}

std::span<const std::string_view> RedisKeyFinder::find(const request::RedisAsk& ask, Filter filter,
                                                       bool has_replaced_keys) {
  if (keys_.capacity() > redis::kKeysKept) {
    std::vector<std::string_view>().swap(keys_);
  }
  keys_.clear();
  const auto add_keys = [&](const redis::Request& request) {
    if (!filter(request) || !redis::has_good_count(request.command, request.arg_count)) {
      return true;
    }
    redis::find_keys(request.command, request.args, places_);
    for (const redis::KeyPlace& place : places_.all()) {
      const bool is_replaced =
          (place.access & (redis::kAccessOw | redis::kAccessAccess)) == redis::kAccessOw;
      if (has_replaced_keys || !is_replaced) {
        keys_.push_back(request.args[place.index]);
      }
    }
    return true;
  };
  if (ask.is_block()) {
    redis::for_each_request(*ask.block, add_keys);
  } else {
    add_keys(*ask.request);
  }
  return keys_;
}

}  // namespace kvferry::local
