// Positions in a range's log, and Lineage, which tells whether two logs share a position.
// A term is the time in office of one leader. Two logs that share a position are equal up to it.
//
// Threads: plain values.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <tuple>
#include <vector>

#include "core/base/tagged.h"

namespace kvferry::convergence::log {

using Term = base::Tagged<struct TermTag, std::uint32_t>;
/// Numbers the entries of a log from 1, across all terms.
using Sequence = base::Tagged<struct SequenceTag, std::uint64_t>;

/// Numbers from other nodes and from the store stay far enough from the end of their range to be
/// counted up.
inline constexpr Term kTermMax = std::numeric_limits<std::uint32_t>::max() / 2;
inline constexpr std::uint64_t kCounterMax = std::numeric_limits<std::uint64_t>::max() / 2;

/// A log without entries is at the zero position.
struct Position {
  Term term = 0;
  Sequence sequence = 0;

  static auto fields(auto& self) { return std::tie(self.term, self.sequence); }
  friend constexpr auto operator<=>(const Position&, const Position&) = default;
};

/// A replica whose last term is older than this many terms of the leader has to copy.
inline constexpr std::size_t kLineageTermsMax = 16;

/// The first position of each recent term of one log. Its last term counts as open-ended.
class Lineage {
 public:
  /// Records the log's next position.
  void extend(const Position& next);
  /// Forgets the terms after that of `last`, which the lineage must contain.
  void cut(const Position& last);

  bool contains(const Position& position) const noexcept;
  bool ends_with(const Position& last) const noexcept {
    return starts_.back().term == last.term && starts_.back() <= last;
  }
  /// Returns the last position of this log, which ends at `last`, that `other` contains too.
  /// Returns nothing if the two remember no common term.
  std::optional<Position> last_common(const Position& last, const Lineage& other) const noexcept;
  /// Whether a decoded lineage has the form that the other functions assume.
  bool is_well_formed() const noexcept;

  static auto fields(auto& self) { return std::tie(self.starts_); }
  friend bool operator==(const Lineage&, const Lineage&) = default;

 private:
  /// Returns the last sequence number of `term`, or nothing if it is not among the recent terms.
  std::optional<Sequence> end_of(Term term) const noexcept;

  std::vector<Position> starts_{Position{}};
};

}  // namespace kvferry::convergence::log
