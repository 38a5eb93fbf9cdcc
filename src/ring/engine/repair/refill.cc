#include "ring/engine/repair/refill.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <span>
#include <string_view>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/repair/ports.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

/// The explanation for operators of each DoubtReason, indexed by that enum.
constexpr std::array<std::string_view, kDoubtReasonNames.size()> kDoubtCauses = {
    "a step of its clock may have changed when its keys expire",
    "its store has come back without writes that it had confirmed",
    "writes may have bypassed the ring, or its store has restarted without keys",
    "its stored data is damaged"};

Notice doubt_notice(const NodeContext& node, NodeId id, DoubtReason reason,
                    std::string_view remedy) {
  const Roster::Member& member = *node.roster.find(id);
  return {.kind = Notice::Kind::Doubt,
          .node = member.name,
          .address = member.address,
          .text = node.name(id) + " doubts its replica, because " +
                  std::string(kDoubtCauses.at(static_cast<std::size_t>(reason))) + "; " +
                  std::string(remedy)};
}

constexpr std::string_view kRefillingRemedy = "it is refilling itself from the other replicas";

/// Whether some bucket type (a key prefix with its own settings) limits its number of replicas.
/// Repair does not copy such keys, so a store that was rebuilt from its peers would lack them.
bool has_unversioned_buckets(const NodeContext& node) {
  return std::ranges::any_of(
      node.buckets.all(), [](const ring::BucketType& bucket) { return bucket.replicas_max != 0; });
}

/// Whether this node's store is too damaged to open, and its refill (the replacement of its data
/// from other replicas) waits for one member although another could supply the data. An operator
/// may then force the refill at once, because two replicas whose stores cannot open would otherwise
/// wait for each other forever.
bool is_unusable(const NodeContext& node, const RefillPlan& plan) {
  return node.state.is_closed() && node.state.doubt().reason == DoubtReason::Damage &&
         plan.awaited != 0 && plan.has_source;
}

bool do_partners_suspect_bypass(const NodeContext& node) {
  return std::ranges::all_of(node.layout().partners(), [&node](NodeId id) {
    const NodeStatus* const status = node.peers.status(id);
    return status != nullptr && status->doubt().awaits_refill() &&
           status->doubt().reason == DoubtReason::Bypass;
  });
}

}  // namespace

RefillSource Refill::describe(NodeId owner, const Range& range) const {
  RefillSource source{.id = owner,
                      .is_local = range.find(owner)->datacenter == range.local_datacenter(),
                      .is_current = false,
                      .is_doubted = node_.peers.is_doubted(owner)};
  const NodeStatus* const status = node_.peers.in_step(owner);
  // Do not count a peer as up to date until its status includes the part that shows whether the
  // peer distrusts its own store. The first status messages on a connection lack that part.
  if (status == nullptr || !node_.peers.is_responsive(owner) || !status->integrity) {
    return source;
  }
  const LocalLogs::Role role = logs_.role_of(owner, range);
  // Ignore the lag of a peer that distrusts its own store, because damage can keep that peer from
  // ever catching up. The peer still votes, and `is_doubted` already rules it out as a trusted
  // source of data.
  const bool is_behind = role == LocalLogs::Role::Behind && !source.is_doubted;
  source.is_current =
      status->state.complete.contains(range.places) && status->state.has_adopted && !is_behind;
  source.has_all_writes = role == LocalLogs::Role::Leader &&
                          node_.latest_unordered_in(range) <= status->state.synced.time;
  return source;
}

/// Whether this node must postpone replacing its store's data, because the store holds keys of
/// ranges that the node has given up, and their new owners may still need them. Normally the node
/// waits until it has handed over all such keys. With a damaged store that may never succeed, so
/// the node then waits only until all new owners in this datacenter are up to date in the range's
/// new log.
bool Refill::is_needed_by_new_owners() const {
  const bool is_damaged = node_.state.doubt().reason == DoubtReason::Damage;
  return std::ranges::any_of(node_.layout().ranges(), [&](const Range& range) {
    const auto may_lack_keys = [&](const Owner& owner) {
      const RefillSource source = describe(owner.id, range);
      const bool has_keys = source.is_current && !source.is_doubted;
      return source.is_local && !(has_keys && logs_.is_followed_by(owner.id, range));
    };
    return range.places.overlaps(node_.state.get().outgoing) &&
           (!is_damaged || std::ranges::any_of(range.owners, may_lack_keys));
  });
}

