// Text forms of messages and values, for traces and for reports of violations.
#pragma once

#include <string>
#include <string_view>

#include "ring/model/environment.h"
#include "ring/model/version.h"
#include "tests/sim/convergence/commands.h"

namespace kvferry::convergence::sim {

/// Traces show only the last digits of a number, which are enough to tell hashes apart.
inline constexpr std::int64_t kShownNumbersEnd = 100'000;

std::string describe(const Version& version);
std::string describe(const Elements& elements);
std::string describe(const Command& command);
/// Lists the fields in the order of messages.h.
std::string describe_message(MessageType type, bool is_reply, std::string_view payload);

}  // namespace kvferry::convergence::sim
