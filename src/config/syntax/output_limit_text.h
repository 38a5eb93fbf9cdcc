// Parses and formats `client_output_limit`. Its syntax is that of redis.conf, such as "pubsub 32mb
// 8mb 60", for one client class or both.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "config/model.h"

namespace kvferry::config {

/// Applies `text` to `limits`. On failure it returns the reason, and `limits` is undefined.
std::optional<std::string> read_output_limits(std::string_view text, ClientOutputLimits& limits);

/// Returns both classes in the form that read_output_limits() reads.
std::string output_limits_text(const ClientOutputLimits& limits);

}  // namespace kvferry::config
