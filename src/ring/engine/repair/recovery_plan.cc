#include "ring/engine/repair/recovery_plan.h"

#include <algorithm>
#include <utility>

#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

/// Returns the time up to which the data of the node with `state` reflects all deletions. That is
/// normally its horizon (the time up to which tombstones may be purged). But a recovering node
/// adopts the horizon of the replicas that it copies from before it has their keys, so for such a
/// node the result is the time of the last FLUSHALL.
Stamp attained_horizon(const NodeState& state) {
  return state.synced >= state.horizon ? state.horizon : state.epoch;
}

class RecoveryPlanner {
 public:
  RecoveryPlanner(const NodeContext& node, bool is_forced) : node_(node), is_forced_(is_forced) {}

  RecoveryPlan plan() && {
    for (const Range& range : node_.layout().ranges()) {
      missing_ = range.is_own ? range.places.without(node_.state.get().complete) : PlaceSet();
      if (!missing_.empty() && (choose_sources(range) || is_forced_)) {
        add_steps(range);
      }
    }
    std::ranges::stable_partition(plan_.steps, &RecoveryPlan::Step::erases);
    return std::move(plan_);
  }

 private:
  /// Returns the status of node `id` if this node may recover keys from it, or else null. Node `id`
  /// must know the present ring, and this node's new incarnation (a stamp that is renewed after a
  /// loss of data). Once it knows that, its acknowledgements of writes no longer form a quorum with
  /// those that this node gave before the loss.
  const NodeStatus* usable(NodeId id) const {
    const NodeStatus* const status = node_.peers.in_step(id);
    const auto is_own = [&](const Incarnation& known) {
      return known.node == node_.self() && known.stamp == node_.state.get().incarnation;
    };
    return status != nullptr && std::ranges::any_of(status->incarnations, is_own) ? status
                                                                                  : nullptr;
  }

  bool is_complete(NodeId id) const {
    const NodeStatus* const status = usable(id);
    return status != nullptr && status->state.complete.contains(missing_);
  }

  /// Fills sources_ with the nodes to copy `range` from. Returns whether those nodes together have
  /// every acknowledged write.
  bool choose_sources(const Range& range) {
    const std::uint32_t racks = node_.layout().rack_count(range.local_datacenter());
    const std::uint32_t needed = racks - Demand().votes_needed(racks) + 1;
    const auto local = std::span(range.owners).subspan(1, racks - 1);
    sources_.clear();
    // Use all fully recovered replicas, even beyond the needed number. Just after a rack was
    // removed, a write may be on less than a majority of the remaining replicas.
    for (const Owner& owner : local) {
      if (is_complete(owner.id)) {
        sources_.push_back(owner.id);
      }
    }
    if (sources_.size() >= needed) {
      return true;
    }
    const bool lacks_only_one = !sources_.empty() && sources_.size() + 1 == needed;
    const std::string earlier_obstacle = plan_.obstacle;
    const bool has_local = add_local_holders(range, sources_.empty());
    const bool has_remote = add_remote(std::span(range.owners).subspan(racks));
    if (lacks_only_one && has_intact_predecessor()) {
      plan_.obstacle = earlier_obstacle;
      return true;
    }
    return has_local && has_remote;
  }

  /// Whether the node that owned the range in this rack before a membership change counts as a
  /// fully recovered replica to copy from. This node can then take the range over even if a replica
  /// in another rack fails. The previous owner has each write that this rack acknowledged before
  /// the change. This node has each write that the rack acknowledged later, provided that it has
  /// lost no data since.
  bool has_intact_predecessor() const {
    const MemberList& list = node_.members.list();
    const bool is_heir =
        node_.has_inherited(missing_) && node_.inheritance.places.contains(missing_);
    if (!is_heir && !list.has_joined_with(node_.self(), node_.state.get().incarnation)) {
      return false;
    }
    const RosterEntry& own = node_.roster.own().entry;
    PlaceSet covered;
    for (const ListedMember& member : list.members) {
      const bool is_in_rack =
          member.entry.datacenter == own.datacenter && member.entry.rack == own.rack;
      const bool may_have_writes = !member.has_left() || (member.was_removed && !is_heir);
      if (member.id == node_.self() || !is_in_rack || !may_have_writes) {
        continue;
      }
      const NodeStatus* const status = usable(member.id);
      if (status == nullptr || !status->integrity || node_.peers.is_doubted(member.id)) {
        return false;
      }
      const PlaceSet held = status->state.outgoing.intersection(missing_);
      if (!status->integrity->intact_outgoing.contains(held)) {
        return false;
      }
      covered.add(held);
    }
    return covered.contains(missing_);
  }

