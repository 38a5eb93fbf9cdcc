// Stories: text scripts of failures that the protocol notes describe, which run on a LogStage.
// stories/README.md defines their language.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kvferry::convergence::sim {

/// Runs the script. Returns an empty string if each step has its expected result and no invariant
/// is violated. Otherwise it describes the first problem, beginning with the number of its line.
std::string run_story(std::string_view script, std::uint64_t seed);

}  // namespace kvferry::convergence::sim
