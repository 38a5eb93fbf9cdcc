// The text of `client_output_limit`, as redis.conf writes it: "pubsub 32mb 8mb 60", for one class
// of clients or both.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "config/model.h"

namespace kvferry::config {

/// Reads `text` over `limits`. A value is what is wrong with it; `limits` are undefined then.
std::optional<std::string> read_output_limits(std::string_view text, ClientOutputLimits& limits);

/// Both classes, in the form that is read.
std::string output_limits_text(const ClientOutputLimits& limits);

}  // namespace kvferry::config
