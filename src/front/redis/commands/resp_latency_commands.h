// The SLOWLOG and LATENCY subcommands, which read what RequestLog has recorded.
#pragma once

#include <span>

#include "front/redis/commands/resp_command_context.h"

namespace kvferry::front {

std::span<const CommandHandler> latency_handlers();

}  // namespace kvferry::front
