// The CLUSTER subcommands and ASKING, both for listeners that emulate a Redis Cluster and for those
// that do not.
#pragma once

#include <span>

#include "front/redis/commands/resp_command_context.h"

namespace kvferry::front {

std::span<const CommandHandler> cluster_handlers();

}  // namespace kvferry::front
