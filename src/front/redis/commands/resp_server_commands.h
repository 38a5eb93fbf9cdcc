// The commands that describe or configure the Redis server that kvferry appears to be: INFO,
// CONFIG, COMMAND, ROLE, TIME, PING, ECHO and the HELP subcommands.
#pragma once

#include <span>

#include "front/redis/commands/resp_command_context.h"

namespace kvferry::front {

std::span<const CommandHandler> server_handlers();

}  // namespace kvferry::front
