// RedisDivider: brings what clients of Redis ask to where its keys lead, when each key may lead
// elsewhere.
//
//   one key, or all of them lead to one target   as it is
//   MGET, MSET, DEL ... over several targets     in parts (RedisParts)
//   others over several targets                  -CROSSSLOT, as from shards of a pool
//   no key                                       where a request without a key leads
//   for all servers (KEYS, SCRIPT LOAD ...)      to all targets, and their replies are merged
//   a transaction                                where EXEC leads with the first key in it
//
// Source:    docs/redis.md, "Routes".
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "call/call.h"
#include "call/target.h"
#include "protocol/redis_commands/key_places.h"
#include "request/redis_ask.h"

namespace kvferry::fanout {

/// Knows where requests lead.
class RedisWays {
 public:
  /// Where `command` with `key`, or without one, leads; null: nowhere. Lives until the request is
  /// sent.
  virtual call::Target* find_way(const redis::Command& command, std::string_view key) = 0;
  /// All different targets that `command` can lead to.
  virtual void list_ways(const redis::Command& command, std::vector<call::Target*>& targets) = 0;

 protected:
  ~RedisWays() = default;
};

class RedisDivider {
 public:
  RedisDivider(call::CallPool& calls, RedisWays& ways) : calls_(calls), ways_(ways) {}
  RedisDivider(const RedisDivider&) = delete;
  RedisDivider& operator=(const RedisDivider&) = delete;

  void send(call::Call& call, const request::RedisAsk& ask);
  /// call::Target::join().
  std::string_view join(const redis::Request& request, call::BlockPlace& place);

 private:
  void send_to(call::Target* target, call::Call& call, const request::RedisAsk& ask);
  void send_block(call::Call& call, const request::RedisAsk& ask);
  /// Where all keys of `request` lead as part of a transaction whose keys lead to `way` so far; the
  /// error when they do not.
  std::string_view find_one_way(const redis::Request& request, call::Target*& way);
  void send_by_keys(call::Call& call, const redis::Request& request);
  void send_apart(call::Call& call, const redis::Request& request);
  void send_to_all(call::Call& call, const redis::Request& request);

  call::CallPool& calls_;
  RedisWays& ways_;
  // Of the request that is being sent.
  redis::KeyPlaces keys_;
  std::vector<call::Target*> targets_;     // Of each way.
  std::vector<std::uint32_t> way_of_key_;  // Beside keys_.
};

}  // namespace kvferry::fanout
