// ScanPositions: where SCAN is at, when that does not fit into the cursor that clients get: the
// cursor is the number of an entry here then (scan_cursor.h).
//
// An entry lives for ten minutes; when there are too many, the oldest goes. So a client that comes
// too late, or to another proxy, hears that its cursor is none.
// Threads:   any; a lock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>

#include "base/clock.h"

namespace kvferry::pool {

struct ScanPosition {
  std::uint64_t backend_cursor = 0;
  std::uint32_t shard = 0;
  std::uint32_t fingerprint = 0;

  friend bool operator==(const ScanPosition&, const ScanPosition&) = default;
};

class ScanPositions {
 public:
  static constexpr std::size_t kEntriesMax = 10'000;
  static constexpr base::Seconds kLifetime{600};
  /// Numbers have so many bits.
  static constexpr unsigned kNumberBits = 48;

  ScanPositions();

  /// The number under which `position` is found from now on.
  std::uint64_t keep(const ScanPosition& position, base::SteadyTime now);
  /// Nothing when there is no such, or it is over.
  std::optional<ScanPosition> find(std::uint64_t number, base::SteadyTime now);

 private:
  struct Entry {
    ScanPosition position;
    base::SteadyTime made;
  };

  void drop_old(base::SteadyTime now);

  std::mutex mutex_;
  std::deque<Entry> entries_;  // The first one has number first_, the others follow.
  std::uint64_t first_;        // Begins anywhere, so that cursors of an earlier run are none.
};

}  // namespace kvferry::pool
