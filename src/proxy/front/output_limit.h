// These limits close a client that leaves too much output unread, like Redis's
// client-output-buffer-limit.
//
// Source:    redis.io, "Client handling"; redis.conf of 7.0.
// Threads:   These are plain values without locks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "core/base/clock.h"

namespace kvferry::front {

/// Less unread output than this is never checked, and no limit may be smaller.
inline constexpr std::size_t kOutputLimitBytesMin = std::size_t{64} * 1024;

/// A size of 0 disables that limit.
struct OutputLimit {
  std::uint64_t hard_bytes = 0;  // Reaching it closes the client at once.
  std::uint64_t soft_bytes = 0;  // Staying above it for soft_time closes the client.
  base::Seconds soft_time{0};
};

/// Subscribers have their own limits, because back-pressure cannot slow down their output.
struct OutputLimits {
  OutputLimit normal{};
  OutputLimit pubsub{.hard_bytes = std::uint64_t{32} << 20,
                     .soft_bytes = std::uint64_t{8} << 20,
                     .soft_time = base::Seconds(60)};
};

/// Applies an OutputLimit to one client.
class OutputGuard {
 public:
  enum class Verdict : std::uint8_t {
    Fine,
    Watch,  // The client is above the soft limit; check again within a second.
    Over,   // The client must be closed.
  };

  /// Checks the client's unread output, and tracks how long it has been above the soft limit.
  Verdict look(const OutputLimit& limit, std::uint64_t unread_bytes,
               base::SteadyTime now) noexcept {
    if (limit.hard_bytes != 0 && unread_bytes >= limit.hard_bytes) {
      return Verdict::Over;
    }
    if (limit.soft_bytes == 0 || unread_bytes < limit.soft_bytes) {
      since_.reset();
      return Verdict::Fine;
    }
    since_ = since_.value_or(now);
    return now - *since_ > limit.soft_time ? Verdict::Over : Verdict::Watch;
  }

 private:
  std::optional<base::SteadyTime> since_;  // When the client rose above the soft limit.
};

}  // namespace kvferry::front
