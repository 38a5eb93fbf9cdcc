// RoutesShared is the state that the routes of all workers share. It survives reloads.
//
// Threads: Any thread may use it.
#pragma once

#include "core/protocol/redis_commands/script_cache.h"
#include "proxy/route/write_generations.h"

namespace kvferry::route {

struct RoutesShared {
  WriteGenerations writes;
  redis::ScriptCache scripts;  // The scripts that clients have sent to any route.
};

}  // namespace kvferry::route
