// Recognises the commands that change the server, so that each use of them can be logged.
//
// Threads: these are pure functions.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "core/protocol/redis_commands/command.h"

namespace kvferry::front {

/// Returns true if `reply` answers a `stats` command that changed something, such as `stats reset`.
bool is_stats_change(std::string_view reply) noexcept;

/// Returns the words of a Redis request that may be logged, or nothing if the command changes no
/// setting, user, client or backend and empties no database. Words that can hold a password are
/// left out.
std::string describe_admin_command(const redis::Command& command,
                                   std::span<const std::string_view> args);

}  // namespace kvferry::front
