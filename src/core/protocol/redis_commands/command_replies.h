// compose_command_reply() answers COMMAND and its subcommands from the command table.
//
// The replies are those of redis-server 7.0.15, with these differences:
// - They include the commands of later versions, and list names in alphabetical order.
// - They omit the summary, complexity, history and arguments of DOCS, and the notes of key specs.
// - HELP has kvferry's own text, and GETKEYS returns what find_keys() finds.
//
// Threads:   The function is pure.
#pragma once

#include <span>
#include <string_view>

#include "core/base/delegate.h"
#include "core/protocol/redis_commands/command.h"
#include "core/protocol/resp/reply_writer.h"

namespace kvferry::redis {

/// Decides whether a reply shows a command, which the client must be allowed to run and the pool
/// able to serve. An empty filter shows all commands.
using CommandFilter = base::Delegate<bool(const Command&)>;

/// `args` must name COMMAND or one of its subcommands, and have the right arity.
/// It calls `is_shown` only before it returns.
void compose_command_reply(std::span<const std::string_view> args, const CommandFilter& is_shown,
                           resp::ReplyWriter& reply);

}  // namespace kvferry::redis
