#include "ring/stores/clock_shift.h"

#include <algorithm>
#include <chrono>

namespace kvferry::convergence {

std::optional<std::int64_t> lead_of_pool(std::span<const std::optional<std::int64_t>> leads_ms) {
  std::int64_t lead_ms = 0;
  std::int64_t lag_ms = 0;
  for (const std::optional<std::int64_t>& own_ms : leads_ms) {
    if (!own_ms) {
      return std::nullopt;
    }
    lead_ms = std::max(lead_ms, *own_ms);
    lag_ms = std::min(lag_ms, *own_ms);
  }
  return lead_ms + lag_ms;
}

std::int64_t ClockShift::seconds_for(const Reading& reading,
                                     std::int64_t ring_base_ms) const noexcept {
  const base::Millis ahead(reading.base_ms - ring_base_ms);
  const base::Millis tolerance = reading.error + kClockTolerance;
  if (std::chrono::abs(ahead - base::Seconds(seconds_)) <= tolerance) {
    return seconds_;
  }
  return std::chrono::abs(ahead) <= tolerance ? 0
                                              : std::chrono::round<base::Seconds>(ahead).count();
}

void ClockShift::on_store_reading(const Reading& reading, std::int64_t ring_base_ms) noexcept {
  const std::int64_t seconds = seconds_for(reading, ring_base_ms);
  if (!last_ || is_in_doubt_) {
    seconds_ = seconds;
  }
  is_in_doubt_ = seconds != seconds_;
  last_ = reading;
}

void ClockShift::on_ring_corrected(std::int64_t ring_base_ms) noexcept {
  if (last_) {
    seconds_ = seconds_for(*last_, ring_base_ms);
    is_in_doubt_ = false;
  }
}

}  // namespace kvferry::convergence
