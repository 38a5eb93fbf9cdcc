#include "ring/engine/repair/early_copy.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/repair/ports.h"
#include "ring/engine/repair/round.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

/// The most passes over the keys that an early copy makes. Each further pass copies what the
/// clients have written during the previous pass.
constexpr unsigned kEarlyPassesMax = 3;
/// After this many failed attempts to copy keys in advance, the node leaves the remaining keys to
/// the recovery that follows the membership change.
constexpr unsigned kEarlyFailuresMax = 8;
/// The copy of keys ahead of a membership change pauses when only this share of the store's size
/// limit is free.
constexpr double kEarlyRoomShareMin = 0.05;

/// A membership change waits until this node reports the stage Done for copying its future keys.
/// Done is final, because the members may already be deciding the change. Done cannot follow
/// LacksRoom directly, so that a node whose store has no room for the keys never lets the change go
/// ahead.
constexpr bool is_valid_transition(EarlyCopyStage from, EarlyCopyStage to) {
  return from == EarlyCopyStage::Copying
             ? to != from
             : from == EarlyCopyStage::LacksRoom && to == EarlyCopyStage::Copying;
}

}  // namespace

/// Whether this node is outside the ring, and may copy keys in preparation for joining. A store
/// that has belonged to a member may hold writes that the ring needs, so such a store is left
/// unchanged.
bool EarlyCopy::is_newcomer() const {
  return node_.roster.has_left() && node_.members.role() == members::Role::Outside &&
         !node_.state.is_borrowed() &&
         (node_.members.state().held_address.empty() ||
          node_.incoming.contains(node_.state.get().outgoing));
}

std::optional<EarlyCopy::Plan> EarlyCopy::find_plan() const {
  Plan plan{.subject = node_.self(),
            .ring_hash = node_.layout().hash(),
            .incarnation = node_.state.get().incarnation};
  if (is_newcomer()) {
    return node_.members.is_probed() ? std::optional(plan) : std::nullopt;
  }
  // A replica that distrusts its store copies no keys ahead of a membership change. It must first
  // replace all its keys with those of other replicas, and cannot do that while it stores keys that
  // it does not own, as the copied keys would be.
  if (node_.roster.own().entry.member_state != MemberState::Member ||
      node_.state.doubt().exists()) {
    return std::nullopt;
  }
  for (const NodeId id : node_.roster.others()) {
    const NodeStatus* const status = node_.peers.in_step(id);
    plan.subject = id;
    if (status != nullptr && status->placement) {
      plan.departure = status->placement->departure;
    } else {
      // This member's status is unavailable. If the member was known to be leaving, assume that it
      // still is, because a broken connection does not cancel a departure.
      plan.departure = run_ != nullptr && run_->plan.subject == id ? departure() : 0;
    }
    if (plan.departure != 0) {
      return plan;
    }
  }
  return std::nullopt;
}

void EarlyCopy::step() {
  const std::optional<Plan> plan = find_plan();
  if (run_ != nullptr && run_->plan != plan) {
    end();
  }
  if (!plan || !node_.state.is_whole() || node_.state.get().phase != Phase::Enforced) {
    return;
  }
  // A member does not start to copy keys for a membership change while it still stores keys of
  // ranges that it has given up (`outgoing`). The copy could overwrite those keys, and this member
  // may be the only replica that has their values as of its position in their log.
  if (run_ == nullptr && (is_newcomer() || node_.state.get().outgoing.empty())) {
    begin(*plan);
  }
  if (run_ == nullptr) {
    return;
  }
  const EarlyCopyStage stage =
      is_nearly_full() ? EarlyCopyStage::LacksRoom : EarlyCopyStage::Copying;
  if (run_->stage != EarlyCopyStage::Done && run_->stage != stage) {
    enter(stage);
  } else if (run_->stage == EarlyCopyStage::Copying && !run_->is_pulling &&
             run_->retry.is_due(node_.environment.now())) {
    pull_next();
  }
  // Another member plans to leave, and this node is copying the keys that it will take over. It
  // owns them only once that member has proposed its departure, so it cannot have voted on a read
  // or write of them yet. Record that, so that the recovery of these keys after the departure knows
  // that this node has forgotten no vote on them.
  if (plan->departure != 0 && run_->next_layout != nullptr && logs_.are_up_to_date()) {
    node_.inheritance = {.generation = node_.members.list().version.generation + 1,
                         .ring_hash = run_->next_layout->hash(),
                         .incarnation = plan->incarnation,
                         .places = node_.incoming};
  }
}

void EarlyCopy::begin(const Plan& plan) {
  run_ = std::make_shared<Run>(Run{.plan = plan, .pass_began = node_.environment.now()});
  const auto next = plan.departure == 0 ? node_.roster.lay_out_with(node_.roster.own().entry)
                                        : node_.roster.lay_out_without(plan.subject);
  // A client may delete a key after a joining node has copied it, and the tombstone may be purged
  // before the node joins. After the join, the node can detect such a leftover key only by
  // comparing with another owner of the range. A joining node therefore copies nothing in advance
  // if each range will have only one owner.
  if (next && (plan.departure != 0 || (*next)->ranges().front().owners.size() > 1)) {
    run_->next_layout = *next;
    run_->missing = (*next)->owned().without(node_.layout().owned());
  }
  node_.incoming = run_->missing;
  node_.state.edit().outgoing.add(node_.incoming);
  run_->missing.empty() ? enter(EarlyCopyStage::Done) : announce();
}

