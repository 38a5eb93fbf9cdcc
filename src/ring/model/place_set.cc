#include "ring/model/place_set.h"

#include <algorithm>
#include <iterator>

namespace kvferry::convergence {
namespace {

bool has_gap(const PlaceSet::Interval& earlier, const PlaceSet::Interval& later) noexcept {
  return later.first > earlier.last && later.first - earlier.last > 1;
}

}  // namespace

void PlaceSet::append(const Interval& interval) {
  if (intervals_.empty() || has_gap(intervals_.back(), interval)) {
    intervals_.push_back(interval);
  } else {
    intervals_.back().last = std::max(intervals_.back().last, interval.last);
  }
}

void PlaceSet::add(const PlaceSet& other) {
  std::vector<Interval> all;
  std::ranges::merge(intervals_, other.intervals_, std::back_inserter(all), {}, &Interval::first,
                     &Interval::first);
  intervals_.clear();
  for (const Interval& interval : all) {
    append(interval);
  }
}

PlaceSet PlaceSet::without(const PlaceSet& other) const {
  PlaceSet result;
  for (Interval rest : intervals_) {
    auto cut = std::ranges::lower_bound(other.intervals_, rest.first, {}, &Interval::last);
    bool has_rest = true;
    for (; has_rest && cut != other.intervals_.end() && cut->first <= rest.last; ++cut) {
      if (cut->first > rest.first) {
        result.append({rest.first, cut->first - 1});
      }
      has_rest = cut->last < rest.last;
      rest.first = cut->last + 1;
    }
    if (has_rest) {
      result.append(rest);
    }
  }
  return result;
}

bool PlaceSet::contains(std::uint64_t place) const noexcept {
  const auto found = std::ranges::lower_bound(intervals_, place, {}, &Interval::last);
  return found != intervals_.end() && found->first <= place;
}

bool PlaceSet::is_well_formed() const noexcept {
  for (std::size_t i = 0; i < intervals_.size(); ++i) {
    const Interval& interval = intervals_[i];
    if (interval.first > interval.last || (i > 0 && !has_gap(intervals_[i - 1], interval))) {
      return false;
    }
  }
  return true;
}

}  // namespace kvferry::convergence
