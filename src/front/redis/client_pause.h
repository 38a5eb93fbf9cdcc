// ClientPause: whether requests of Redis clients wait, over all workers: CLIENT PAUSE.
//
//   Off --pause()--> Writes or All --unpause(), or its time is over--> Off
//
// A pause that comes while another holds never shortens or weakens it, as with a server.
// Threads:   any. is_on() is one load; the rest is asked while it is on.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>

#include "base/clock.h"

namespace kvferry::front {

/// Longer pauses end after this.
inline constexpr base::Millis kClientPauseMax{24 * 3600 * 1000};

class ClientPause {
 public:
  enum class Mode : std::uint8_t { Off, Writes, All };

  bool is_on() const noexcept { return mode_.load(std::memory_order_relaxed) != Mode::Off; }
  /// What waits at `now`; Off once its time is over.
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
