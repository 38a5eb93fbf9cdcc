// The index of all command handlers. Commands that drive the connection's own state machine (AUTH,
// HELLO, SELECT, MULTI, SUBSCRIBE and similar) are not in it; RespClient runs those itself.
#pragma once

#include "front/redis/commands/resp_command_context.h"
#include "protocol/redis_commands/command.h"

namespace kvferry::front {

/// Returns the handler of `command`, or null if it has none.
const CommandHandler* find_handler(const redis::Command& command);

}  // namespace kvferry::front
