// Consistency: how many copies of a key have to agree before a client is answered.
//
// Source:    Netflix Dynomite's names and their meaning; quorum.h says what differs.
// Threads:   pure functions.
#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace kvferry::ring {

enum class Consistency : std::uint8_t {
  DcOne,             // The copy in the own rack.
  DcQuorum,          // Most copies of the own datacenter; when no two agree, the first reply.
  DcSafeQuorum,      // The same; when too few agree, an error.
  DcEachSafeQuorum,  // Most copies of each datacenter.
};

/// Levels that override others; what is not set stays as it is.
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

/// The level called `word`, in any letter case.
std::optional<Consistency> find_consistency(std::string_view word) noexcept;

}  // namespace kvferry::ring
