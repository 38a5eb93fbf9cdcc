// The index of all command handlers. Commands that drive the connection's own state machine (AUTH,
// HELLO, SELECT, MULTI, SUBSCRIBE and similar) are not in it; resp_state_commands.h has those.
//
// Threads: Any thread may call these functions. The handlers that they return are static.
#pragma once

#include <span>

#include "core/protocol/redis_commands/command.h"
#include "proxy/front/redis/commands/resp_command_context.h"

namespace kvferry::front {

// Each of these returns the handlers of one source file.
std::span<const CommandHandler> acl_handlers();
std::span<const CommandHandler> cluster_handlers();
std::span<const CommandHandler> key_report_handlers();
std::span<const CommandHandler> latency_handlers();
std::span<const CommandHandler> server_handlers();

/// Returns the handler of `command`, or null if it has none.
const CommandHandler* find_handler(const redis::Command& command);

}  // namespace kvferry::front
