// compose_help() answers the HELP subcommand of CLIENT, CONFIG and the other containers.
//
// Threads:   The function is pure.
#pragma once

#include "core/protocol/redis_commands/command.h"
#include "core/protocol/resp/reply_writer.h"

namespace kvferry::redis {

/// Writes one line for each subcommand of `container` that is not refused.
void compose_help(const Command& container, resp::ReplyWriter& reply);

}  // namespace kvferry::redis
