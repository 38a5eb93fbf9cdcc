// These functions produce the errors with which redis-server 7.0 rejects a request before it runs.
//
// Each text starts with an error code such as "ERR", and is meant for ReplyWriter::error(). Line
// ends in quoted arguments are replaced by spaces.
//
// Threads:   The functions are pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "core/protocol/redis_commands/command.h"
#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/redis_commands/key_places.h"

namespace kvferry::redis {

/// Error texts truncate names and argument lists to this length.
inline constexpr std::size_t kErrorPartBytesMax = 128;

/// Checks the arity. `arg_count` includes the name and the subcommand.
constexpr bool has_good_count(const Command& command, std::uint32_t arg_count) noexcept {
  const std::int64_t count = arg_count;
  return command.arity > 0 ? count == command.arity : count >= -command.arity;
}

/// Appends "unknown command 'FOO', with args beginning with: 'a' 'b'".
void append_unknown_command(std::span<const std::string_view> args, std::string& text);
/// Appends "unknown subcommand 'foo'. Try CLIENT HELP.". `args` lacks the subcommand only if that
/// is long enough to be streamed.
void append_unknown_subcommand(std::span<const std::string_view> args, std::string& text);
/// Appends "wrong number of arguments for 'get' command".
void append_wrong_count(const Command& command, std::string& text);
/// Returns the error for an outcome of find_keys(), or an empty text if the server must report it.
std::string_view key_error(const Command& command, KeyOutcome outcome) noexcept;

/// Returns false and appends an error to `text` if the subcommand or the arity is wrong. Unknown
/// commands pass, because a backend may know them.
bool check_count(const Resolution& resolution, std::span<const std::string_view> args,
                 std::uint32_t arg_count, std::string& text);

}  // namespace kvferry::redis
