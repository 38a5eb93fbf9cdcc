// Follows SELECT within a transaction or a script.
//
// Threads: a pure function.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "core/protocol/redis_commands/command.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/integer.h"

namespace kvferry::redis {

/// Returns the database that is selected after a command has succeeded in `database`.
inline std::uint32_t database_after(const Command& command, std::span<const std::string_view> args,
                                    std::uint32_t database) noexcept {
  std::int64_t number = 0;
  const bool selects = command.id == Id::Select && resp::read_integer(args.back(), number);
  return selects ? static_cast<std::uint32_t>(number) : database;
}

}  // namespace kvferry::redis
