// ScanPositions stores the SCAN positions that do not fit into a client's cursor. The cursor then
// holds the number of an entry (scan_cursor.h).
//
// An entry expires after ten minutes, and the oldest is evicted when the table is full. A client
// that continues too late, or through another proxy, gets an invalid-cursor error.
//
// Threads: any; the methods take a lock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>

#include "core/base/clock.h"

namespace kvferry::pool {

struct ScanPosition {
  std::uint64_t backend_cursor = 0;
  std::uint32_t shard = 0;
  std::uint32_t fingerprint = 0;
  std::uint32_t server_tag = 0;  // In a pool with replicas; see fleet/scan_order.h.

  friend bool operator==(const ScanPosition&, const ScanPosition&) = default;
};

class ScanPositions {
 public:
  static constexpr std::size_t kEntriesMax = 10'000;
  static constexpr base::Seconds kLifetime{600};
  /// The width of an entry's number.
  static constexpr unsigned kNumberBits = 48;

  ScanPositions();

  /// Stores `position`, and returns its number.
  std::uint64_t keep(const ScanPosition& position, base::SteadyTime now);
  /// Returns nothing if the entry is unknown or has expired.
  std::optional<ScanPosition> find(std::uint64_t number, base::SteadyTime now);

 private:
  struct Entry {
    ScanPosition position;
    base::SteadyTime made;
  };

  void drop_old(base::SteadyTime now);

  std::mutex mutex_;
  std::deque<Entry> entries_;  // Numbered consecutively from first_.
  std::uint64_t first_;        // Starts at random, so that cursors from an earlier run are invalid.
};

}  // namespace kvferry::pool