void EarlyCopy::end() {
  // If this node's join was cancelled, the copied keys must be deleted. A member's Handover job
  // would do that, but a node outside the ring does not run that job. If the store was empty when
  // it opened, it holds only the copied keys, so empty it.
  const StoreOpening& store = node_.state.opening();
  if (run_->plan.departure == 0 && is_newcomer() && !node_.members.is_probed() &&
      node_.state.is_ready() && !store.has_records && !store.has_data) {
    node_.state.edit().outgoing = {};
    node_.state.start_empty();
  }
  run_.reset();
  node_.incoming = {};
  node_.announce();
}

bool EarlyCopy::is_nearly_full() const {
  const std::optional<std::uint64_t> room = node_.state.room_bytes();
  const auto limit = static_cast<double>(node_.state.figures().limit_bytes);
  // The store counts as nearly full only if its free space is also no larger than the data that it
  // holds. On a large volume that other files have nearly filled, the small free share may still be
  // many times the store's data.
  return room && static_cast<double>(*room) <= limit * kEarlyRoomShareMin &&
         *room <= node_.state.figures().bytes;
}

/// Returns an owner from which to copy `range`, or 0 if no owner is fit. It prefers the owner in
/// this node's rack, whose load the membership change is about to reduce.
NodeId EarlyCopy::find_source(const Range& range) const {
  const auto source = std::ranges::find_if(range.owners, [&](const Owner& owner) {
    const NodeStatus* const status = node_.peers.in_step(owner.id);
    return status != nullptr && status->state.complete.contains(range.places) &&
           node_.peers.is_responsive(owner.id) && !node_.peers.is_doubted(owner.id);
  });
  return source == range.owners.end() ? NodeId() : source->id;
}

void EarlyCopy::pull_next() {
  NodeId source = 0;
  PlaceSet places;
  for (const Range& range : node_.layout().ranges()) {
    const NodeId candidate = range.places.overlaps(run_->missing) ? find_source(range) : NodeId();
    if (candidate != 0 && (source == 0 || candidate == source)) {
      source = candidate;
      places.add(range.places.intersection(run_->missing));
    }
  }
  // The copied values may stem from uncommitted log entries, which may still be rolled back. So the
  // copy must not touch any key that this node already owns.
  KVF_CHECK(!places.overlaps(node_.layout().owned()));
  run_->is_pulling = true;
  // Save the node's state before copying any key. The state lists the ring positions to be copied
  // as `outgoing` (stored but not owned), which makes the node erase the copied keys after a
  // restart.
  node_.state.save([this, run = run_, source, places](bool is_saved) {
    const auto is_over = [this, run] {
      return run != run_ || run->stage != EarlyCopyStage::Copying;
    };
    const auto on_round = [this, run, is_over, places](bool is_done) {
      run->is_pulling = false;
      if (!is_over()) {
        on_pulled(places, is_done);
      }
    };
    if (!is_saved || source == 0 || is_over()) {
      on_round(false);
      return;
    }
    run_round(node_, puller_, source,
              {.pull = {.cause = RepairCause::Recovery, .is_early = true},
               .places = places,
               .uses_digests = false,
               .is_superseded = is_over,
               .progress = &run->round},
              on_round);
  });
}

void EarlyCopy::on_pulled(const PlaceSet& places, bool is_done) {
  Run& run = *run_;
  const base::SteadyTime now = node_.environment.now();
  run.round = {};
  node_.wake();
  if (!is_done && ++run.failures < kEarlyFailuresMax) {
    node_.wake_after(run.retry.on_failure(now));
    return;
  }
  run.missing = run.missing.without(places);
  if (is_done && !run.missing.empty()) {
    return;
  }
  const bool was_long = now - std::exchange(run.pass_began, now) > node_.settings.retry_window;
  if (is_done && was_long && ++run.passes < kEarlyPassesMax) {
    run.missing = node_.incoming;
  } else {
    enter(EarlyCopyStage::Done);
  }
}

void EarlyCopy::enter(EarlyCopyStage stage) {
  KVF_CHECK(is_valid_transition(run_->stage, stage));
  run_->stage = stage;
  if (stage == EarlyCopyStage::LacksRoom) {
    node_.log(base::LogLevel::Warning,
              "the store has no room for the keys that a change of members would give this node");
  }
  announce();
}

void EarlyCopy::announce() {
  node_.members.touch();
  node_.announce();
}

EarlyCopyStage EarlyCopy::stage() const {
  if (run_ != nullptr) {
    return run_->stage;
  }
  return is_newcomer() ? EarlyCopyStage::Copying : EarlyCopyStage::Done;
}

Progress EarlyCopy::progress() const {
  if (run_ == nullptr || run_->stage != EarlyCopyStage::Copying) {
    return {};
  }
  return {.is_running = true, .done = run_->round.done, .total = node_.records.segment_count()};
}

}  // namespace kvferry::convergence