  /// Adds to sources_ the nodes of this datacenter that may hold keys of `range`, and returns
  /// whether this node can copy from all of them now (see usable()). With `needs_all`, that must
  /// hold for every member of the datacenter, because an unreachable member might be the range's
  /// previous owner.
  bool add_local_holders(const Range& range, bool needs_all) {
    bool has_all = true;
    for (const NodeId id : node_.roster.others()) {
      const Peer* const peer = node_.peers.find(id);
      if (peer == nullptr || !peer->is_local || std::ranges::count(sources_, id) != 0) {
        continue;
      }
      const NodeStatus* const last = node_.peers.status(id);
      const bool is_holder = range.find(id) != nullptr ||
                             (last != nullptr && (last->state.outgoing.overlaps(missing_) ||
                                                  last->state.owned.overlaps(missing_)));
      // A recovery copies only keys that have a version. So wait if the range's previous owner is
      // still giving versions to ("adopting") the keys that were written without one.
      const bool is_adopting = needs_all && last != nullptr && !last->state.has_adopted &&
                               last->state.complete == last->state.owned &&
                               last->state.outgoing.overlaps(missing_);
      if ((usable(id) == nullptr && (is_holder || needs_all)) || is_adopting) {
        has_all = false;
        plan_.obstacle = "recovery needs " + node_.name(id);
      } else if (is_holder) {
        sources_.push_back(id);
      }
    }
    return has_all;
  }

  bool add_remote(std::span<const Owner> remote) {
    auto source =
        std::ranges::find_if(remote, [&](const Owner& one) { return is_complete(one.id); });
    if (source == remote.end()) {
      source = std::ranges::find_if(remote, [&](const Owner& one) { return usable(one.id); });
    }
    if (source != remote.end()) {
      sources_.push_back(source->id);
    } else if (!remote.empty()) {
      plan_.obstacle = "recovery needs a replica in another datacenter";
    }
    return source != remote.end() || remote.empty();
  }

  /// If no replica of `range` has fully recovered, this chooses the one that decides which keys
  /// were deleted. It returns the replica with the latest horizon (the time up to which tombstones
  /// may be purged). It returns 0 if this node has compared its keys with its peers since that
  /// horizon, because this node has then missed no deletion whose tombstone is gone.
  NodeId find_newest_owner(const Range& range) {
    NodeId newest = 0;
    Stamp highest = node_.state.get().synced;
    for (const NodeId source : sources_) {
      const Stamp horizon = attained_horizon(usable(source)->state);
      plan_.horizon = std::max(plan_.horizon, horizon);
      if (horizon > highest && range.find(source) != nullptr) {
        highest = horizon;
        newest = source;
      }
    }
    plan_.horizon = std::max(plan_.horizon, attained_horizon(node_.state.get()));
    return newest;
  }

  void add_steps(const Range& range) {
    std::ranges::stable_partition(
        sources_, [this](NodeId source) { return !node_.peers.is_doubted(source); });
    const auto first_complete =
        std::ranges::find_if(sources_, [this](NodeId source) { return is_complete(source); });
    const bool has_complete_source = first_complete != sources_.end();
    const NodeId judge = has_complete_source ? *first_complete : find_newest_owner(range);
    for (const NodeId source : sources_) {
      const NodeState& state = usable(source)->state;
      const bool is_whole = is_complete(source);
      const bool is_last_resort =
          has_complete_source && !node_.peers.is_doubted(judge) && node_.peers.is_doubted(source);
      step_of(source, source == judge, is_last_resort).places.add(missing_);
      plan_.floor = std::max(plan_.floor, state.ceiling);
      plan_.horizon = is_whole ? std::max(plan_.horizon, state.horizon) : plan_.horizon;
      plan_.have_sources_adopted = plan_.have_sources_adopted && state.has_adopted;
    }
    plan_.places.add(missing_);
    if (!has_complete_source) {
      plan_.trusts.add(missing_);
    }
  }

  RecoveryPlan::Step& step_of(NodeId source, bool erases, bool is_last_resort) {
    const auto step = std::ranges::find_if(plan_.steps, [&](const RecoveryPlan::Step& one) {
      return one.source == source && one.erases == erases && one.is_last_resort == is_last_resort;
    });
    if (step != plan_.steps.end()) {
      return *step;
    }
    plan_.steps.push_back({.source = source,
                           .incarnation = usable(source)->state.incarnation,
                           .erases = erases,
                           .is_last_resort = is_last_resort});
    return plan_.steps.back();
  }

  const NodeContext& node_;
  bool is_forced_;
  RecoveryPlan plan_;
  // The following fields describe the range that is being planned.
  PlaceSet missing_;
  std::vector<NodeId> sources_;
};

}  // namespace

RecoveryPlan plan_recovery(const NodeContext& node, bool is_forced) {
  return RecoveryPlanner(node, is_forced).plan();
}

}  // namespace kvferry::convergence
