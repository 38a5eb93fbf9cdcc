// The KVFERRY subcommands, with which operators inspect and control this process and its backends.
#pragma once

#include <span>
#include <string_view>

#include "front/redis/commands/resp_command_context.h"

namespace kvferry::front {

std::span<const CommandHandler> operator_handlers();

/// Sends `request` to the backend named `label`. Its reply answers the current command.
void send_to_backend(const CommandContext& context, std::string_view label, CommandArgs request);

}  // namespace kvferry::front
