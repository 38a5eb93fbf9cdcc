// The consistency level sets how many replicas of a key must agree before the client gets a reply.
//
// Source: The levels are Netflix Dynomite's. ring/dynomite/quorum.h describes where kvferry
// differs.
// Threads: The functions have no shared state, so any thread may call them.
#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace kvferry::ring {

enum class Consistency : std::uint8_t {
  DcOne,  // The request needs only the replica in the local rack.
  /// The request waits for a majority in the local datacenter. With `convergence: off`, the client
  /// gets the first reply if no majority agrees.
  DcQuorum,
  DcSafeQuorum,      // The request needs a majority in the local datacenter, and fails without one.
  DcEachSafeQuorum,  // The request needs a majority in every datacenter.
};

/// Overrides the consistency level of reads, of writes, or of both. An unset field leaves that
/// level unchanged.
struct LevelOverride {
  std::optional<Consistency> read{};
  std::optional<Consistency> write{};

  friend auto operator<=>(const LevelOverride&, const LevelOverride&) = default;
};

/// The names of the consistency levels, indexed by Consistency.
inline constexpr std::array<std::string_view, 4> kConsistencyWords = {
    "DC_ONE", "DC_QUORUM", "DC_SAFE_QUORUM", "DC_EACH_SAFE_QUORUM"};

constexpr std::string_view name_of(Consistency level) noexcept {
  return kConsistencyWords.at(static_cast<std::size_t>(level));
}

/// Returns the level named `word`, ignoring case.
std::optional<Consistency> find_consistency(std::string_view word) noexcept;

}  // namespace kvferry::ring
