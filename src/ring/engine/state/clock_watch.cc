#include "ring/engine/state/clock_watch.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "ring/engine/state/local_state.h"
#include "ring/engine/state/node_runtime.h"
#include "ring/engine/state/peers.h"

namespace kvferry::convergence {
namespace {

/// Clock jumps on different hosts count as the same jump if they are at most this many status
/// intervals apart.
constexpr int kIntervalsBetweenSharedSteps = 30;
/// This many status intervals after a clock jump has made this node distrust its data, the other
/// replicas have learned of that distrust. One interval is too short, because the first status
/// messages on a new connection lack the field that reports it.
constexpr int kIntervalsToTellPartners = 2;
static_assert(kIntervalsToTellPartners < kIntervalsAfterStep, "a refill must not begin earlier");
/// With fewer other clocks to compare with, a node cannot determine whose clock is wrong.
constexpr std::size_t kClocksToJudgeMin = 2;

/// Applies after a start, while the clock of only one other replica is known. The store's clock
/// then counts as wrong if it has gained at least this much on that clock since the node last ran.
/// Ordinary drift while a node is stopped is smaller.
constexpr base::Millis kLeadOverSolePartnerMin{30'000};
/// The start of the year 2100. Durable and embedded stores hold expiry times only until 2106.
constexpr std::int64_t kStoreClockMaxMs = 4'102'444'800'000;

/// Whether `status` shows that its sender suspects no jump of its own clock. The first status
/// messages on a connection lack the part in which a peer reports such a suspicion, so the result
/// for those messages is false.
bool trusts_its_clock(const NodeStatus* status) {
  if (status == nullptr || !status->integrity) {
    return false;
  }
  const Doubt doubt = status->doubt();
  return !doubt.awaits_refill() || doubt.reason != DoubtReason::Clock;
}

bool is_step(std::int64_t difference_ms) {
  return std::abs(difference_ms) > kClockSkewMax.count();
}

}  // namespace

ClockWatch::ClockWatch(NodeRuntime& node, LocalState& state, const Peers& peers)
    : node_(node), state_(state), peers_(peers), base_ms_(read_base_ms()) {}

std::int64_t ClockWatch::read_base_ms() const {
  return node_.clock.base_of(node_.environment.unix_ms());
}

void ClockWatch::check() {
  std::int64_t base_ms = read_base_ms();
  if (is_step(base_ms - base_ms_)) [[unlikely]] {
    // read_base_ms() reads the wall clock and the steady clock in turn, and a pause of the process
    // between the two reads looks like a jump. Read both again to rule that out.
    base_ms = read_base_ms();
  }
  const std::int64_t step_ms = base_ms - std::exchange(base_ms_, base_ms);
  if (is_step(step_ms)) [[unlikely]] {
    node_.log(base::LogLevel::Warning, "this machine's clock was stepped",
              {{"step_ms", std::to_string(step_ms)}});
    if (!tolerate(step_ms)) {
      StepHistory& step_history = note_step();
      ++step_history.machine_steps;
      report(step_history);
    }
  }
}

/// While the node is still dealing with an earlier clock jump that it did not tolerate
/// (`step_history_` is set), even a small jump is not tolerated, and so gets recorded. is_shared()
/// needs that record: it may excuse a single jump that all replicas have made, but never two jumps.
bool ClockWatch::tolerate(std::int64_t step_ms) {
  if (step_history_ || std::abs(step_ms) > kSmallStepsMax.count() - small_steps_ms_) {
    return false;
  }
  small_steps_ms_ += std::abs(step_ms);
  baselines_.clear();
  if (can_affect_partners()) {
    ++small_steps_;
    settled_at_ = node_.environment.now() + (node_.settings.status_interval * kIntervalsAfterStep);
  }
  node_.announce();
  return true;
}

bool ClockWatch::has_just_stepped() const {
  return node_.environment.now() < settled_at_;
}

/// Whether a clock jump can make this store differ from other replicas. That needs a store that
/// follows the wall clock, and at least one other replica.
bool ClockWatch::can_affect_partners() const {
  const bool follows_wall_clock = store_lead_ms_ || state_.figures().has_expiring_keys;
  return follows_wall_clock && !node_.layout().partners().empty();
}

ClockWatch::StepHistory& ClockWatch::note_step() {
  if (!step_history_) {
    step_history_ = {.store_lead_ms = store_lead_ms_, .may_be_harmless = !state_.doubt().exists()};
  }
  step_history_->is_unreported = true;
  step_history_->awaits_confirmation = false;
  // This jump explains any new offset to the other replicas' clocks, so skip check_lead(), which
  // looks for a jump that happened while the node was not running.
  has_checked_lead_ = true;
  node_.announce();
  return *step_history_;
}

/// Makes the node distrust its stored data because of the latest clock jump. It does so even if the
/// store's statistics show no key with an expiry time, because such a key may have been written
/// since the statistics were collected.
void ClockWatch::report(StepHistory& step_history) {
  if (!state_.is_ready() || !std::exchange(step_history.is_unreported, false)) {
    return;
  }
  if (can_affect_partners()) {
    state_.raise_doubt(DoubtReason::Clock);
  }
}

/// Returns how far this machine's clock is ahead of `partner`'s. It uses the time in the partner's
/// last status, because the partner sends a status as soon as its clock has jumped.
std::optional<std::int64_t> ClockWatch::offset_to(NodeId partner) const {
  const NodeStatus* const status = peers_.status(partner);
  if (status == nullptr) {
    return std::nullopt;
  }
  const auto age =
      std::chrono::floor<base::Millis>(node_.environment.now() - peers_.find(partner)->heard_at);
  return base_ms_ - node_.clock.base_of(status->unix_ms + age.count());
}

/// Whether this machine's clock has jumped exactly once, and the clocks of the store and of the
/// reachable replicas have made the same jump. Two jumps never qualify: after a jump and its
/// reversal the clocks agree again, but keys have already expired.
bool ClockWatch::is_shared(const StepHistory& step_history) const {
  const bool has_store_followed =
      !step_history.store_lead_ms ||
      !is_step(store_lead_ms_.value_or(0) - *step_history.store_lead_ms);
  if (step_history.machine_steps != 1 || !has_store_followed) {
    return false;
  }
  const bool have_partners_heard = node_.environment.now() - state_.doubted_at() >=
                                   node_.settings.status_interval * kIntervalsToTellPartners;
  std::size_t agreeing = 0;
  for (const NodeId partner : node_.layout().partners()) {
    const std::optional<std::int64_t> offset_ms = offset_to(partner);
    if (!offset_ms) {
      continue;
    }
    const auto baseline = baselines_.find(partner);
    const bool is_as_before =
        baseline != baselines_.end() && !is_step(*offset_ms - baseline->second.offset_ms);
    // After a power loss, time synchronization may correct this clock and `partner`'s by different
    // amounts before the two nodes connect. If both clocks have jumped and now agree, the jumps are
    // harmless. `partner` needs to know of this node's jump to conclude the same, and learns of it
    // only while this node's status messages say that it distrusts its data. A harmless jump ends
    // that distrust, so first give those messages time to arrive.
    const bool was_set_too = have_partners_heard &&
                             step_history.stepped_partners.contains(partner) &&
                             !is_step(*offset_ms);
    if (!is_as_before && !was_set_too) {
      return false;
    }
    ++agreeing;
  }
  return agreeing >= std::min(kClocksToJudgeMin, node_.layout().partners().size());
}

void ClockWatch::note_stepped_partners(StepHistory& step_history) const {
  for (const NodeId partner : node_.layout().partners()) {
    const NodeStatus* const status = peers_.status(partner);
    const Doubt doubt = status == nullptr ? Doubt{} : status->doubt();
    if (doubt.awaits_refill() && doubt.reason == DoubtReason::Clock) {
      step_history.stepped_partners.insert(partner);
    }
  }
}

void ClockWatch::check_store_clock() {
  const std::optional<std::int64_t>& lead_ms = state_.figures().clock_lead_ms;
  if (lead_ms && store_lead_ms_ && is_step(*lead_ms - *store_lead_ms_)) {
    node_.log(base::LogLevel::Warning, "the store's clock was stepped against this machine's",
              {{"step_ms", std::to_string(*lead_ms - *store_lead_ms_)}});
    if (!tolerate(*lead_ms - *store_lead_ms_)) {
      note_step();
    }
  }
  store_lead_ms_ = lead_ms ? lead_ms : store_lead_ms_;
}

/// Returns how far the store's clock is ahead of the most advanced clock among the other replicas,
/// or (as a negative number) behind the least advanced, or 0 if it lies between them. A replica
/// that suspects a jump of its own clock is left out. It may have expired keys early, and must not
/// make this node distrust what may be the last copy of those keys.
std::optional<std::int64_t> ClockWatch::measure_lead() const {
  std::int64_t earliest_ms = std::numeric_limits<std::int64_t>::max();
  std::int64_t latest_ms = std::numeric_limits<std::int64_t>::min();
  std::size_t clocks = 0;
  for (const NodeId partner : node_.layout().partners()) {
    const Peer* const peer = peers_.find(partner);
    if (peer != nullptr && peer->clock_base_ms && trusts_its_clock(peers_.status(partner))) {
      earliest_ms = std::min(earliest_ms, *peer->clock_base_ms);
      latest_ms = std::max(latest_ms, *peer->clock_base_ms);
      ++clocks;
    }
  }
  if (clocks < kClocksToJudgeMin || !store_lead_ms_) {
    return std::nullopt;
  }
  const std::int64_t own_ms = base_ms_ + *store_lead_ms_;
  return own_ms - std::clamp(own_ms, earliest_ms, latest_ms);
}

/// Detects a clock jump that happened while the node was not running. It compares the offset
/// between the store's clock and the other replicas' clocks with the offset that the node saved
/// when it last ran. A jump in either direction matters, because the stored expiry times were
/// computed with the old offset.
void ClockWatch::check_lead() {
  const std::optional<std::int64_t> lead_ms = measure_lead();
  if (!lead_ms || !state_.is_ready()) {
    return;
  }
  const std::int64_t stored_ms = state_.get().doubts.clock_lead_ms;
  const bool is_known = stored_ms != DoubtState::kUnmeasured;
  const std::int64_t growth_ms = is_known ? *lead_ms - stored_ms : 0;
  const bool is_first = !std::exchange(has_checked_lead_, true);
  const bool had_expiring_keys = state_.opening().has_records && state_.figures().has_expiring_keys;
  if (is_first && is_step(growth_ms) && had_expiring_keys) {
    node_.log(base::LogLevel::Warning, "the store's clock was stepped since the node last ran",
              {{"step_ms", std::to_string(growth_ms)}});
    if (!tolerate(growth_ms)) {
      note_step().may_be_harmless = false;
      return;
    }
  }
  if (!is_known || std::abs(growth_ms) > kClockSkewMax.count() / 2) {
    state_.edit().doubts.clock_lead_ms = *lead_ms;
  }
}

/// Looks for a clock jump that happened while the node was not running, if only one other replica
/// is up to compare with, as after a power loss. Either of the two clocks may be wrong, but only
/// the clock that is ahead expires keys early. The replica with that clock therefore distrusts its
/// data, and trusts it again if the clock of a third replica shows that there was no jump.
void ClockWatch::check_lead_over_sole_partner() {
  const std::int64_t stored_ms = state_.get().doubts.clock_lead_ms;
  const bool has_expiring_keys =
      state_.is_ready() && state_.opening().has_records && state_.figures().has_expiring_keys;
  if (has_checked_lead_ || stored_ms == DoubtState::kUnmeasured || !has_expiring_keys) {
    return;
  }
  std::vector<std::int64_t> bases_ms;
  for (const NodeId partner : node_.layout().partners()) {
    const Peer* const peer = peers_.find(partner);
    if (peer != nullptr && peer->clock_base_ms) {
      bases_ms.push_back(*peer->clock_base_ms);
    }
  }
  const bool lacks_others = bases_ms.size() == 1 && node_.layout().partners().size() > 1;
  if (!lacks_others || peers_.is_settling() || state_.doubt().exists()) {
    return;
  }
  const std::int64_t growth_ms =
      base_ms_ + store_lead_ms_.value_or(0) - bases_ms.front() - stored_ms;
  if (growth_ms >= kLeadOverSolePartnerMin.count()) {
    node_.log(base::LogLevel::Warning, "the store's clock is far ahead of the only other one",
              {{"step_ms", std::to_string(growth_ms)}});
    StepHistory& step_history = note_step();
    step_history.may_be_harmless = false;
    step_history.awaits_confirmation = true;
  }
}

bool ClockWatch::is_refuted(const StepHistory& step_history) const {
  const std::optional<std::int64_t> lead_ms =
      step_history.awaits_confirmation ? measure_lead() : std::nullopt;
  return lead_ms && !is_step(*lead_ms - state_.get().doubts.clock_lead_ms);
}

bool ClockWatch::is_out_of_range() const {
  return store_lead_ms_ && node_.environment.unix_ms() + *store_lead_ms_ > kStoreClockMaxMs;
}

/// Updates `baselines_`, the normal offset between this machine's clock and each other replica's.
/// After another replica's clock has jumped, the old offset is kept for a while, so that
/// is_shared() can recognize the same jump if this clock makes it next. The new offset is adopted
/// at once if that replica has meanwhile replaced its data with a fresh copy (its `incarnation` has
/// changed), because its expiry times then fit its new clock.
void ClockWatch::follow_partners() {
  const base::SteadyTime now = node_.environment.now();
  const base::Millis memory = node_.settings.status_interval * kIntervalsBetweenSharedSteps;
  for (const NodeId partner : node_.layout().partners()) {
    const std::optional<std::int64_t> offset_ms = offset_to(partner);
    if (!offset_ms) {
      continue;
    }
    const Baseline present{*offset_ms, peers_.incarnation(partner), now};
    Baseline& baseline = baselines_.try_emplace(partner, present).first->second;
    if (baseline.incarnation != present.incarnation || now - baseline.confirmed_at > memory) {
      baseline = present;
    } else if (!is_step(present.offset_ms - baseline.offset_ms)) {
      baseline.confirmed_at = now;
    }
  }
}

void ClockWatch::step() {
  if (state_.doubt().stage == Doubt::Stage::Refilling) {
    small_steps_ms_ = 0;
  }
  check();
  check_store_clock();
  if (!step_history_ && is_out_of_range() && !node_.layout().partners().empty()) {
    note_step().may_be_harmless = false;
  }
  if (!step_history_) {
    follow_partners();
    check_lead();
    check_lead_over_sole_partner();
    return;
  }
  StepHistory& step_history = *step_history_;
  report(step_history);
  if (step_history.is_unreported) {
    return;
  }
  const Doubt doubt = state_.doubt();
  if (!doubt.awaits_refill()) {
    step_history_.reset();
    baselines_.clear();
    return;
  }
  if (doubt.reason == DoubtReason::Clock && is_refuted(step_history)) {
    step_history_.reset();
    state_.end_doubt("the clock of another replica agrees with its own");
    return;
  }
  if (doubt.reason != DoubtReason::Clock || !step_history.may_be_harmless) {
    return;
  }
  const bool is_measured =
      state_.is_ready() && node_.environment.now() - state_.doubted_at() >=
                               node_.settings.status_interval * kIntervalsAfterStep;
  note_stepped_partners(step_history);
  if (is_shared(step_history)) {
    step_history_.reset();
    state_.end_doubt("the clocks of all replicas have made the same step");
  } else if (is_measured && !state_.figures().has_expiring_keys) {
    state_.end_doubt("its store has had no key that expires");
  }
}

}  // namespace kvferry::convergence
