// Checks that a history of client operations is strictly serializable.
//
// The method is Wing and Gong's search for a valid order, with Lowe's memory of visited states.
// Operations that no chain of shared keys connects are checked separately. All keys begin absent.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tests/history/keyspace.h"

namespace kvferry::history {

/// A command, transaction or script. One that certainly had no effect is left out of the history.
struct Operation {
  std::string client{};  // Only for the report.
  std::vector<Command> commands{};
  std::int64_t began = 0;
  std::optional<std::int64_t> ended{};  // Not set if the outcome is unknown.
  std::string replies{};                // Those of the commands, one after the other.
};

/// For each set of connected keys.
inline constexpr std::size_t kSearchStepsMax = 2'000'000;

/// Returns an empty string if one server could have given these replies. Otherwise the text shows
/// the first operation that no order explains, or says that the search has run out of steps.
std::string find_anomaly(std::span<const Operation> history,
                         std::size_t steps_max = kSearchStepsMax);

}  // namespace kvferry::history
