// The ACL subcommands. The acl module parses the rules and formats the replies; these handlers
// apply the changes to open connections.
#pragma once

#include <span>

#include "front/redis/commands/resp_command_context.h"

namespace kvferry::front {

std::span<const CommandHandler> acl_handlers();

}  // namespace kvferry::front
