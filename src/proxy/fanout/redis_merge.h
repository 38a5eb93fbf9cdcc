// Merges the replies of all backends to one Redis command into one reply.
//
// Lifetime: Returned views point into the replies.
// Threads:  Any. The functions allocate, so they are meant for administrative commands.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/redis_commands/command.h"

namespace kvferry::fanout {

inline bool is_error_reply(std::string_view reply) noexcept {
  return reply.starts_with('-') || reply.starts_with('!');
}

/// Merges whole `replies`. There must be at least one, and none may be an error. Returns false, and
/// leaves `out` undefined, if a reply has the wrong type for `merge`.
bool merge_replies(redis::Merge merge, std::span<const std::string> replies, std::string& out);

/// Appends each whole element of `reply` to `elements`. Returns false if it is not an array.
bool read_elements(std::string_view reply, std::vector<std::string_view>& elements);

/// Reads an integer reply such as ":12\r\n". Returns false for any other reply.
bool read_number_reply(std::string_view reply, std::int64_t& number) noexcept;

}  // namespace kvferry::fanout
