// ClientPause holds the state of CLIENT PAUSE for all workers.
//
//   Off --pause()--> Writes or All --unpause(), or timeout--> Off
//
// As in Redis, a second pause never shortens or weakens the current one.
//
// Threads:   Any thread may use it. is_on() is one atomic load; the other methods take a lock.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>

#include "core/base/clock.h"

namespace kvferry::front {

/// Longer pauses are cut to this length.
inline constexpr base::Millis kClientPauseMax{24 * 3600 * 1000};

class ClientPause {
 public:
  enum class Mode : std::uint8_t { Off, Writes, All };

  /// It stays true after the pause has expired, until mode() or unpause() is called.
  bool is_on() const noexcept { return mode_.load(std::memory_order_relaxed) != Mode::Off; }
  /// Returns the mode at `now`, which is Off once the pause has expired.
  Mode mode(base::SteadyTime now) {
    const std::lock_guard lock(mutex_);
    if (now >= end_) {
      mode_.store(Mode::Off, std::memory_order_relaxed);
    }
    return mode_.load(std::memory_order_relaxed);
  }
  base::SteadyTime end() const {
    const std::lock_guard lock(mutex_);
    return end_;
  }
  void pause(Mode mode, base::SteadyTime now, base::SteadyTime end) {
    const std::lock_guard lock(mutex_);
    const bool is_under_way = now < end_;
    const Mode before = is_under_way ? mode_.load(std::memory_order_relaxed) : Mode::Off;
    mode_.store(mode > before ? mode : before, std::memory_order_relaxed);
    end_ = is_under_way && end < end_ ? end_ : end;
  }
  void unpause() {
    const std::lock_guard lock(mutex_);
    mode_.store(Mode::Off, std::memory_order_relaxed);
    end_ = {};
  }

 private:
  std::atomic<Mode> mode_{Mode::Off};
  mutable std::mutex mutex_;
  base::SteadyTime end_{};
};

}  // namespace kvferry::front
