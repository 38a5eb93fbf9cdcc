// The CPU time that the calling thread or the whole process has used. Each call is a system call.
#pragma once

#include <ctime>

#include "core/base/clock.h"

namespace kvferry::base {

inline Nanos cpu_time_of(clockid_t clock) noexcept {
  timespec time{};
  static_cast<void>(clock_gettime(clock, &time));
  return Seconds(time.tv_sec) + Nanos(time.tv_nsec);
}
inline Nanos thread_cpu_time() noexcept {
  return cpu_time_of(CLOCK_THREAD_CPUTIME_ID);
}
inline Nanos process_cpu_time() noexcept {
  return cpu_time_of(CLOCK_PROCESS_CPUTIME_ID);
}

}  // namespace kvferry::base
