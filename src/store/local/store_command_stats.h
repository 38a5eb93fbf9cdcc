// The embedded store's counters of commands and their outcomes, with memcached's meanings.
//
// Threads: Each worker writes its own StoreCommandStats, and any thread may read it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "core/base/counter.h"
#include "store/cache/store_stats.h"

namespace kvferry::local {

enum class StoreCount : std::uint8_t {
  CmdGet,
  CmdSet,
  CmdFlush,
  CmdTouch,
  CmdMeta,
  GetHits,
  GetMisses,
  GetExpired,
  GetFlushed,
  DeleteMisses,
  DeleteHits,
  IncrMisses,
  IncrHits,
  DecrMisses,
  DecrHits,
  CasMisses,
  CasHits,
  CasBadval,
  TouchHits,
  TouchMisses,
  TooLarge,
  NoMemory,
  // store_stat_lines() leaves the rest out, because they are shown only with a flash tier.
  FlashReads,
  FlashAborted,
  FlashNoMemory,
};
inline constexpr std::size_t kStoreCounts = static_cast<std::size_t>(StoreCount::FlashNoMemory) + 1;

/// Sums over workers.
using StoreCommandTotals = std::array<std::uint64_t, kStoreCounts>;

class StoreCommandStats {
 public:
  void count(StoreCount what) noexcept { counters_[static_cast<std::size_t>(what)].add(1); }
  std::uint64_t get(StoreCount what) const noexcept {
    return counters_[static_cast<std::size_t>(what)].get();
  }
  void add_to(StoreCommandTotals& totals) const noexcept;
  /// Only the owning worker may call this.
  void reset() noexcept;

 private:
  std::array<base::Counter, kStoreCounts> counters_;
};

/// One `STAT name value` line.
struct StatLine {
  std::string_view name;
  std::uint64_t value;
};

/// Returns the store's lines of `stats`, under memcached's names.
std::vector<StatLine> store_stat_lines(const StoreCommandTotals& totals,
                                       const store::StoreStats& stats);

}  // namespace kvferry::local
