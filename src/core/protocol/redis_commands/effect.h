// Classifies Redis requests as reads and writes, for retries, routes and replication.
//
// Source:    the columns `flags` and `retry` of the command table.
// Threads:   pure functions.
#pragma once

#include "core/base/effect.h"
#include "core/protocol/redis_commands/command.h"
#include "core/protocol/redis_commands/request.h"

namespace kvferry::redis {

/// Returns the effect of `request`. It assumes the worst if an option is unknown, or if some
/// arguments have not arrived.
base::Effect effect_of(const Request& request);

/// Whether effect_of() is Read for `command` whatever its arguments are.
inline bool is_always_read(const Command& command) noexcept {
  return command.retry == Retry::Read;
}

/// Whether `request` may need the bytes of the values that are stored under its keys.
bool reads_old_value(const Request& request);

/// Whether `request` is a write that changes stored data. Commands such as PUBLISH and SCRIPT LOAD
/// are not reads, but leave the data alone.
bool changes_data(const Request& request);

/// Whether changes_data() holds for `command` with some arguments. A script may change anything
/// unless it runs read-only.
inline bool may_change_data(const Command& command) noexcept {
  return command.is_write() ||
         (command.key_rule == KeyRule::Script && (command.flags & kReadonly) == 0);
}

}  // namespace kvferry::redis
