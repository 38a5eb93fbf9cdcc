// Watchdog interrupts its thread after the thread has used a period of CPU time.
//
// A busy thread cannot poll a clock, and counting its work costs too much. A timer on the thread's
// CPU time therefore sends it SIGVTALRM. A sleeping thread uses no CPU time, so it is never woken.
//
// Threads: one thread must arm and destroy it. The callback runs there as a signal handler, so it
// may use only lock-free atomics and signal-safe functions such as lua_sethook().
#pragma once

#include <chrono>
#include <csignal>
#include <ctime>

#include "core/base/delegate.h"

namespace kvferry::lua {

inline constexpr std::chrono::milliseconds kWatchPeriod{50};

// ThreadSanitizer holds signals back until the next call into the C library, which a loop in a
// script may never make.
#if defined(__SANITIZE_THREAD__)
inline constexpr bool kCanWatch = false;
#else
inline constexpr bool kCanWatch = true;
#endif

class Watchdog {
 public:
  using Callback = base::Delegate<void()>;

  /// The object behind `on_period` must outlive the watchdog.
  explicit Watchdog(Callback on_period) : on_period_(on_period) {}
  ~Watchdog();
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

  /// Schedules one callback after kWatchPeriod. Returns false if the timer is not available.
  bool arm() noexcept;

 private:
  bool open() noexcept;
  static void on_signal(int number, siginfo_t* info, void* context);

  Callback on_period_;
  timer_t timer_{};
  bool is_open_ = false;
};

}  // namespace kvferry::lua
