// Translates Redis commands into memcached requests, and their replies back.
//
//   SET k v EX 60 NX     add k 0 60 1 v     STORED    +OK
//   INCRBY k 5           ma k N0 J5 D5 v    VA 1 ...  :5
//
// Each command but an MGET must have one key, so the caller splits multi-key commands first.
//
// Source:    docs/reference/routelib.md, "Bridges". memcached protocol.txt; redis.io for the
// commands. Threads:   These are pure functions.
#pragma once

#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "core/request/route_command.h"
#include "core/request/route_reply.h"

namespace kvferry::route {

/// Why a command cannot be translated.
struct CommandRefusal {
  std::string error;        // The error text, or empty if the command was translated.
  call::Failure failure{};  // Set unless a Redis server would return the same error.
};

/// Returns whether `words` are an MGET of several keys that one memcached get can ask for.
bool is_cache_batch(const redis::Command& command, request::RouteCommand::Words words);

/// Translates `command` into a memcached request line and, if it stores, a value. Both get their
/// line ends. `now` is needed for expiry times that memcached takes as Unix time.
/// A success overwrites both `line` and `value`.
CommandRefusal write_cache_request(const request::RouteCommand& command, base::WallTime now,
                                   std::string& line, std::string& value);

/// No item has a key that memcached refuses. If `command` has such a key and would not create it,
/// this appends the reply for a missing key and returns true.
bool append_answer_for_impossible_key(const request::RouteCommand& command, std::string& out);

/// Appends the Redis reply for memcached's `reply` to that request. Returns the failure that the
/// appended reply reports, if any.
call::Failure append_redis_answer(const request::RouteCommand& command,
                                  const request::RouteReply& reply, std::string& out);

}  // namespace kvferry::route
