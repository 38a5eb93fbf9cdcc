// compose_table() turns the rows of commands.csv into C++ source. It is part of the table
// generator, which runs during the build.
#pragma once

#include <span>
#include <string>

#include "core/protocol/redis_commands/row_reader.h"

namespace kvferry::redis {

/// Returns a source file that defines kCommandRows (command_rows.h).
/// `rows` must be the result of a successful read_command_rows().
std::string compose_table(std::span<const CommandRow> rows);

}  // namespace kvferry::redis
