// What several parts of a Redis session say, or speak of.
#pragma once

#include "protocol/redis_commands/command_table.h"

namespace kvferry::front {

/// The row of EXEC, under which a whole transaction is sent and counted.
inline const redis::Command& exec_command() {
  static const redis::Command* const kExec = redis::find_command("exec");
  return *kExec;
}

}  // namespace kvferry::front
