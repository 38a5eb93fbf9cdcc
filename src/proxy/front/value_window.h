// ValueWindow limits the large values that the memcached clients of one listener have in flight.
//
// A script's route keeps each value until it is answered, and the connection to each replica
// buffers a copy. A deep pipeline would only queue there, ahead of other clients' requests, so the
// rest of it stays in the client's socket. The window grows with the round trip, so that distant
// backends still receive a gigabit per second.
//
// Threads: one worker.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "core/base/clock.h"

namespace kvferry::front {

class ValueWindow {
 public:
  static constexpr std::size_t kBytesMin = std::size_t{1} << 20;
  static constexpr std::size_t kBytesPerMicrosecond = 125;

  /// Counts a value that is being sent. Returns the amount that remove() must receive, in KiB.
  std::uint16_t add(std::size_t value_bytes) noexcept {
    const auto kib =
        static_cast<std::uint16_t>(std::min<std::size_t>(value_bytes / kKib, UINT16_MAX));
    bytes_ += kib * kKib;
    return kib;
  }
  /// The estimate of the round trip falls at once and rises slowly, so one stall opens no window.
  void remove(std::uint16_t kib, base::Micros latency) noexcept {
    bytes_ -= kib * kKib;
    round_trip_ = std::min(latency, round_trip_ + (latency - round_trip_) / kWeight);
  }
  /// Returns whether a client that has sent a value must get its replies before it is read again.
  /// `buffered_bytes` is what the worker's connections have queued.
  bool is_full(std::size_t buffered_bytes) const noexcept {
    const auto micros = static_cast<std::size_t>(round_trip_.count());
    return bytes_ + buffered_bytes >= std::max(kBytesMin, micros * kBytesPerMicrosecond);
  }

 private:
  static constexpr std::size_t kKib = 1024;
  static constexpr int kWeight = 64;

  std::size_t bytes_ = 0;
  base::Micros round_trip_{0};
};

}  // namespace kvferry::front
