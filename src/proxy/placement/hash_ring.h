// HashRing is a consistent-hash ring over 32 bits. Each point's owner gets the arc that ends there.
//
// Every request does a lookup, so there is no binary search. A table indexed by the top bits of the
// hash gives the first candidate point. It has two to four entries per point, so the result is
// nearly always that point or the next.
//
//   first_   | 0 | 0 | 1 | 3 | ...        one entry for each equal slice of the circle
//              |       |   |
//   points_  | p0 |  p1 | p2 | p3 | ... | 2^32 - 1, owner of p0 |
//
// The last entry of points_ is a sentinel, which ends every scan and wraps around to the first
// point.
//
// Threads: any, because it is immutable after construction.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace kvferry::placement {

class HashRing {
 public:
  struct Point {
    std::uint32_t value = 0;
    std::uint32_t owner = 0;

    friend bool operator==(const Point&, const Point&) = default;
  };

  /// Creates an empty ring, on which owner_of() must not be called.
  HashRing() = default;

  /// Sorts `points`. Among equal points, lookups find the one that was given first.
  explicit HashRing(std::vector<Point> points);

  bool empty() const noexcept { return points_.empty(); }
  std::span<const Point> points() const noexcept;

  /// Returns the owner of the first point at or after `hash`, wrapping around at the end.
  std::uint32_t owner_of(std::uint32_t hash) const noexcept {
    const Point* point = points_.data() + first_[hash >> shift_];
    point += static_cast<std::ptrdiff_t>(point->value < hash);
    while (point->value < hash) [[unlikely]] {
      ++point;
    }
    return point->owner;
  }

  /// Returns the point that owner_of() uses. The ring must not be empty.
  Point point_at(std::uint32_t hash) const noexcept;

  /// Returns the share of the ring of each owner below `owner_count`. The shares add up to 1.
  std::vector<double> arcs(std::size_t owner_count) const;

 private:
  std::vector<Point> points_;         // Sorted, followed by the sentinel.
  std::vector<std::uint32_t> first_;  // For each slice, the first point in or after it.
  int shift_ = 31;
};

}  // namespace kvferry::placement
