#include "proxy/placement/hash_ring.h"

#include <algorithm>
#include <array>
#include <bit>
#include <climits>
#include <limits>
#include <numeric>
#include <utility>

namespace kvferry::placement {
namespace {

constexpr std::uint32_t kPointMax = std::numeric_limits<std::uint32_t>::max();
constexpr double kCircle = 4294967296.0;
// With more slices the table outgrows the CPU caches, and scanning a few points is cheaper.
constexpr int kSliceBitsMax = 18;

/// Points with equal values keep their order. This radix sort takes a fraction of the time of
/// std::stable_sort, and a reload sorts 160 points for each server several times.
void sort_by_value(std::vector<HashRing::Point>& points) {
  std::vector<HashRing::Point> sorted(points.size());
  for (int shift = 0; shift < std::numeric_limits<std::uint32_t>::digits; shift += CHAR_BIT) {
    const auto digit_of = [shift](const HashRing::Point& point) {
      return static_cast<std::uint8_t>(point.value >> shift);
    };
    std::array<std::size_t, std::size_t{1} << CHAR_BIT> next{};
    for (const HashRing::Point& point : points) {
      ++next.at(digit_of(point));
    }
    std::exclusive_scan(next.begin(), next.end(), next.begin(), std::size_t{0});
    for (const HashRing::Point& point : points) {
      sorted[next.at(digit_of(point))++] = point;
    }
    points.swap(sorted);
  }
}

}  // namespace

HashRing::HashRing(std::vector<Point> points) : points_(std::move(points)) {
  if (points_.empty()) {
    return;
  }
  sort_by_value(points_);

  const int slice_bits = std::min(std::bit_width(points_.size() * 2), kSliceBitsMax);
  shift_ = 32 - slice_bits;
  first_.resize(std::size_t{1} << slice_bits);
  std::uint32_t next = 0;
  for (std::size_t slice = 0; slice < first_.size(); ++slice) {
    const auto slice_begin = static_cast<std::uint32_t>(slice << shift_);
    while (next < points_.size() && points_[next].value < slice_begin) {
      ++next;
    }
    first_[slice] = next;
  }
  points_.push_back({.value = kPointMax, .owner = points_.front().owner});
}

std::span<const HashRing::Point> HashRing::points() const noexcept {
  return std::span(points_).first(points_.empty() ? 0 : points_.size() - 1);
}

HashRing::Point HashRing::point_at(std::uint32_t hash) const noexcept {
  const std::span<const Point> sorted = points();
  const auto found = std::ranges::lower_bound(sorted, hash, {}, &Point::value);
  return found == sorted.end() ? sorted.front() : *found;
}

std::vector<double> HashRing::arcs(std::size_t owner_count) const {
  // The extra entry collects the arcs without an owner.
  std::vector<double> parts(owner_count + 1, 0.0);
  const auto part_of = [&](std::uint32_t owner) -> double& {
    return parts[std::min<std::size_t>(owner, owner_count)];
  };
  const std::span<const Point> sorted = points();
  if (sorted.empty()) {
    parts.pop_back();
    return parts;
  }
  // The first arc starts after the last point and wraps around. If all points are equal, it is the
  // whole circle.
  const double last = sorted.back().value;
  part_of(sorted.front().owner) += (kCircle - last + sorted.front().value) / kCircle;
  for (std::size_t at = 1; at < sorted.size(); ++at) {
    part_of(sorted[at].owner) +=
        (static_cast<double>(sorted[at].value) - sorted[at - 1].value) / kCircle;
  }
  parts.pop_back();
  return parts;
}

}  // namespace kvferry::placement
