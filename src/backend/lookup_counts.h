// LookupCounts: the hits and misses of reads at one backend, from which a hit rate is computed.
//
// Threads: one worker counts, and any thread may read.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/counter.h"

namespace kvferry::backend {

struct LookupCounts {
  /// Counts a read of `keys` keys of which `found` exist.
  void add(std::uint64_t keys, std::uint64_t found) noexcept {
    hits.add(found);
    misses.add(keys - std::min(keys, found));
  }

  base::Counter hits;
  base::Counter misses;
};

}  // namespace kvferry::backend
