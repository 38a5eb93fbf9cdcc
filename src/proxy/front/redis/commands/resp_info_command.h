// The command INFO.
//
// kvferry composes the reply itself, except on a ring whose store is one Redis server. As behind
// Dynomite, that server then answers for all sections that Redis has. If it cannot, the client gets
// kvferry's own sections, because client libraries send INFO before they use a connection and the
// other racks can still serve them. With convergence, ring_store_info.h corrects the store's reply.
//
// Threads:   the worker that owns the connection.
#pragma once

#include "core/protocol/resp/reply_writer.h"
#include "proxy/front/redis/commands/resp_command_context.h"

namespace kvferry::front {

/// Writes the reply, or defers it until the server has answered. `args` begin with INFO, and the
/// caller must have checked the client's permissions.
void answer_info(const CommandContext& context, CommandArgs args, resp::ReplyWriter& reply);

}  // namespace kvferry::front
