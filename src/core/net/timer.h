// Timers live in a hashed wheel, because nearly all are cancelled or postponed before they expire.
// A timer never fires early, and is late by at most kTickLength plus one event-loop iteration.
//
// Lifetime: its user holds a Timer as a member. Destroying it cancels it.
// Threads: that of the loop.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "core/base/clock.h"
#include "core/base/delegate.h"
#include "core/base/intrusive_list.h"

namespace kvferry::net {

class TimerWheel;
struct TimerTag;

class Timer : private base::ListHook<TimerTag> {
 public:
  using Callback = base::Delegate<void()>;

  /// `callback` runs once per arming, from TimerWheel::advance(). It does not own its object, which
  /// must live while the timer is armed.
  explicit Timer(Callback callback) noexcept : callback_(callback) {}
  ~Timer() { cancel(); }

  bool is_armed() const noexcept { return is_linked(); }
  /// Does nothing when not armed.
  void cancel() noexcept { unlink(); }

 private:
  friend class TimerWheel;
  template <typename T, typename Tag>
  friend class base::List;
  Callback callback_;
  std::uint64_t expires_tick_ = 0;
};

class TimerWheel {
 public:
  static constexpr base::Millis kTickLength{4};

  explicit TimerWheel(base::SteadyTime now) noexcept : start_(now) {}

  /// Arms `timer`, or moves it when it is armed, to fire once `now` has reached `at`.
  void arm(Timer& timer, base::SteadyTime at) noexcept;
  /// Fires what has expired. A callback may arm and cancel any timer, its own included.
  void advance(base::SteadyTime now) noexcept;
  /// Returns how long the loop may sleep before the next timer, or a negative time if none is
  /// armed. A timer that is more than one revolution of the wheel away may shorten the result.
  base::Millis sleep_max(base::SteadyTime now) noexcept;

 private:
  static constexpr std::size_t kSlots = 1024;
  static constexpr std::size_t kWordBits = 64;
  static constexpr std::uint64_t kNever = ~std::uint64_t{0};
  using TimerList = base::List<Timer, TimerTag>;

  std::uint64_t tick_at(base::SteadyTime now) const noexcept;
  /// Returns the first tick from tick_ on whose slot holds a timer, or kNever.
  std::uint64_t next_busy_tick() noexcept;
  void run_slot(std::uint64_t tick) noexcept;

  base::SteadyTime start_;
  std::uint64_t tick_ = 0;  // Everything due before this tick has fired.
  // arm() sets a slot's bit. A later scan clears it, because cancel() has no access to the wheel.
  std::array<std::uint64_t, kSlots / kWordBits> busy_{};
  std::array<TimerList, kSlots> slots_;
};

}  // namespace kvferry::net
