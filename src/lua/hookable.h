// Hookable: a target that mcp.attach accepts: a function generator, a router or a native route.
//
// It receives memcached requests with at most one key, and Redis commands with any number of keys.
#pragma once

#include <cstdint>
#include <string_view>

#include "call/call.h"
#include "fanout/multiget.h"
#include "protocol/memcache/request.h"
#include "route/routing_target.h"

namespace kvferry::pool {
class McpPool;
}

namespace kvferry::lua {

/// Where a get of one key goes when nothing is done with it but passing it on.
struct Passage {
  pool::McpPool* pool = nullptr;  // Null: it has to be run.
  fanout::GetForm form = fanout::GetForm::Row;
  bool is_for_all_keys = false;  // The same for each key, for as long as nothing else runs.
};

class Hookable : public route::RoutingTarget {
 public:
  /// No script decides where its requests go.
  virtual bool is_native() const { return false; }
  /// Where the get of request.key, one of several keys, goes.
  virtual Passage passage(const memcache::Request& /*request*/) { return {}; }
  /// Attached to a command, or named by something that is.
  virtual void acquire() = 0;
  /// The opposite. After the last one it is closed for good, and lets go of what it holds once its
  /// requests have ended.
  virtual void release() = 0;
};

/// What a client gets when no function can be started for its request.
inline constexpr std::string_view kStartFailureLine = "SERVER_ERROR lua start failure\r\n";
/// The same for clients of Redis.
inline constexpr std::string_view kRedisStartFailure =
    "ERR kvferry: no route function could be started";

}  // namespace kvferry::lua
