// The last lines of a failing `kvferry ring status`: what the operator should do next.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "ring/model/report.h"

namespace kvferry::cli {

/// Returns a line that starts with "next:", and below it any commands, each indented by two spaces.
/// If a member is down, a second such step says what to do if it cannot return.
/// `console` is the address from which the report has come. The ring must not be healthy.
std::string next_step_text(const convergence::Report& report, std::string_view console);

}  // namespace kvferry::cli
