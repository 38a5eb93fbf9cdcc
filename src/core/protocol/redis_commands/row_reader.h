// read_command_rows() parses and validates commands.csv. It is part of the table generator, which
// runs during the build.
//
// The file has a line of column names, and then one line per command. The lines are sorted, and a
// container precedes its subcommands. There is no quoting, so a field cannot contain a comma. Lists
// are separated by spaces, and key specs by "; ". These are examples of key specs:
//
//   index 1 range 0 1 0 RW insert
//   keyword STREAMS 1 range -1 1 2 RO access
//   index 2 keynum 0 1 1 RO access
//   unknown unknown OW
//
// Errors:    An error starts with the line number, as in `12: arity "x": not a number`.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/command.h"
#include "core/protocol/redis_commands/key_spec.h"

namespace kvferry::redis {

struct CommandRow {
  Command command;  // Lacks id, key_specs, subcommands, traits and compare.
  std::vector<KeySpec> key_specs;
  std::string_view group;
  std::string_view since;
  std::string_view doc_flag;
  std::string_view tips;
  std::string_view note;
  // The compiler checks these words against command_traits.h.
  std::vector<std::string_view> traits;
  std::string_view compare;
  std::string_view miss_reply;
  std::int16_t dynomite_arity = 0;

  std::string_view container() const noexcept {
    const std::size_t bar = command.name.find('|');
    return bar == std::string_view::npos ? std::string_view() : command.name.substr(0, bar);
  }
  /// Returns the last word of the name, such as "list" for "client|list".
  std::string_view word() const noexcept { return command.name.substr(command.name.find('|') + 1); }
};

/// Parses the whole file. The rows point into `text`, and are invalid if `error` has been set.
/// Pass an empty `error`, because success leaves it unchanged.
std::vector<CommandRow> read_command_rows(std::string_view text, std::string& error);

}  // namespace kvferry::redis
