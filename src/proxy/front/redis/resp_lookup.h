// Looks up the command of a request as one listener sees it, including the extra commands that the
// listener's configuration defines.
//
// Lifetime: A command that is found may belong to `options.extra_commands`, and lives as long.
// Threads:  These are pure functions.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_table.h"
#include "proxy/front/resp_options.h"

namespace kvferry::front {

/// Finds the command of a request with `arg_count` arguments, of which `args` have arrived.
inline redis::Resolution look_up_command(const RespOptions& options,
                                         std::span<const std::string_view> args,
                                         std::uint32_t arg_count) {
  const redis::Resolution found = redis::resolve(args, arg_count);
  if (found.state == redis::Resolution::State::Known || options.extra_commands == nullptr)
      [[likely]] {
    return found;
  }
  return options.extra_commands->resolve(found, args, arg_count);
}

/// Returns whether the listener accepts the name and the arity of a complete request. If it does
/// not, `error` receives the text for the client.
inline bool check_name_and_arity(const RespOptions& options, const redis::Resolution& found,
                                 std::span<const std::string_view> args, std::string& error) {
  error.clear();
  const bool is_unknown = found.state == redis::Resolution::State::UnknownCommand;
  if (is_unknown && (!options.passes_unknown || args.size() < 2)) {
    redis::append_unknown_command(args, error);
    return false;
  }
  return redis::check_count(found, args, static_cast<std::uint32_t>(args.size()), error) ||
         (options.extra_commands != nullptr &&
          options.extra_commands->allows_count(*found.command, args.size()));
}

}  // namespace kvferry::front
