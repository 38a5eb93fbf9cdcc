#include "lua/watchdog.h"

#include <cerrno>
#include <csignal>
#include <pthread.h>
#include <unistd.h>

namespace kvferry::lua {
namespace {

constexpr int kSignal = SIGVTALRM;

/// A thread that blocks the signal would never be interrupted. An embedded server blocks it, so
/// that the handlers of its process stay as they are.
bool receives_watchdog_signal() noexcept {
  sigset_t blocked;
  return pthread_sigmask(SIG_BLOCK, nullptr, &blocked) == 0 && sigismember(&blocked, kSignal) == 0;
}

}  // namespace

Watchdog::~Watchdog() {
  if (is_open_) {
    // A pending signal is delivered before timer_delete() returns.
    static_cast<void>(timer_delete(timer_));
  }
}

bool Watchdog::open() noexcept {
  struct sigaction action{};
  action.sa_sigaction = &Watchdog::on_signal;
  action.sa_flags = SA_SIGINFO | SA_RESTART;
  sigevent event{};
  event.sigev_notify = SIGEV_THREAD_ID;
  event.sigev_signo = kSignal;
  event.sigev_value.sival_ptr = this;
#ifdef sigev_notify_thread_id
  event.sigev_notify_thread_id = gettid();
#else
  event._sigev_un._tid = gettid();
#endif
  // The handler is process-wide, and every watchdog installs the same one.
  is_open_ = kCanWatch && receives_watchdog_signal() && sigaction(kSignal, &action, nullptr) == 0 &&
             timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &timer_) == 0;
  return is_open_;
}

bool Watchdog::arm() noexcept {
  if (!is_open_ && !open()) {
    return false;
  }
  itimerspec when{};
  when.it_value.tv_nsec = std::chrono::nanoseconds(kWatchPeriod).count();
  return timer_settime(timer_, 0, &when, nullptr) == 0;
}

void Watchdog::on_signal(int /*number*/, siginfo_t* info, void* /*context*/) {
  if (info->si_code != SI_TIMER) {
    return;  // The signal did not come from a timer.
  }
  const int error = errno;
  static_cast<Watchdog*>(info->si_value.sival_ptr)->on_period_();
  errno = error;
}

}  // namespace kvferry::lua
