// waiting_of() finds whether a request may block, like BLPOP or XREAD with BLOCK, and for how long.
//
// Source:    redis-server 7.0, for the position and the syntax of timeouts.
// Threads:   The functions are pure.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "core/base/clock.h"
#include "core/protocol/redis_commands/command.h"

namespace kvferry::redis {

struct Waiting {
  bool is_possible = false;                // The request may block.
  std::optional<base::Millis> time_max{};  // Empty if there is no timeout.
  std::size_t time_index = 0;  // The argument that holds the time, or 0 if that is unknown.
};

/// `args` must be a complete request that satisfies has_good_count(). An invalid timeout counts as
/// 0, because the server rejects it at once.
Waiting waiting_of(const Command& command, std::span<const std::string_view> args);

/// Returns `time` as the argument of `command` at Waiting::time_index.
/// That is milliseconds for XREAD and XREADGROUP, and otherwise seconds. `time` must not be
/// negative.
std::string waiting_time_text(const Command& command, base::Millis time);

}  // namespace kvferry::redis
