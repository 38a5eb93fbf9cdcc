// The clocks by which scripts are limited. Reading a thread's CPU time takes a system call.
#pragma once

#include <ctime>

#include "core/base/clock.h"

namespace kvferry::script {

inline base::Nanos time_on(clockid_t clock) noexcept {
  timespec time{};
  static_cast<void>(clock_gettime(clock, &time));  // It fails only for an unknown clock.
  return base::Seconds(time.tv_sec) + base::Nanos(time.tv_nsec);
}

inline base::Nanos thread_cpu_time() noexcept {
  return time_on(CLOCK_THREAD_CPUTIME_ID);
}

}  // namespace kvferry::script
