// This header names the time types. Pure logic takes `now` as an argument, so tests need no clock.
#pragma once

#include <chrono>

namespace kvferry::base {

/// Monotonic time, which measures deadlines, latencies and back-off.
using SteadyTime = std::chrono::steady_clock::time_point;
/// Calendar time, which can jump. Absolute expiry times refer to it.
using WallTime = std::chrono::system_clock::time_point;

using Nanos = std::chrono::nanoseconds;
using Micros = std::chrono::microseconds;
using Millis = std::chrono::milliseconds;
using Seconds = std::chrono::seconds;

}  // namespace kvferry::base
