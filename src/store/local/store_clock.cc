#include "store/local/store_clock.h"

#include <chrono>
#include <ctime>

#include "core/base/check.h"

namespace kvferry::local {
namespace {

/// A measurement is repeated if the thread was interrupted for longer between its readings.
constexpr base::Micros kClockReadingSpanMax{100};
constexpr int kClockReadingTries = 10;

template <clockid_t ClockId>
base::Nanos read_system_clock() {
  timespec time{};
  const int status = ::clock_gettime(ClockId, &time);
  KVF_CHECK(status == 0);
  return base::Seconds(time.tv_sec) + base::Nanos(time.tv_nsec);
}

}  // namespace

StoreClock::StoreClock() noexcept
    : StoreClock({.wall = &read_system_clock<CLOCK_REALTIME>,
                  .since_boot = &read_system_clock<CLOCK_BOOTTIME>}) {}

StoreClock::StoreClock(Sources sources) noexcept
    : sources_(sources), boot_time_(measure_boot_time()) {}

base::Nanos StoreClock::measure_boot_time() const noexcept {
  for (int tries = 1;; ++tries) {
    const base::Nanos before = sources_.since_boot();
    const base::Nanos wall = sources_.wall();
    if (sources_.since_boot() - before <= kClockReadingSpanMax || tries == kClockReadingTries) {
      return wall - before;
    }
  }
}

std::int64_t StoreClock::running_ms() const noexcept {
  return std::chrono::duration_cast<base::Millis>(boot_time_ + sources_.since_boot()).count();
}

std::int64_t StoreClock::now_ms() const noexcept {
  const std::int64_t paused_at_ms = paused_at_ms_.load(std::memory_order_relaxed);
  return (paused_at_ms == kRunning ? running_ms() : paused_at_ms) +
         shift_seconds_.load(std::memory_order_relaxed) * base::kMillisPerSecond;
}

base::Instant StoreClock::now() const noexcept {
  return base::Instant(static_cast<std::uint32_t>(now_ms() / base::kMillisPerSecond));
}

base::WallOffset StoreClock::wall_offset() noexcept {
  const auto ahead = std::chrono::round<base::Millis>(measure_boot_time() - boot_time_);
  if (std::chrono::abs(ahead - wall_ahead_) >= kWallStepMin) {
    wall_ahead_ = ahead;
  }
  return {wall_ahead_.count()};
}

void StoreClock::shift(std::int64_t seconds) noexcept {
  shift_seconds_.fetch_add(seconds, std::memory_order_relaxed);
}

/// The clock stops at a whole second, so that workers keep reading it once per second.
void StoreClock::pause() noexcept {
  const std::int64_t at_ms = running_ms();
  paused_at_ms_.store(at_ms - at_ms % base::kMillisPerSecond, std::memory_order_relaxed);
}

void StoreClock::resume() noexcept {
  paused_at_ms_.store(kRunning, std::memory_order_relaxed);
}

}  // namespace kvferry::local
