// read_command_reply() learns the commands that the built-in table lacks from a backend's reply to
// COMMAND, and chooses their routing:
//
//   with keys at known positions    to the shard of the keys, or split if a tip allows it
//   without keys                    to any shard, or to all if a tip asks for it
//   ... but reading or writing      only where one server has all keys; see needs_all_keys()
//   blocking                        blocks at the shard of the keys
//   admin, pubsub, connection       refused, because they affect one server or a shared connection
//
// Source:    redis.io, COMMAND and "Command tips". Servers before 7.0 report less.
// Threads:   The function is pure.
#pragma once

#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/extra_commands.h"

namespace kvferry::redis {

/// Parses a complete RESP2 or RESP3 reply. Returns false if it is malformed, and `commands` then
/// holds those that came before the error. Commands whose keys cannot be located are skipped and
/// stay unknown. A built-in command is included only if the backend extends its arity.
/// It appends to `commands`.
bool read_command_reply(std::string_view reply, std::vector<CommandDefinition>& commands);

/// Whether `command` names no key, but reads or writes keys, as a search does. One shard would
/// answer with its own part, and no rule merges the parts.
inline bool needs_all_keys(const Command& command) noexcept {
  return command.routing == Routing::Keyless && command.merge == Merge::Union;
}
inline constexpr std::string_view kAllKeysError =
    "ERR kvferry: the command names no key, so it would see only one shard; use a single server "
    "or a Redis Cluster for it";

}  // namespace kvferry::redis
