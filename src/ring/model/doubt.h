// Doubt: why a node has stopped trusting the data in its own store, and how far the node has come
// in replacing that data with the data of the other replicas (a refill).
//
//   Trusted --a reason--> Withdrawn <--the others do or do not suffice--> Needed
//      ^                      |                                             |
//      |                      '--undoubted replicas have every write--.-----'
//      '----------- the replica is up to date ------------------ Refilling
//
// A new reason for doubt leads from any stage to Withdrawn. A store that has already lost the
// suspect data goes straight to Refilling. Withdrawn and Needed return to Trusted if the reason
// proves harmless, or if an operator decides to keep the data.
//
// Threads: These are plain values without shared state, so any thread may use them.
#pragma once

#include <array>
#include <cstdint>
#include <limits>
#include <string_view>
#include <tuple>
#include <vector>

#include "ring/model/version.h"

namespace kvferry::convergence {

/// Why a node distrusts the data in its own store. If two reasons apply, the node records the one
/// that comes later in this list.
enum class DoubtReason : std::uint8_t {
  Clock,  // A jump of the wall clock may have made keys expire too early or too late.
  /// The store has restarted without log entries that it had already confirmed to this process.
  LostEntries,
  Bypass,  // The store may have taken writes that did not pass through the ring.
  Damage,  // Stored data has failed its checksum, or cannot be read.
};
inline constexpr std::array<std::string_view, 4> kDoubtReasonNames = {"clock", "lost_entries",
                                                                      "bypass", "damage"};

struct Doubt {
  enum class Stage : std::uint8_t {
    Trusted,
    /// The replica distrusts its data, and does not lead, vote, acknowledge entries or serve
    /// requests.
    Withdrawn,
    /// The replica distrusts its data, but the other replicas cannot form a majority without it. It
    /// therefore votes, but becomes the leader only as a last resort.
    Needed,
    /// The replica replaces all its keys with those of the other replicas, as after a loss of data.
    Refilling,
  };

  Stage stage = Stage::Trusted;
  /// Why the node distrusts its store. It has no meaning while `stage` is Trusted.
  DoubtReason reason = DoubtReason::Clock;

  bool exists() const noexcept { return stage != Stage::Trusted; }
  /// Whether the node distrusts its store and has not begun to replace the data from other
  /// replicas. The store may then hold a wrong value for a key whose version looks correct.
  bool awaits_refill() const noexcept { return exists() && stage != Stage::Refilling; }
  /// Whether the store may return a wrong value with a valid version. That is not so for a damaged
  /// store, which returns an error instead.
  bool distrusts_values() const noexcept {
    return awaits_refill() && reason != DoubtReason::Damage;
  }
  bool is_well_formed() const noexcept {
    return stage <= Stage::Refilling && reason <= DoubtReason::Damage;
  }

  static auto fields(auto& self) { return std::tie(self.stage, self.reason); }
  friend bool operator==(const Doubt&, const Doubt&) = default;
};

/// What a node saves so that, after a restart, it still knows whether its own store or another
/// member's store is suspect.
struct DoubtState {
  static constexpr std::int64_t kUnmeasured = std::numeric_limits<std::int64_t>::min();

  Doubt own{};
  /// How far the store's clock was ahead of the clocks of all other replicas, or a negative value
  /// if it was behind them all. It was measured at a time when the keys' expiry times were known to
  /// be right. If the offset is different after a restart, the store's clock has jumped. The value
  /// is kUnmeasured if the saved state has a format before 4.
  std::int64_t clock_lead_ms = kUnmeasured;
  /// The members that have run without `convergence: on`, and whose stores may therefore have taken
  /// writes without versions. A member stays listed until this node has told it that its store may
  /// have such writes.
  std::vector<NodeId> bypassers{};

  static auto fields(auto& self) { return std::tie(self.own, self.clock_lead_ms, self.bypassers); }
  friend bool operator==(const DoubtState&, const DoubtState&) = default;
};

}  // namespace kvferry::convergence
