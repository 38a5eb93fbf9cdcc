// The consistency level sets how many replicas of a key must agree before the client gets a reply.
//
// Source: Netflix Dynomite's levels; quorum.h describes the differences.
// Threads: pure functions.
#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace kvferry::ring {

enum class Consistency : std::uint8_t {
  DcOne,             // The replica in the local rack.
  DcQuorum,          // A majority in the local datacenter, or else the first reply.
  DcSafeQuorum,      // A majority in the local datacenter, or else an error.
  DcEachSafeQuorum,  // A majority in every datacenter.
};

/// Overrides the consistency levels. A level that is not set keeps its value.
struct LevelOverride {
  std::optional<Consistency> read{};
  std::optional<Consistency> write{};

  friend auto operator<=>(const LevelOverride&, const LevelOverride&) = default;
};

/// In the order of Consistency.
inline constexpr std::array<std::string_view, 4> kConsistencyWords = {
    "DC_ONE", "DC_QUORUM", "DC_SAFE_QUORUM", "DC_EACH_SAFE_QUORUM"};

constexpr std::string_view name_of(Consistency level) noexcept {
  return kConsistencyWords.at(static_cast<std::size_t>(level));
}

/// Returns the level named `word`, ignoring case.
std::optional<Consistency> find_consistency(std::string_view word) noexcept;

}  // namespace kvferry::ring
