// The KVFERRY subcommands, with which operators inspect and control this process and its backends.
//
// Threads: The handlers run on the worker that owns the connection. Their table is static.
#pragma once

#include <span>
#include <string_view>

#include "proxy/front/redis/commands/resp_command_context.h"

namespace kvferry::front {

std::span<const CommandHandler> operator_handlers();

/// Sends `request` to the backend named `label`. Its reply answers the current command.
/// It defers the reply, so the calling handler must not write one. `request` must not be empty.
void send_to_backend(const CommandContext& context, std::string_view label, CommandArgs request);

}  // namespace kvferry::front
