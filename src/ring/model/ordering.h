// Ordering: the ring's decision on which datacenter leads its logs. It spreads with the statuses.
//
// Threads: plain values.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "ring/model/version.h"

namespace kvferry::convergence {

struct Ordering {
  enum class Stage : std::uint8_t {
    Moving,    // Some range has not had a leader in `datacenter` yet.
    Moved,     // The abandoned datacenters have not all returned or been removed.
    Complete,  // Every datacenter takes part.
  };

  std::uint32_t generation = 0;  // Counts the failovers. At 0, `datacenter` comes from the files.
  Stamp stamp{};                 // The time of the decision.
  Stage stage = Stage::Complete;
  std::string datacenter{};
  std::vector<std::string> abandoned{};  // The datacenters that a forced failover went without.
  bool is_commanded = false;             // Otherwise a changed file has caused it.

  /// The ordering with the higher rank wins.
  auto rank() const noexcept { return std::tie(generation, stamp, stage); }
  bool abandons(std::string_view name) const { return std::ranges::count(abandoned, name) != 0; }
  /// Whether the ring still goes without that datacenter.
  bool omits(std::string_view name) const { return stage != Stage::Complete && abandons(name); }

  static auto fields(auto& self) {
    return std::tie(self.generation, self.stamp, self.stage, self.datacenter, self.abandoned,
                    self.is_commanded);
  }
  friend bool operator==(const Ordering&, const Ordering&) = default;
};

/// What a node announces about the ordering datacenter.
struct OrderingStatus {
  Ordering ordering{};
  /// Status::rules_hash without `ordering_datacenter`; 0 unless the file names a datacenter.
  std::uint64_t other_rules_hash = 0;
  bool overrides_file = false;
  bool is_confirmed = false;      // See OrderingFence.
  bool awaits_unordered = false;  // See Failover::may_lack_unordered_writes().

  static auto fields(auto& self) {
    return std::tie(self.ordering, self.other_rules_hash, self.overrides_file, self.is_confirmed,
                    self.awaits_unordered);
  }
};

}  // namespace kvferry::convergence
