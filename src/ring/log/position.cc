#include "ring/log/position.h"

#include <algorithm>
#include <limits>
#include <ranges>

#include "core/base/check.h"

namespace kvferry::convergence::log {

void Lineage::extend(const Position& next) {
  KVF_CHECK(next.term >= starts_.back().term && next.sequence > starts_.back().sequence);
  if (next.term != starts_.back().term) {
    if (starts_.size() == kLineageTermsMax) {
      starts_.erase(starts_.begin());
    }
    starts_.push_back(next);
  }
}

void Lineage::cut(const Position& last) {
  KVF_CHECK(contains(last));
  std::erase_if(starts_, [&last](const Position& start) { return start.term > last.term; });
}

std::optional<Sequence> Lineage::end_of(Term term) const noexcept {
  auto start = std::ranges::find(starts_, term, &Position::term);
  if (start == starts_.end()) {
    return std::nullopt;
  }
  return ++start == starts_.end() ? Sequence(std::numeric_limits<Sequence>::max())
                                  : start->sequence - 1;
}

bool Lineage::contains(const Position& position) const noexcept {
  const auto start = std::ranges::find(starts_, position.term, &Position::term);
  return start != starts_.end() && position >= *start && position.sequence <= end_of(position.term);
}

std::optional<Position> Lineage::last_common(const Position& last,
                                             const Lineage& other) const noexcept {
  Sequence end = last.sequence;
  for (const Position& start : std::views::reverse(starts_)) {
    if (other.contains(start)) {
      return Position{start.term, std::min(end, other.end_of(start.term).value_or(end))};
    }
    end = start.sequence - 1;
  }
  return std::nullopt;
}

bool Lineage::is_well_formed() const noexcept {
  const auto is_out_of_order = [](const Position& first, const Position& second) {
    return first.term >= second.term || first.sequence >= second.sequence;
  };
  return !starts_.empty() && starts_.size() <= kLineageTermsMax &&
         std::ranges::adjacent_find(starts_, is_out_of_order) == starts_.end();
}

}  // namespace kvferry::convergence::log