RefillPlan Refill::plan() const {
  RefillPlan plan;
  std::vector<RefillSource> sources;
  for (const Range& range : node_.layout().ranges()) {
    if (!range.is_own) {
      continue;
    }
    sources.clear();
    for (const Owner& owner : std::span(range.owners).subspan(1)) {
      sources.push_back(describe(owner.id, range));
    }
    // If several replicas distrust their stores, they replace their data one at a time, lowest node
    // id first. A node whose store is closed passes id 0 instead of its own, and so goes first,
    // because the other replicas cannot recover until its store is open.
    plan.add_range(node_.state.is_ready() ? node_.self() : NodeId(), sources);
  }
  if (is_needed_by_new_owners() || node_.layout().owned().empty()) {
    return {.verdict = RefillPlan::Verdict::Wait, .is_dispensable = false};
  }
  if (node_.state.doubt().reason == DoubtReason::Damage && has_unversioned_buckets(node_)) {
    plan.verdict = std::max(plan.verdict, RefillPlan::Verdict::Ask);
    plan.is_dispensable = false;
  }
  return plan;
}

/// Whether each responsive replica in this datacenter has answered a status message in which this
/// node announced that it distrusts its store. The node waits for this before it replaces its data.
/// If two replicas begin to distrust their stores together, at least one thus learns of the other
/// in time, so they never both discard their data at once.
bool Refill::have_sources_answered() const {
  return std::ranges::all_of(node_.layout().partners(), [this](NodeId id) {
    const Peer* const peer = node_.peers.find(id);
    return !node_.peers.is_responsive(id) || !peer->is_local ||
           (!peer->asked_at && peer->last_asked_at > node_.state.doubted_at());
  });
}

base::SteadyTime Refill::due_at() const {
  const bool is_for_clock = node_.state.doubt().reason == DoubtReason::Clock;
  const base::Millis time_limit =
      node_.settings.status_interval * (is_for_clock ? kIntervalsAfterStep : 0);
  return std::max(began_at_ + pause_, node_.state.doubted_at() + time_limit);
}

void Refill::step() {
  LocalState& state = node_.state;
  if (asked_generation_ && (!state.is_ready() || state.generation() == *asked_generation_)) {
    return;
  }
  asked_generation_.reset();
  const Doubt doubt = state.doubt();
  if (doubt.stage == Doubt::Stage::Refilling && state.is_whole() && logs_.are_up_to_date()) {
    finish();
  }
  if (!doubt.awaits_refill()) {
    return;
  }
  const RefillPlan found = plan();
  // This node distrusts its store only because the server has restarted with the keys' versions but
  // without any keys. If all other replicas also suspect changes that did not pass through the
  // ring, assume that the keys were deleted on purpose, as when a queue is drained, and trust the
  // store again.
  if (state.is_only_empty() && found.verdict == RefillPlan::Verdict::Ask &&
      do_partners_suspect_bypass(node_)) {
    state.end_doubt("no replica is known to have keys");
    return;
  }
  state.set_withdrawn(found.is_dispensable);
  // A store that is too damaged to open may be refilled too, but only if this process has read the
  // node's saved state from it earlier. Otherwise the store might belong to another ring.
  const bool has_own_store =
      state.is_ready() || (doubt.reason == DoubtReason::Damage && state.has_loaded());
  const bool is_due = node_.environment.now() >= due_at() && have_sources_answered();
  if (found.verdict == RefillPlan::Verdict::Refill && has_own_store && is_due &&
      !node_.members.is_excluded() && !node_.clock_watch.is_out_of_range()) {
    begin();
  }
}

void Refill::begin() {
  const Doubt doubt = node_.state.doubt();
  KVF_CHECK(doubt.awaits_refill() && !asked_generation_);
  const base::SteadyTime now = node_.environment.now();
  const base::Millis pause_min = node_.settings.status_interval * kRefillPauseIntervalsMin;
  const base::Millis pause_max = node_.settings.status_interval * kRefillPauseIntervalsMax;
  const bool was_quiet = now - began_at_ > 2 * pause_max;
  pause_ = was_quiet ? pause_min : std::clamp(2 * pause_, pause_min, pause_max);
  began_at_ = now;
  node_.log(base::LogLevel::Warning, "the replica refills itself from the other replicas",
            {{"reason", kDoubtReasonNames.at(static_cast<std::size_t>(doubt.reason))}});
  node_.state.set_withdrawn(true);
  asked_generation_ = node_.state.generation();
  node_.store.begin_refill(doubt.reason == DoubtReason::Damage);
}

