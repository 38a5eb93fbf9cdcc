#include "ring/engine/ranges/log_layout.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "core/base/check.h"
#include "ring/model/audit.h"
#include "ring/model/codec.h"

namespace kvferry::convergence {

namespace {

/// Returns the replicas of `range`: first those in `datacenter`, in order of their preference for
/// leading, and then the others. The hash ring is cut into one equal part for each rack, and the
/// rack whose part contains the range's midpoint is the preferred leader. The midpoint is used
/// because no change to other ranges can move it.
std::vector<Owner> members_of(const Layout& layout, const Range& range, std::uint32_t datacenter) {
  std::vector<Owner> members = range.leaders;
  std::ranges::stable_sort(members, {}, [&](const Owner& owner) {
    return std::pair(owner.datacenter != datacenter,
                     std::string_view(layout.ring().racks()[owner.rack].name));
  });
  const PlaceSet::Interval widest =
      std::ranges::max(range.places.intervals(), {},
                       [](const PlaceSet::Interval& one) { return one.last - one.first; });
  const std::uint32_t racks = layout.rack_count(datacenter);
  const std::uint64_t share = layout.ring().arcs().back().last / racks;
  const auto preferred =
      static_cast<std::ptrdiff_t>(std::midpoint(widest.first, widest.last) / share % racks);
  std::rotate(members.begin(), members.begin() + preferred, members.begin() + racks);
  return members;
}

}  // namespace

LogLayout::LogLayout(std::shared_ptr<const Layout> layout_in, std::string ordering_datacenter_in,
                     const Stamp& stamp_in)
    : layout(std::move(layout_in)),
      ordering_datacenter(std::move(ordering_datacenter_in)),
      stamp(stamp_in),
      hash(hash_bytes(encode(stamp), layout->hash())) {
  const auto datacenters = layout->datacenters();
  const bool is_unnamed =
      ordering_datacenter.empty() || ordering_datacenter == ring::kLocalOrdering;
  const auto ordering = std::ranges::find_if(datacenters, [&](const ring::Ring::Datacenter& one) {
    return is_unnamed ? datacenters.size() == 1 : one.name == ordering_datacenter;
  });
  if (ordering == datacenters.end()) {
    return;
  }
  datacenter = static_cast<std::uint32_t>(ordering - datacenters.begin());
  is_local = layout->ranges().front().local_datacenter() == datacenter;
  // Inside a log, datacenters are numbered by the order of their names. The Layout's own indexes
  // would not do, because a log outlasts changes to other ranges, which may renumber them.
  const auto rank_by_name = [&](std::uint32_t index) {
    return static_cast<std::uint32_t>(std::ranges::count_if(
        datacenters, [&](const auto& other) { return other.name < datacenters[index].name; }));
  };
  for (const Range& range : layout->ranges()) {
    LogRange& logged = ranges.emplace_back(
        LogRange{.range = &range, .members = members_of(*layout, range, datacenter)});
    logged.group.ordering_datacenter = rank_by_name(datacenter);
    std::string shape = encode(range.places);
    for (const Owner& owner : logged.members) {
      shape += encode(owner.id);
      logged.group.members.push_back({owner.id, rank_by_name(owner.datacenter)});
      if (owner.datacenter == datacenter) {
        logged.voters.push_back(owner.id);
      }
    }
    KVF_CHECK(!logged.voters.empty());
    // The voters are the first members.
    KVF_AUDIT(std::ranges::equal(
        logged.voters, std::span(logged.members).first(logged.voters.size()), {}, {}, &Owner::id));
    logged.shape = hash_bytes(shape + encode(logged.voters) + encode(stamp));
  }
}

const LogRange* LogLayout::find(std::uint64_t shape) const {
  const auto found = std::ranges::find(ranges, shape, &LogRange::shape);
  return found == ranges.end() ? nullptr : &*found;
}

}  // namespace kvferry::convergence
