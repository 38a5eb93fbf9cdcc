// Which requests a server may keep waiting until something comes (BLPOP, XREAD with BLOCK), and how
// long.
//
// Source:    redis-server 7.0: where the time stands, and which texts are one.
// Threads:   pure functions.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "protocol/redis_commands/command.h"

namespace kvferry::redis {

struct Waiting {
  bool is_possible = false;                // Of a request that may wait.
  std::optional<base::Millis> time_max{};  // None: for ever.
  std::size_t time_index = 0;  // The argument that holds the time, or 0 if that is unknown.
};

/// `args` are all of a request that has_good_count(). A time that the server refuses is 0: the
/// answer comes at once.
Waiting waiting_of(const Command& command, std::span<const std::string_view> args);

/// Returns `time` as the argument of `command` at Waiting::time_index.
std::string waiting_time_text(const Command& command, base::Millis time);

}  // namespace kvferry::redis