void Refill::finish() {
  if (!std::exchange(is_forced_, false)) {
    node_.store.end_refill();
  }
  node_.state.end_doubt("it has been refilled");
}

/// Whether `kvferry ring force` would replace this store's data with that of the other replicas,
/// instead of keeping it. That normally needs an up-to-date replica that trusts its own store. If
/// this store is damaged, any up-to-date replica will do, even a damaged one, because the values
/// that a damaged store can still read are correct.
bool Refill::would_refill_by_force(const RefillPlan& plan) const {
  return node_.state.doubt().reason == DoubtReason::Damage ? plan.has_source
                                                           : plan.has_undoubted_source;
}

ForceReport::Action Refill::forced_action() const {
  using enum ForceReport::Action;
  if (!node_.state.doubt().awaits_refill() || asked_generation_ || !node_.state.has_loaded()) {
    return None;
  }
  const RefillPlan found = plan();
  const bool must_wait = found.verdict == RefillPlan::Verdict::Wait && !is_unusable(node_, found);
  if (must_wait || node_.clock_watch.is_out_of_range()) {
    return None;
  }
  if (!would_refill_by_force(found)) {
    return KeepData;
  }
  return found.verdict == RefillPlan::Verdict::Refill ? RefillNow : RefillAnyway;
}

void Refill::force() {
  using enum ForceReport::Action;
  const ForceReport::Action action = forced_action();
  if (action == KeepData) {
    node_.state.end_doubt("an operator has decided to keep its data");
  } else if (action == None) {
    // Here the operator's command starts no refill, but may end a running recovery before all other
    // replicas have been copied. A damaged store must then keep its old files, which may hold
    // writes that the recovery has missed.
    is_forced_ = is_forced_ || node_.state.doubt().exists();
  } else {
    is_forced_ = is_forced_ || action == RefillAnyway;
    begin();
  }
}

std::string Refill::remedy() const {
  const Doubt doubt = node_.state.doubt();
  if (doubt.stage == Doubt::Stage::Refilling || asked_generation_) {
    return std::string(kRefillingRemedy);
  }
  if (!node_.state.has_loaded()) {
    return "once the other replicas serve, restart it with an empty store";
  }
  if (node_.clock_watch.is_out_of_range()) {
    return "its clock is past the year 2100, so it keeps its data until you have set the clock";
  }
  const RefillPlan found = plan();
  if (found.verdict == RefillPlan::Verdict::Refill) {
    const auto wait = std::chrono::ceil<base::Seconds>(due_at() - node_.environment.now());
    return "the other replicas serve its clients, and it refills itself from them in " +
           std::to_string(std::max<std::int64_t>(wait.count(), 1)) + " s";
  }
  if (found.verdict == RefillPlan::Verdict::Wait && !is_unusable(node_, found)) {
    return found.awaited == 0
               ? "it keeps its data until it has handed its keys over"
               : "it keeps its data, and refills itself once " + node_.name(found.awaited) +
                     " is up to date; if that node is gone for good, replace it";
  }
  const std::string start =
      "no other replica is known to have all its writes, so it keeps its data; ";
  if (would_refill_by_force(found)) {
    return start +
           "`kvferry ring force` on it refills it anyway, which loses what only this replica has";
  }
  return start +
         "run `kvferry ring force` on the replica that you trust most, which keeps its data as it "
         "is and becomes the source for any others";
}

std::vector<Notice> Refill::notices() const {
  std::vector<Notice> notices;
  if (const Doubt doubt = node_.state.doubt(); doubt.exists()) {
    notices.push_back(doubt_notice(node_, node_.self(), doubt.reason, remedy()));
  }
  for (const NodeId id : node_.roster.others()) {
    const NodeStatus* const status = node_.peers.status(id);
    if (const Doubt doubt = status == nullptr ? Doubt{} : status->doubt(); doubt.exists()) {
      notices.push_back(doubt_notice(node_, id, doubt.reason,
                                     doubt.awaits_refill()
                                         ? "`status` on that node says what happens next"
                                         : kRefillingRemedy));
    }
  }
  return notices;
}

}  // namespace kvferry::convergence
