// History: the terms that have led to a replica's data, through all logs that its keys have had.
//
// Two stores that were copied from one can use the same term numbers, so each leader gives its term
// a random id. A history is complete from its floor on, and proves nothing about earlier terms.
//
// Threads: plain values.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <tuple>
#include <vector>

#include "ring/log/position.h"
#include "ring/model/version.h"

namespace kvferry::convergence::log {

/// A history keeps this many terms that every member has passed,
inline constexpr std::size_t kHistoryTermsMin = 2;
/// and this many while one is away. Every write stores the history, so it needs a limit.
inline constexpr std::size_t kHistoryTermsMax = 128;

/// Names a term among those of all logs, in the order in which they follow each other.
struct TermName {
  Stamp ballot{};  // Of the log's LogConfig.
  Term term = 0;

  static auto fields(auto& self) { return std::tie(self.ballot, self.term); }
  friend constexpr auto operator<=>(const TermName&, const TermName&) = default;
};

/// The entries of one term, up to a sequence number.
struct Span {
  TermName name{};
  std::uint64_t id = 0;
  Sequence last = 0;  // It is 0 for a span without entries.

  static auto fields(auto& self) { return std::tie(self.name, self.id, self.last); }
  friend constexpr auto operator<=>(const Span&, const Span&) = default;
};

class History {
 public:
  /// Whether the history proves anything. The default one does not.
  bool is_known() const noexcept { return floor_ != kUnknownFloor; }
  /// Returns the span of the term `name` if that is the latest, and otherwise null.
  const Span* find_latest(const TermName& name) const noexcept;

  /// Adds a term that has no end yet. It must be later than all others.
  void begin(const TermName& name, std::uint64_t id);
  /// Removes what comes after `position` in the log with `ballot`.
  void cut(const Stamp& ballot, const Position& position);
  /// Adds the history of other keys, as when two ranges merge.
  void merge(const History& other);
  /// Forgets all but the latest `count` terms.
  void keep_latest(std::size_t count);

  /// Whether this history of the log with `ballot` has gone on without the last entry of
  /// `committed`. One that has merely not come that far yet does not refute it.
  bool refutes(const Span& committed, const Stamp& ballot) const noexcept;
  /// Whether both histories have the term `name`, and have given it different ids.
  bool differs_in(const TermName& name, const History& other) const noexcept;
  bool is_well_formed() const noexcept;

  static auto fields(auto& self) { return std::tie(self.floor_, self.spans_); }
  friend bool operator==(const History&, const History&) = default;

 private:
  static constexpr TermName kUnknownFloor{
      .ballot = {.time = std::numeric_limits<std::uint64_t>::max()}};

  TermName floor_ = kUnknownFloor;
  std::vector<Span> spans_;  // Sorted by name, and none is below the floor.
};

/// What a replica stores and shows in order to tell a fork from a replica that lags.
struct Provenance {
  /// That of the replica's last leader, so it may reach beyond the replica's position.
  History history{};
  /// The replica knows these entries to be committed. They were committed in their own term, so
  /// every later leader has them, which does not hold for an entry of an earlier term.
  Span committed{};

  static auto fields(auto& self) { return std::tie(self.history, self.committed); }
  friend bool operator==(const Provenance&, const Provenance&) = default;
};

}  // namespace kvferry::convergence::log
