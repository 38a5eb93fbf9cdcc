// These functions look up commands in the built-in table, by name or by id.
//
// Source:    commands.csv.
// Lifetime:  Commands live as long as the process.
// Threads:   Any thread may call these functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "core/protocol/redis_commands/command.h"

namespace kvferry::redis {

enum class MissReply : std::uint8_t;

/// The properties of a command that routing does not need.
struct CommandFacts {
  std::string_view group;     // The value type or the subject, such as "sorted-set".
  std::string_view since;     // "7.0.0"
  std::string_view doc_flag;  // "deprecated", "syscmd" or nothing.
  std::string_view tips;      // Words separated by spaces.
  std::string_view note;      // A remark for human readers.
  MissReply miss_reply{};
  /// The arity that Dynomite's C nodes accept. It is -1 for any count, and 0 if they lack the
  /// command.
  std::int16_t dynomite_arity = 0;
};

/// The result of looking up the command of a request.
struct Resolution {
  enum class State : std::uint8_t {
    Known,              // `command` is the command, or the subcommand if the request has one.
    UnknownCommand,     // `command` is unknown_command().
    UnknownSubcommand,  // `command` is the container.
  };
  State state = State::UnknownCommand;
  const Command* command = nullptr;  // Never null.
};

/// Returns the number of built-in commands and subcommands, which is also unknown_command()'s id.
std::size_t command_count() noexcept;
/// Returns the commands by id. They are sorted by name, and subcommands follow their container.
std::span<const Command> all_commands() noexcept;
/// Returns unknown_command() if `id` is not in the table.
const Command& command(CommandId id) noexcept;
/// Returns empty facts for a command that is not built in.
const CommandFacts& facts(const Command& command) noexcept;

// The find functions ignore letter case, and return null if the table lacks the name.

/// Finds a top-level command. This runs once per request, and has a benchmark.
const Command* find_command(std::string_view name) noexcept;
const Command* find_subcommand(const Command& container, std::string_view word) noexcept;
/// Finds a command, or a subcommand that is written as "client|list".
const Command* find_full_name(std::string_view name) noexcept;

/// Stands for any command that the table lacks. It is assumed to write the key in argument 1.
const Command& unknown_command() noexcept;

/// Finds the command of a request with `arg_count` arguments, of which `args` have arrived.
Resolution resolve(std::span<const std::string_view> args, std::uint32_t arg_count) noexcept;
inline Resolution resolve(std::span<const std::string_view> args) noexcept {
  return resolve(args, static_cast<std::uint32_t>(args.size()));
}

}  // namespace kvferry::redis
