// These functions prepare the scripts of a request for several children, and restore its reply.
//
// EVALSHA becomes EVAL, so that no child can lack the script. If kvferry has not seen the script,
// no child may run it, because the client would then send it again. Each child is therefore asked
// for an impossible SHA1, and answers NOSCRIPT.
//
// Threads: They are used on one worker, and take the lock of the ScriptCache for each SHA1.
#pragma once

#include <string>
#include <string_view>

#include "core/protocol/redis_commands/script_cache.h"
#include "core/request/route_command.h"

namespace kvferry::route {

/// Rewrites the scripts in `command`. Returns true if one of them is recorded (recorded_script.h).
bool prepare_scripts(request::RouteCommand& command, redis::ScriptCache& scripts);

/// Returns the client's reply to a request with recorded scripts.
std::string without_recordings(const request::RedisCommandOrBlock& ask, std::string_view reply);

/// Returns the reply to SCRIPT EXISTS, which must agree with what EVALSHA would find.
std::string list_known_scripts(const redis::Request& request, redis::ScriptCache& scripts);

}  // namespace kvferry::route
