// PlaceSet: a set of positions on the ring, kept as sorted, disjoint intervals.
//
// Threads: plain value.
#pragma once

#include <cstdint>
#include <tuple>
#include <vector>

namespace kvferry::convergence {

class PlaceSet {
 public:
  /// Both ends are included.
  struct Interval {
    std::uint64_t first = 0;
    std::uint64_t last = 0;

    static auto fields(auto& self) { return std::tie(self.first, self.last); }
    friend bool operator==(const Interval&, const Interval&) = default;
  };

  /// Adds an interval that begins at or after the beginning of every earlier one.
  void append(const Interval& interval);
  /// Makes this set the union of both.
  void add(const PlaceSet& other);
  PlaceSet without(const PlaceSet& other) const;
  PlaceSet intersection(const PlaceSet& other) const { return without(without(other)); }

  bool empty() const noexcept { return intervals_.empty(); }
  /// The set must not be empty.
  const Interval& front() const noexcept { return intervals_.front(); }
  const std::vector<Interval>& intervals() const noexcept { return intervals_; }
  bool contains(std::uint64_t place) const noexcept;
  bool contains(const PlaceSet& other) const { return other.without(*this).empty(); }
  bool overlaps(const PlaceSet& other) const { return without(other) != *this; }
  /// Whether a decoded set has the form that all other functions assume.
  bool is_well_formed() const noexcept;

  static auto fields(auto& self) { return std::tie(self.intervals_); }
  friend bool operator==(const PlaceSet&, const PlaceSet&) = default;

 private:
  std::vector<Interval> intervals_;
};

}  // namespace kvferry::convergence
