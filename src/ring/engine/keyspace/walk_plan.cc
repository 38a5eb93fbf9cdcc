#include "ring/engine/keyspace/walk_plan.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <string>
#include <utility>

#include "core/base/check.h"
#include "ring/model/codec.h"

namespace kvferry::convergence {
namespace {

/// A client's cursor should fit in 53 bits, of which the store's cursor takes 32. The scan's other
/// fields and a checksum share the remaining 21 bits.
constexpr std::uint64_t kCursorTagValues = std::uint64_t{1} << 21U;
constexpr std::uint64_t kCursorCheckValuesMin = 4096;
constexpr std::uint64_t kWalkCursorMax = std::numeric_limits<std::int64_t>::max();

NodeId owner_in_rack(const Range& range, std::uint64_t rack) {
  return std::ranges::find(range.owners, rack, &Owner::rack)->id;
}

}  // namespace

WalkPlan::WalkPlan(const Layout& layout, std::span<const Range> ranges) : layout_(&layout) {
  KVF_CHECK(!ranges.empty());
  for (const Range& range : ranges) {
    order_.push_back(&range);
  }
  begin_in(ranges.front().owners.front().rack);
}

void WalkPlan::narrow(std::vector<const Range*> ranges) {
  order_ = std::move(ranges);
  begin_in(order_.front()->owners.front().rack);
}

void WalkPlan::narrow_in_cursor(const std::vector<const Range*>& ranges) {
  std::uint64_t selection = 0;
  for (const Range& range : layout_->ranges()) {
    if (range.is_own && selectable_.size() < kCursorRangesMax) {
      selection |= std::ranges::count(ranges, &range) == 0 ? 0 : selection_values();
      selectable_.push_back(&range);
    }
  }
  select(std::popcount(selection) == std::ssize(ranges) ? selection : 0);
}

void WalkPlan::select(std::uint64_t selection) {
  if (selectable_.empty()) {
    return;
  }
  selection_ = selection;
  std::vector<const Range*> ranges;
  for (const Range& range : layout_->ranges()) {
    const auto bit = std::ranges::find(selectable_, &range) - selectable_.begin();
    if (selection == 0 || ((selection >> bit) & 1U) != 0) {
      ranges.push_back(&range);
    }
  }
  narrow(std::move(ranges));
}

void WalkPlan::begin_in(std::uint32_t rack) {
  at_ = {.home_rack = rack};
  const std::vector<std::uint32_t> racks = layout_->ring().racks_from(rack);
  std::ranges::sort(order_, [&racks](const Range* left, const Range* right) {
    return std::ranges::lexicographical_compare(
        racks, racks, {}, [left](std::uint32_t one) { return owner_in_rack(*left, one); },
        [right](std::uint32_t one) { return owner_in_rack(*right, one); });
  });
}

std::span<const Range* const> WalkPlan::stretch(NodeId owner) const {
  const auto rest = std::span(order_).subspan(at_.first);
  return {rest.begin(), std::ranges::find_if(rest, [owner](const Range* range) {
            return range->find(owner) == nullptr;
          })};
}

void WalkPlan::advance(NodeId owner, const Stamp& incarnation, std::uint64_t store_cursor) {
  if (store_cursor == 0) {
    go_to(at_.first + stretch(owner).size());
    return;
  }
  at_.store_cursor = store_cursor;
  at_.replica = owner;
  at_.incarnation = incarnation;
}

std::uint64_t WalkPlan::check_values() const noexcept {
  return std::max(kCursorCheckValuesMin, kCursorTagValues / (rack_count() * rack_count() *
                                                             order_.size() * selection_values()));
}

std::optional<std::uint64_t> WalkPlan::cursor() const {
  if (is_over()) {
    return 0;
  }
  const Owner* const replica = range().find(at_.replica);
  const std::uint64_t tags =
      order_.size() * rack_count() * rack_count() * check_values() * selection_values();
  if (at_.store_cursor >= kWalkCursorMax / tags) {
    return std::nullopt;
  }
  std::uint64_t number = (at_.store_cursor * order_.size()) + at_.first;
  number = (number * rack_count()) + (replica == nullptr ? 0 : replica->rack);
  number = (number * rack_count()) + at_.home_rack;
  std::string checked = encode(number) + encode(at_.incarnation);
  // The checksum includes the selected ranges, because on another node the same bits of selection_
  // may stand for other ranges.
  for (std::size_t i = 0; selection_ != 0 && i < order_.size(); ++i) {
    checked += encode(order_[i]->index);
  }
  number = (number * check_values()) + (hash_bytes(checked, layout_->hash()) % check_values());
  return (number * selection_values()) + selection_;
}

void WalkPlan::resume(std::uint64_t cursor, const std::function<Stamp(NodeId)>& incarnation_of) {
  select(cursor % selection_values());
  std::uint64_t rest = cursor / selection_values() / check_values();
  const auto take = [&rest](std::uint64_t radix) {
    return std::exchange(rest, rest / radix) % radix;
  };
  begin_in(static_cast<std::uint32_t>(take(rack_count())));
  const std::uint64_t rack = take(rack_count());
  at_.first = take(order_.size());
  if (rest != 0) {
    const NodeId replica = owner_in_rack(range(), rack);
    advance(replica, incarnation_of(replica), rest);
  }
  if (this->cursor() != cursor) {
    select(0);
    begin_in(range().owners.front().rack);
  }
}

}  // namespace kvferry::convergence
