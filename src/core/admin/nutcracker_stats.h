// The statistics of nutcracker (twemproxy), under its names and in its JSON layout.
//
// Source:  the output of nutcracker 0.5.0's stats port and of `nutcracker -D`.
// Threads: these are pure functions.
#pragma once

#include <string>
#include <string_view>

#include "core/admin/metrics_model.h"
#include "core/base/clock.h"

namespace kvferry::admin {

/// The version of nutcracker whose command line and statistics kvferry provides.
inline constexpr std::string_view kNutcrackerVersion = "0.5.0";

/// Returns one line of JSON with an object for each pool, and in it one for each of its servers.
std::string compose_nutcracker_stats(const MetricsModel& model, std::string_view host_name,
                                     base::WallTime now);

/// Returns the name and meaning of each statistic, for `-D`.
std::string describe_nutcracker_stats();

}  // namespace kvferry::admin
