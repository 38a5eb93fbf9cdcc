// The command CONFIG GET.
//
// kvferry reports its own settings itself, and asks the servers of the listener's pool for those in
// kServerSettings. It leaves such a setting out if the servers disagree, if one of them does not
// answer, or if the listener has no single pool.
//
// Threads:   the worker that owns the connection.
#pragma once

#include "core/protocol/resp/reply_writer.h"
#include "proxy/front/redis/commands/resp_command_context.h"

namespace kvferry::front {

/// Writes the reply, or defers it until the servers have answered. `args` begin with CONFIG GET,
/// and the caller must have checked their number and the client's permissions.
void answer_config_get(const CommandContext& context, CommandArgs args, resp::ReplyWriter& reply);

}  // namespace kvferry::front
