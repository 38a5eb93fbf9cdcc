// WalkPlan: the order in which a scan visits the ranges, and its position as a client's cursor.
//
// The ranges are sorted by their owners, starting with the rack in which the scan began. A stretch
// is a run of ranges in that order that one node owns, and takes one pass over that node's store.
// While its rack is healthy, a scan therefore reads each of the rack's stores once.
//
// A cursor holds the fields of WalkPosition in mixed radix, and a hash of the ring and of the
// replica's incarnation. It stays below 2^53, for JavaScript clients, while the store's cursor has
// 32 bits and racks * racks * ranges is at most 512. A smaller store cursor allows a larger ring.
//
// Lifetime: the layout outlives it.
// Threads:  one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "ring/engine/state/layout.h"

namespace kvferry::convergence {

/// A cursor can select among this many of a node's own ranges, and has one bit for each.
inline constexpr std::size_t kCursorRangesMax = 8;

struct WalkPosition {
  std::uint32_t home_rack = 0;  // It decides the order.
  std::size_t first = 0;        // The ranges before this one are done.
  // The other fields are zero until a store has issued a cursor for the stretch.
  std::uint64_t store_cursor = 0;
  NodeId replica = 0;
  Stamp incarnation{};

  friend bool operator==(const WalkPosition&, const WalkPosition&) = default;
};

class WalkPlan {
 public:
  /// The plan covers `ranges`, which are at least one of the layout's, and begins in the own rack.
  WalkPlan(const Layout& layout, std::span<const Range> ranges);

  /// Begins anew, and covers only `ranges`, which are at least one. The plan must not be resumed.
  void narrow(std::vector<const Range*> ranges);
  /// The same, but the cursor records the ranges, and resume() returns to those of its cursor. If a
  /// cursor cannot hold them or is outdated, the plan covers the whole ring, and so misses no key.
  void narrow_in_cursor(const std::vector<const Range*>& ranges);

  std::size_t range_count() const noexcept { return order_.size(); }
  const WalkPosition& position() const noexcept { return at_; }
  bool is_over() const noexcept { return at_.first == order_.size(); }
  /// The next two require that the walk is not over.
  const Range& range() const { return *order_[at_.first]; }
  /// Returns the stretch that begins with range(), which `owner` must own.
  std::span<const Range* const> stretch(NodeId owner) const;

  /// Moves past a page of the stretch of `owner`.
  void advance(NodeId owner, const Stamp& incarnation, std::uint64_t store_cursor);
  /// Moves to the start of the stretch that begins with range number `first` of the order.
  void go_to(std::size_t first) noexcept { at_ = {.home_rack = at_.home_rack, .first = first}; }
  /// Moves to the start of the order of another rack.
  void begin_in(std::uint32_t rack);

  /// Returns 0 if the walk is over, and nothing if the position needs more than 63 bits.
  std::optional<std::uint64_t> cursor() const;
  /// Moves to `cursor`, or to the start if that belongs to another ring or incarnation.
  void resume(std::uint64_t cursor, const std::function<Stamp(NodeId)>& incarnation_of);

 private:
  std::uint64_t rack_count() const noexcept { return order_.front()->owners.size(); }
  std::uint64_t check_values() const noexcept;
  std::uint64_t selection_values() const noexcept { return std::uint64_t{1} << selectable_.size(); }
  void select(std::uint64_t selection);

  const Layout* layout_;
  std::vector<const Range*> order_;
  WalkPosition at_;
  std::vector<const Range*> selectable_;  // Empty without narrow_in_cursor().
  std::uint64_t selection_ = 0;           // A bit for each of those, or 0 for the whole ring.
};

}  // namespace kvferry::convergence
