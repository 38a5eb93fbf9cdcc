// Request and Block describe a Redis client's command or transaction to the target that runs it.
//
// Lifetime:  Their views are valid only during the call that receives them (call::Target::send).
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "core/protocol/redis_commands/command.h"
#include "core/protocol/resp/reply_writer.h"

namespace kvferry::redis {

struct Request {
  const Command& command;
  /// The name and the arguments that have arrived. Some are missing if a long argument is streamed.
  std::span<const std::string_view> args;
  std::uint32_t arg_count = 0;  // Includes the arguments that have not arrived.
  /// The request as an array of bulk strings. A streamed request ends here with the length line of
  /// its long argument, and all remaining bytes go through call::Call::body_sink.
  std::string_view bytes;
  resp::Version version = resp::Version::Two;  // Protocol version of the reply.
  std::uint32_t database = 0;
  std::uint64_t client_id = 0;  // As in CLIENT ID, or 0 if unknown.

  bool is_complete() const noexcept { return args.size() == arg_count; }
};

/// Locates a queued command within Block::bytes.
struct QueuedCommand {
  const Command* command = nullptr;
  std::uint32_t arg_count = 0;
  std::uint64_t begin = 0;
  std::uint64_t size_bytes = 0;
};

/// The commands between MULTI and EXEC, which must run without other commands in between.
struct Block {
  std::span<const QueuedCommand> commands;
  std::string_view bytes;  // The commands as consecutive arrays of bulk strings.
  resp::Version version = resp::Version::Two;
  std::uint32_t database = 0;
  std::uint64_t client_id = 0;  // As in Request.
};

}  // namespace kvferry::redis
