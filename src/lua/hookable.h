// Hookable: what mcp.attach takes: a function generator, a router or a native route.
#pragma once

#include <cstdint>
#include <string_view>

#include "call/call.h"
#include "pool/multiget.h"
#include "protocol/memcache/request.h"
#include "route/redis_ask.h"

namespace kvferry::pool {
class McpPool;
}

namespace kvferry::lua {

/// Where a get of one key goes when nothing is done with it but passing it on.
struct Passage {
  pool::McpPool* pool = nullptr;  // Null: it has to be run.
  pool::GetForm form = pool::GetForm::Row;
  bool is_for_all_keys = false;  // The same for each key, for as long as nothing else runs.
};

class Hookable {
 public:
  Hookable()
      : redis_(route::RedisDoor::Serve::to<&Hookable::run_redis>(this),
               route::RedisDoor::Join::to<&Hookable::join_redis>(this),
               route::RedisDoor::Next::to<&Hookable::next_redis>(this)) {}
  Hookable(const Hookable&) = delete;
  Hookable& operator=(const Hookable&) = delete;
  virtual ~Hookable() = default;

  /// Runs a request with one key, or none; answers it with an error when no function can be
  /// started.
  virtual void run(call::Call& call, const memcache::Request& request) = 0;
  /// Runs what a client of Redis asks, with any number of keys.
  virtual void run_redis(call::Call& call, const route::RedisAsk& ask) = 0;
  /// call::Target::join(). Where scripts decide, only they know where a transaction goes.
  virtual std::string_view join_redis(const redis::Request& /*request*/,
                                      call::BlockPlace& /*place*/) {
    return {};
  }
  /// Where a command leads first; null: only a script knows.
  virtual call::Target* next_redis(const redis::Command& /*command*/, std::string_view /*key*/) {
    return nullptr;
  }
  /// No script decides where its requests go.
  virtual bool is_native() const { return false; }
  /// run_redis() as a target.
  call::Target& redis() { return redis_; }
  /// Where the get of request.key, one of several keys, goes.
  virtual Passage passage(const memcache::Request& /*request*/) { return {}; }
  /// Attached to a command, or named by something that is.
  virtual void acquire() = 0;
  /// The opposite. After the last one it is closed for good, and lets go of what it holds once its
  /// requests have ended.
  virtual void release() = 0;

 private:
  route::RedisDoor redis_;
};

/// What a client gets when no function can be started for its request.
inline constexpr std::string_view kStartFailureLine = "SERVER_ERROR lua start failure\r\n";
/// The same for clients of Redis.
inline constexpr std::string_view kRedisStartFailure =
    "ERR kvferry: no route function could be started";

}  // namespace kvferry::lua
