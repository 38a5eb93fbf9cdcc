#include "load/poller.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <sys/timerfd.h>
#include <unistd.h>

namespace kvferry::load {
namespace {

int checked(int result, const char* call) {
  if (result < 0) {
    std::perror(call);
    std::exit(EXIT_FAILURE);
  }
  return result;
}

}  // namespace

std::uint64_t now_nanos() {
  timespec time{};
  static_cast<void>(clock_gettime(CLOCK_MONOTONIC, &time));
  return static_cast<std::uint64_t>(time.tv_sec) * kNanosPerSecond +
         static_cast<std::uint64_t>(time.tv_nsec);
}

Poller::Poller()
    : epoll_(checked(epoll_create1(EPOLL_CLOEXEC), "epoll_create1")),
      timer_(checked(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC), "timerfd_create")) {
  // An edge-triggered timer reports each expiry once and need not be read.
  control(EPOLL_CTL_ADD, timer_, EPOLLIN | EPOLLET, nullptr);
}

Poller::~Poller() {
  close(timer_);
  close(epoll_);
}

void Poller::control(int operation, int fd, std::uint32_t events, void* owner) const {
  epoll_event event{};
  event.events = events;
  event.data.ptr = owner;
  checked(epoll_ctl(epoll_, operation, fd, &event), "epoll_ctl");
}

void Poller::add(int fd, std::uint32_t events, void* owner) const {
  control(EPOLL_CTL_ADD, fd, events, owner);
}

void Poller::change(int fd, std::uint32_t events, void* owner) const {
  control(EPOLL_CTL_MOD, fd, events, owner);
}

void Poller::arm(std::uint64_t deadline_ns) {
  itimerspec setting{};
  if (deadline_ns != kNever) {
    setting.it_value.tv_sec = static_cast<time_t>(deadline_ns / kNanosPerSecond);
    setting.it_value.tv_nsec = static_cast<long>(deadline_ns % kNanosPerSecond);
  }
  checked(timerfd_settime(timer_, TFD_TIMER_ABSTIME, &setting, nullptr), "timerfd_settime");
  armed_ns_ = deadline_ns;
}

std::span<const epoll_event> Poller::wait_until(std::uint64_t deadline_ns) {
  const bool is_due = deadline_ns <= now_nanos();
  if (!is_due && deadline_ns != armed_ns_) {
    arm(deadline_ns);
  }
  const int count = epoll_wait(epoll_, events_.data(), kEventsMax, is_due ? 0 : -1);
  if (count < 0 && errno == EINTR) {
    return {};
  }
  const auto end =
      std::remove_if(events_.begin(), events_.begin() + checked(count, "epoll_wait"),
                     [](const epoll_event& event) { return event.data.ptr == nullptr; });
  return {events_.begin(), end};
}

}  // namespace kvferry::load
