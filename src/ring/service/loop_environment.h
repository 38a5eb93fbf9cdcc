// LoopEnvironment: the engine's Environment on an event loop.
// It supplies time, random numbers, timers and the log to the code that versions a ring's keys.
//
// Threads: that of the loop.
// Lifetime: The loop and the log must outlive it. Its destruction drops the tasks that have not
//           run.
#pragma once

#include <cstdint>
#include <map>
#include <random>
#include <vector>

#include "core/net/loop.h"
#include "core/net/timer.h"
#include "ring/model/environment.h"

namespace kvferry::convergence {

/// Tasks without a delay that add further ones yield to I/O after this many rounds.
inline constexpr int kImmediateRoundsMax = 8;

class LoopEnvironment final : public Environment {
 public:
  LoopEnvironment(net::Loop& loop, base::Log& log)
      : loop_(loop), log_(log), random_(std::random_device()()) {}

  base::SteadyTime now() const override { return loop_.now(); }
  std::int64_t unix_ms() const override;
  std::uint64_t random() override { return random_(); }
  /// Runs `task` on the loop after `delay`, and never before this returns.
  void after(base::Millis delay, base::Callback<void()> task) override;
  void log(base::LogLevel level, std::string_view message,
           std::initializer_list<base::LogField> fields) override {
    log_.write(level, "convergence", message, fields);
  }
  /// Runs the tasks without a delay now, which saves an event-loop iteration and its system call.
  /// No function of the engine may be running.
  void run_immediate();

 private:
  void run_due();

  net::Loop& loop_;
  base::Log& log_;
  std::mt19937_64 random_;
  std::vector<base::Callback<void()>> immediate_;
  std::vector<base::Callback<void()>> running_;
  std::multimap<base::SteadyTime, base::Callback<void()>> delayed_;
  net::Task task_{net::Task::Callback::to<&LoopEnvironment::run_immediate>(this)};
  net::Timer timer_{net::Timer::Callback::to<&LoopEnvironment::run_due>(this)};
};

}  // namespace kvferry::convergence
