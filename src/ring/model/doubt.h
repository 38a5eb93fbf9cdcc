// Doubt: why a node no longer trusts its own store, and how far it has come in putting that right.
//
//   Trusted --a reason--> Withdrawn <--the others do or do not suffice--> Needed
//      ^                      |                                             |
//      |                      '--undoubted replicas have every write--.-----'
//      '----------- the replica is up to date ------------------ Refilling
//
// A new reason leads from any stage to Withdrawn. A store that has already lost the data in
// question goes straight to Refilling. Withdrawn and Needed return to Trusted if the reason proves
// harmless, or if an operator decides to keep the data.
//
// Threads: plain values.
#pragma once

#include <array>
#include <cstdint>
#include <limits>
#include <string_view>
#include <tuple>
#include <vector>

#include "ring/model/version.h"

namespace kvferry::convergence {

/// Of two reasons, a node keeps the later one in this list.
enum class DoubtReason : std::uint8_t {
  Clock,        // A step of the clock may have changed when keys expire.
  LostEntries,  // The store has opened at a lower position than it had confirmed to this process.
  Bypass,       // The store may have taken writes that did not pass through the ring.
  Damage,       // Stored data has failed its checksum, or cannot be read.
};
inline constexpr std::array<std::string_view, 4> kDoubtReasonNames = {"clock", "lost_entries",
                                                                      "bypass", "damage"};

struct Doubt {
  enum class Stage : std::uint8_t {
    Trusted,
    Withdrawn,  // The replica neither leads, votes, confirms nor serves.
    Needed,     // The ring cannot do without it, so it votes, and leads only as a last resort.
    Refilling,  // It recovers like a replica whose store has lost data.
  };

  Stage stage = Stage::Trusted;
  DoubtReason reason = DoubtReason::Clock;  // It means nothing while the stage is Trusted.

  bool exists() const noexcept { return stage != Stage::Trusted; }
  /// Whether the store may still hold wrong data under valid versions.
  bool awaits_refill() const noexcept { return exists() && stage != Stage::Refilling; }
  /// Whether the store may return such data. A damaged one returns an error instead.
  bool distrusts_values() const noexcept {
    return awaits_refill() && reason != DoubtReason::Damage;
  }
  bool is_well_formed() const noexcept {
    return stage <= Stage::Refilling && reason <= DoubtReason::Damage;
  }

  static auto fields(auto& self) { return std::tie(self.stage, self.reason); }
  friend bool operator==(const Doubt&, const Doubt&) = default;
};

/// What a node must remember across a restart to doubt its own store, or to warn another node.
struct DoubtState {
  static constexpr std::int64_t kUnmeasured = std::numeric_limits<std::int64_t>::min();

  Doubt own{};
  /// How far the store's clock was ahead of all partners' when the stored expiry times were right.
  /// It is negative if that clock was behind them all, and kUnmeasured after an upgrade.
  std::int64_t clock_lead_ms = kUnmeasured;
  /// These members have run without `convergence: on`, and have not yet been told so.
  std::vector<NodeId> bypassers{};

  static auto fields(auto& self) { return std::tie(self.own, self.clock_lead_ms, self.bypassers); }
  friend bool operator==(const DoubtState&, const DoubtState&) = default;
};

}  // namespace kvferry::convergence
