// What a backend tells of its commands (COMMAND): those that the built-in table does not have, with
// the way in which a proxy treats them.
//
//   has keys at known places          to the shard of its keys; split when it says that it can be
//   has none                          to any shard, or to all when it says so
//   blocking                          waits at the shard of its keys
//   admin, pubsub, connection         refused: they concern one server, or the connection, which is
//                                     shared
//
// Source:    redis.io, COMMAND and "Command tips"; servers before 7.0 tell less.
// Threads:   pure function.
#pragma once

#include <string_view>
#include <vector>

#include "protocol/redis_commands/extra_commands.h"

namespace kvferry::redis {

/// Reads the whole reply to COMMAND, of either version of the protocol. False when it is none;
/// `commands` has what was read before then. Commands whose keys cannot be told are left out: they
/// are as unknown as before. A built-in command is included only if the backend extends its arity.
bool read_command_reply(std::string_view reply, std::vector<CommandDefinition>& commands);

}  // namespace kvferry::redis
