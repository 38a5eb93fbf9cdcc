// What several parts of a Redis session say, or speak of.
#pragma once

#include <string_view>

#include "protocol/redis_commands/command_table.h"

namespace kvferry::front {

/// The error of a server that is no part of a Redis Cluster.
inline constexpr std::string_view kNoCluster = "ERR This instance has cluster support disabled";

/// The row of EXEC, under which a whole transaction is sent and counted.
inline const redis::Command& exec_command() {
  static const redis::Command* const kExec = redis::find_command("exec");
  return *kExec;
}

}  // namespace kvferry::front
