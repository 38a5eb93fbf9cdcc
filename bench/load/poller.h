// Waits for sockets and for a deadline with nanosecond resolution.
//
// The deadline is a timerfd, which the kernel does not postpone by the timer slack of the thread or
// by a share of the timeout, as it does with the timeouts of epoll.
// Errors:    A failure of epoll or of the timer ends the process with a message.
// Threads:   One.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <sys/epoll.h>

namespace kvferry::load {

inline constexpr std::uint64_t kNanosPerSecond = 1'000'000'000;
inline constexpr std::uint64_t kNever = UINT64_MAX;

/// Returns the time of the monotonic clock.
std::uint64_t now_nanos();

inline std::uint64_t nanos_of(double seconds) {
  return static_cast<std::uint64_t>(seconds * static_cast<double>(kNanosPerSecond));
}

inline double seconds_of(std::uint64_t nanos) {
  return static_cast<double>(nanos) / static_cast<double>(kNanosPerSecond);
}

class Poller {
 public:
  Poller();
  Poller(const Poller&) = delete;
  Poller& operator=(const Poller&) = delete;
  ~Poller();

  /// Events of `fd` carry `owner`, which must not be null. Closing `fd` removes it.
  void add(int fd, std::uint32_t events, void* owner) const;
  void change(int fd, std::uint32_t events, void* owner) const;

  /// Sleeps until a socket is ready or the deadline has come. The next call overwrites the events.
  std::span<const epoll_event> wait_until(std::uint64_t deadline_ns);

 private:
  static constexpr std::size_t kEventsMax = 256;

  void control(int operation, int fd, std::uint32_t events, void* owner) const;
  void arm(std::uint64_t deadline_ns);

  int epoll_;
  int timer_;
  std::uint64_t armed_ns_ = kNever;
  std::array<epoll_event, kEventsMax> events_{};
};

}  // namespace kvferry::load
