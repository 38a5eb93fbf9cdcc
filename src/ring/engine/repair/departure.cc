#include "ring/engine/repair/departure.h"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <optional>

#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

/// The reason for a cancelled departure stays visible for this many status intervals (of 1 s by
/// default), so that the waiting `kvferry ring leave` command can read the reason.
constexpr int kIntervalsOfExplanation = 5;
constexpr double kBytesPerMebibyte = 1 << 20;

double size_of(const PlaceSet& places) {
  double size = 0;
  for (const auto& [first, last] : places.intervals()) {
    size += static_cast<double>(last - first) + 1;
  }
  return size;
}

void add_heirs(std::map<NodeId, PlaceSet>& heirs, const Range& range, const Range& later) {
  for (const Owner& owner : later.owners) {
    if (range.find(owner.id) == nullptr && later.places.overlaps(range.places)) {
      heirs[owner.id].add(later.places.intersection(range.places));
    }
  }
}

/// Returns, for each other node, the ring positions that the node would gain if `member` left.
std::map<NodeId, PlaceSet> find_heirs(const NodeContext& node, NodeId member) {
  std::map<NodeId, PlaceSet> heirs;
  const auto next = node.roster.lay_out_without(member);
  for (const Range& range : node.layout().ranges()) {
    if (!next || range.find(member) == nullptr) {
      continue;
    }
    for (const Range& later : (*next)->ranges()) {
      add_heirs(heirs, range, later);
    }
  }
  return heirs;
}

struct StoreUse {
  PlaceSet places;  // The ring positions for which the store holds keys.
  std::uint64_t bytes = 0;
  std::uint64_t room_bytes = kAmpleRoom;
};

std::optional<StoreUse> find_use(const NodeContext& node, NodeId id) {
  const NodeStatus* const status = node.peers.in_step(id);
  StoreUse use;
  if (id == node.self()) {
    use = {node.state.get().complete, node.state.figures().bytes,
           node.state.room_bytes().value_or(kAmpleRoom)};
    use.places.add(node.state.get().outgoing);
  } else if (status != nullptr && status->placement) {
    use = {status->state.complete, status->placement->store_bytes, status->placement->room_bytes};
    use.places.add(status->state.outgoing);
  }
  return use.places.empty() ? std::nullopt : std::optional(use);
}

/// Estimates the size of the keys at the ring positions `places`. For each range, it uses the
/// replica with the lowest estimate, because a store's reported size includes overhead.
double estimate_bytes(const NodeContext& node, const PlaceSet& places) {
  double sum = 0;
  for (const Range& range : node.layout().ranges()) {
    std::optional<double> density;
    for (const Owner& owner : range.owners) {
      if (const std::optional<StoreUse> use = find_use(node, owner.id)) {
        const double own = static_cast<double>(use->bytes) / size_of(use->places);
        density = std::min(density.value_or(own), own);
      }
    }
    sum += density.value_or(0) * size_of(range.places.intersection(places));
  }
  return sum;
}

std::string advice_on_room(std::string_view verb) {
  return fmt::format(
      "give its store more room, replace the node with another host instead, or use "
      "`kvferry ring {} --force`",
      verb);
}

}  // namespace

base::Result<void> check_room_of_heirs(const NodeContext& node, NodeId member,
                                       std::string_view verb) {
  for (const auto& [heir, places] : find_heirs(node, member)) {
    const StoreUse use = find_use(node, heir).value_or(StoreUse());
    const double needed = estimate_bytes(node, places.without(use.places));
    if (const auto room = static_cast<double>(use.room_bytes); needed > room) {
      return base::Error(
          base::ErrorCode::InvalidInput,
          fmt::format("{} would get about {:.1f} MiB of keys, but has room for {:.1f} MiB; {}",
                      node.name(heir), needed / kBytesPerMebibyte, room / kBytesPerMebibyte,
                      advice_on_room(verb)));
    }
  }
  return {};
}

void Departure::plan(bool is_forced) {
  id_ = id_ != 0 ? id_ : node_.clock.next().time;
  is_forced_ = is_forced;
  explains_until_ = {};
  node_.announce();
}

void Departure::cancel() {
  if (std::exchange(id_, 0) != 0) {
    node_.announce();
  }
}

void Departure::step() {
  if (node_.roster.own().entry.member_state != MemberState::Member) {
    cancel();
  }
  if (node_.environment.now() >= explains_until_) {
    obstacle_.clear();
  }
  progress_ = {.is_running = id_ != 0};
  if (id_ == 0) {
    return;
  }
  bool are_ready = true;
  for (const auto& [heir, places] : find_heirs(node_, node_.self())) {
    are_ready = id_ != 0 && follow(heir) && are_ready;
  }
  if (const base::Result<void> asked = are_ready ? request_switch_() : base::Result<void>();
      !asked) {
    obstacle_ = asked.error().text();
  }
}

bool Departure::follow(NodeId heir) {
  const NodeStatus* const status = node_.peers.in_step(heir);
  progress_.total += node_.records.segment_count();
  if (status == nullptr) {
    obstacle_ = "the node can leave once " + node_.name(heir) + " is up and has copied its keys";
    return false;
  }
  if (!status->placement || status->placement->copies_for != id_) {
    return false;
  }
  const PlacementStatus& placement = *status->placement;
  if (placement.stage == EarlyCopyStage::LacksRoom && !is_forced_) {
    obstacle_ = "the node stays, because " + node_.name(heir) + " has no room for its keys; " +
                advice_on_room("leave");
    explains_until_ =
        node_.environment.now() + (node_.settings.status_interval * kIntervalsOfExplanation);
    cancel();
    return false;
  }
  const bool has_ended = placement.stage != EarlyCopyStage::Copying;
  progress_.done += has_ended ? node_.records.segment_count() : placement.copied_segments;
  return has_ended;
}

}  // namespace kvferry::convergence
