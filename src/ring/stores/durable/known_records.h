// KnownRecords: tells a follower whether a key has a version record, without reading the disk.
//
// An effect names the version that the leader has found. The follower has a record too if it has
// applied the entry of that version itself, and has not purged a tombstone as new as that since.
//
// A run is a series of entries that the store has applied one after the other. A copy, which skips
// entries, begins and ends with a change of the hard state alone.
//
// Threads: the database's, within a job. A job may be undone, which is safe, because the engine
// then
//          repeats its entries or copies.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

#include "ring/model/store.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

class KnownRecords {
 public:
  /// Call this before the effects of each Store::apply().
  void on_apply(const LogWork& work) {
    if (work.is_forced || work.steps.empty()) {
      run_starts_.erase(work.slot);
    } else {
      run_starts_.try_emplace(work.slot, work.steps.front().version);
    }
  }
  void on_erased(const Version& version) noexcept { erased_ = std::max(erased_, version); }
  /// Call this when the store may lack any record that the leaders have.
  void forget() noexcept { run_starts_.clear(); }

  /// Returns nothing if only a lookup can tell. The answer false is wrong for a tombstone that the
  /// leader has purged first. That only makes the engine count too many records until it lists
  /// them, whereas a count that is too low would hide a segment.
  std::optional<bool> has_record(std::uint64_t slot, const Version& leaders) const {
    const auto start = run_starts_.find(slot);
    if (start == run_starts_.end()) {
      return std::nullopt;
    }
    if (leaders.is_zero()) {
      return false;
    }
    const bool was_applied = leaders.is_logged() && leaders >= start->second;
    return was_applied && leaders > erased_ ? std::optional(true) : std::nullopt;
  }

 private:
  std::map<std::uint64_t, Version> run_starts_;  // By slot.
  Version erased_;                               // The highest whose record was removed.
};

}  // namespace kvferry::convergence
