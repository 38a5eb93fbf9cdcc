#include "ring/engine/ranges/replica/applier.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/paxos/follower.h"
#include "ring/engine/ranges/replica/apply_plan.h"
#include "ring/engine/repair/fetcher.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/puller.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

/// Lowers `deadline` to the expiry of a key that `effect` must still find. A key that expires
/// before `soon` is fetched instead.
void lower_deadline(Expiry& deadline, const Effect& effect, Expiry soon) {
  const Expiry far = soon + kSlowWorkTimeMax.count();
  for (const EffectKey& key : effect.keys) {
    if (effect.kind == Effect::Kind::Update && key.expiry >= soon && key.expiry < far) {
      deadline = deadline == kPersistent ? key.expiry : std::min(deadline, key.expiry);
    }
  }
}

/// Whether `entries` are consecutive, and each has a higher time than the one before it.
bool are_in_log_order(std::span<const log::Entry> entries) {
  return std::ranges::adjacent_find(entries, [](const log::Entry& one, const log::Entry& next) {
           return next.position.sequence != one.position.sequence + 1 || next.time <= one.time;
         }) == entries.end();
}

}  // namespace

Applier::Applier(NodeContext& node, LocalReplica& replica, UnrepairableKeys& unrepairable,
                 const Stamp& ballot, std::uint64_t slot, std::function<void()> on_fetched)
    : node_(node),
      replica_(replica),
      ballot_(ballot),
      slot_(slot),
      generation_(node.state.generation()),
      fetch_(node, unrepairable, std::move(on_fetched)) {}

void Applier::forget_fetched() {
  fetch_.forget();
  damaged_.clear();
}

bool Applier::has_replaced_keys() const {
  return std::holds_alternative<Installing>(stage_) ||
         std::holds_alternative<Invalidating>(stage_) ||
         (std::holds_alternative<Applying>(stage_) && !operation_.installs.empty());
}

/// Returns the rules by which plan_replay() decides which of the leader's writes this follower can
/// replay. A write must be replayed before its key expires, so the store normally gets the earliest
/// expiry time as a deadline, and refuses the writes after it. No deadline is set if values fetched
/// from the leader are to be installed, or if the previous attempt has missed its deadline. In
/// those cases, a key must be further from its expiry for a write to it to be replayed.
ReplayRules Applier::rules() const {
  const bool has_no_deadline = was_late_ || !fetch_.values().empty();
  return {.ballot = ballot_,
          .term = work().hard_state.term,
          .soon = node_.clock.unix_ms() +
                  (has_no_deadline ? 2 * kClockSkewMax : kExpiryMargin).count()};
}

void Applier::run(std::weak_ptr<void> owner, log::StoreOperation& operation, bool is_forced,
                  base::Callback<void()> done) {
  // Entries apply in order, so the earlier operation must have ended.
  KVF_CHECK(std::holds_alternative<Idle>(stage_));
  KVF_AUDIT(are_in_log_order(operation.entries));
  operation_ = {.owner = std::move(owner),
                .work = &operation,
                .done = std::move(done),
                .is_forced = is_forced};
  if (is_current()) {
    fetch_.on_current();
  }
  if (!operation.entries.empty() && !fetch_.is_ready(node_.environment.now())) {
    node_.environment.after(base::Millis(0), [self = share()] { self->finish(Outcome::Later); });
    return;
  }
  std::vector<std::string> doubtful = find_doubtful_keys();
  if (doubtful.empty()) {
    apply_effects({});
    return;
  }
  const Inspecting& stage = stage_.emplace<Inspecting>(Inspecting{std::move(doubtful)});
  node_.store.inspect(stage.keys, Detail::VersionOnly,
                      [self = share()](Inspection&& found) { self->on_inspected(found); });
}

/// Returns those keys of the log entries whose values here may differ from the values to which the
/// leader has applied the entries. It also sets Operation::deadline, and warns of false keyspace
/// notifications.
///
/// A follower checks all keys while it resynchronizes or recovers, or while its index is invalid.
/// Otherwise it checks a key after an unordered write, and for an unrepeatable effect, such as a
/// renewal just before the key expires. If an entry updates a value from an unordered write, as an
/// INCR after a SET at DC_ONE may, the key is returned however old the write is. This replica may
/// have missed the write for good, because anti-entropy skips a key once a log entry has written
/// it.
std::vector<std::string> Applier::find_doubtful_keys() {
  std::vector<std::string> doubtful;
  if (work().entries.empty()) {
    return doubtful;
  }
  const RecordIndex& records = node_.records;
  const bool doubts_all = !is_current() || !records.is_valid() || !node_.state.is_whole();
  const std::uint64_t settled = node_.settled().time;
  const Expiry soon = rules().soon;
  const auto is_doubtful = [&](const EffectKey& key) {
    const std::uint64_t time = key.version.stamp.time;
    const bool is_overwrite = effect_.kind == Effect::Kind::Overwrite;
    return (!key.version.is_logged() && time > (is_overwrite ? settled : 0)) ||
           records.may_be_unordered(key.name, std::max(settled + 1, time));
  };
  // The store may run the effects only after another write has ended.
  const Expiry run_by = soon + node_.timeouts.save_time(node_.environment.now()).count();
  bool feigns_end = false;
  const auto check = [&] {
    feigns_end = feigns_end || may_feign_end(previous_effect_, effect_, run_by);
    lower_deadline(operation_.deadline, effect_, soon);
    if (doubts_all || is_unrepeatable(effect_, soon) ||
        std::ranges::any_of(effect_.keys, is_doubtful)) {
      for (const EffectKey& key : effect_.keys) {
        doubtful.emplace_back(key.name);
      }
    }
    std::swap(previous_effect_, effect_);
  };
  for (const log::Entry& entry : work().entries) {
    previous_effect_.keys.clear();
    for_each_in(entry.effects, effect_, check);
  }
  if (feigns_end) {
    replica_.note_repair();
  }
  for (const auto& [key, fetched] : fetch_.values()) {
    doubtful.push_back(key);
  }
  std::ranges::sort(doubtful);
  doubtful.erase(std::ranges::unique(doubtful).begin(), doubtful.end());
  return doubtful;
}

ApplyFacts Applier::facts_for(const ReplayPlan& plan) const {
  // Two inspections may follow a fetch, and each can wait in the store behind a write.
  const base::SteadyTime now = node_.environment.now();
  const base::Millis recent =
      node_.settings.log.election_timeout + (2 * node_.timeouts.save_time(now));
  return {.lacks_keys = !plan.missing.empty(),
          .has_value_ahead = work().ahead_time > work().entries.back().time,
          .is_current = is_current(),
          .must_stay_current = work().must_stay_current,
          .ends_copy = work().ends_copy,
          .fetches = fetch_.count(),
          .is_fetch_recent = now - fetch_.last_reply_at() < recent};
}

void Applier::on_inspected(const Inspection& found) {
  const auto* const stage = std::get_if<Inspecting>(&stage_);
  KVF_CHECK(stage != nullptr);
  if (found.outcome != StoreOutcome::Done || !node_.state.is_current(generation_)) {
    finish(Outcome::Rejected);
    return;
  }
  KVF_CHECK(!work().entries.empty());
  KVF_AUDIT(found.keys.size() == stage->keys.size());
  const LogCopy order{.is_exact = true, .origin = origin_of(ballot_, work().hard_state.term)};
  FactsByKey facts;
  std::vector<Record> replaced;
  for (std::size_t i = 0; i < stage->keys.size(); ++i) {
    const std::string& key = stage->keys[i];
    KeyFacts& known = facts[key] = {.version = found.keys[i].version};
    if (const auto fetched = fetch_.values().find(key); fetched != fetch_.values().end()) {
      const Version& version = fetched->second.item.version;
      known.covers = fetched->second.covers;
      if (version == known.version || order.replaces(known.version, version)) {
        replaced.push_back({key, std::exchange(known.version, version)});
        work().ahead_time =
            std::max(work().ahead_time, version.is_logged() ? version.stamp.time : 0);
      }
    }
  }
  ReplayPlan plan = plan_replay(work().entries, facts, rules(), node_.settings);
  std::ranges::copy_if(damaged_, std::inserter(plan.missing, plan.missing.end()),
                       [this](const std::string& key) { return !fetch_.values().contains(key); });
  const ApplyFacts apply_facts = facts_for(plan);
  const ApplyStep step = plan_apply(apply_facts);
  if (step.action == ApplyStep::Action::Fetch) {
    fetch_.start(plan, {.owner = share(),
                        .leader = work().leader,
                        .term = {ballot_, work().hard_state.term},
                        .covers = work().entries.back().position.sequence});
  }
  if (step.action != ApplyStep::Action::Apply) {
    const bool awaits = step.outcome == Outcome::Later && apply_facts.seeks_position();
    work().awaited_time = awaits ? work().ahead_time : 0;
    finish(step.outcome);
    return;
  }
  for (Record& record : replaced) {
    Item item = fetch_.take(record.key);
    operation_.installs.emplace_back(std::move(record), std::move(item));
  }
  work().discarded = plan.discarded;
  node_.counters.conflicts += plan.conflicts;
  forget_fetched();
  if (operation_.installs.empty()) {
    apply_effects(std::move(plan.effects));
  } else if (is_current()) {
    stage_ = MarkingCopy{std::move(plan.effects)};
    steps_.clear();
    store();
  } else {
    install(std::move(plan.effects));
  }
}

void Applier::install(PlannedEffects effects) {
  // A crash while the values fetched from the leader are being installed leaves a mixture of old
  // and new keys. The stored hard state must therefore already say that the data matches no log
  // position. A Follower saves its changes to the hard state before it passes on entries.
  KVF_CHECK(std::holds_alternative<MarkingCopy>(stage_) || !is_current());
  stage_ = Installing{std::move(effects)};
  const auto join = Join::start([this, self = share()](bool is_done) {
    auto* const stage = std::get_if<Installing>(&stage_);
    KVF_CHECK(stage != nullptr);
    if (is_done && node_.state.is_current(generation_)) {
      apply_effects(std::move(stage->effects));
    } else {
      on_rejected();
    }
  });
  for (const auto& [local, item] : operation_.installs) {
    ++node_.counters.repaired_keys.at(static_cast<std::size_t>(RepairCause::Write));
    replica_.install(local.key, local.version, item, [step = join->branch()](StoreOutcome outcome) {
      step(outcome == StoreOutcome::Done);
    });
  }
  join->close();
}

void Applier::apply_effects(PlannedEffects effects) {
  const PlannedEffects& planned = stage_.emplace<Applying>(Applying{std::move(effects)}).effects;
  KVF_AUDIT(planned.empty() || planned.size() == work().entries.size());
  steps_.clear();
  for (std::size_t i = 0; i < work().entries.size(); ++i) {
    const log::Entry& entry = work().entries[i];
    steps_.push_back({planned.empty() ? entry.effects : planned[i], version_of(ballot_, entry)});
    node_.clock.observe(steps_.back().version.stamp);
  }
  store();
}

void Applier::store() {
  // The log's writes do not lock their keys. The SideLock must therefore be keeping out all
  // operations that rely on key locks.
  KVF_AUDIT(node_.side_lock.is_held_by(SideLock::Side::Logs));
  const bool is_exact = std::holds_alternative<Applying>(stage_);
  hard_state_ = work().hard_state;
  if (!is_exact) {
    hard_state_.data_state = std::max(hard_state_.data_state, log::DataState::Copying);
  }
  work().advance(hard_state_);
  hard_state_bytes_.clear();
  Encoder(hard_state_bytes_).put(hard_state_);
  // If the store has lost data since this replica started, saving a log position would wrongly
  // claim that the store has the data up to that position.
  KVF_AUDIT(node_.state.generation() == generation_);
  // The deadline is the earliest expiry time of the keys that the entries update. After the
  // deadline, the store refuses the entries, and they are tried again later. Such a retry is safe
  // only if this attempt has changed nothing, so no deadline is set once it has replaced a key, for
  // example with a value from the leader.
  const bool has_deadline = is_exact && !has_replaced_keys() && !was_late_;
  node_.store.apply({.slot = slot_,
                     .hard_state = hard_state_bytes_,
                     .steps = steps_,
                     .is_forced = operation_.is_forced || !is_exact,
                     .extra_time = work().extra_time,
                     .deadline = has_deadline ? operation_.deadline : kPersistent},
                    [self = share()](LogApplied&& applied) { self->on_stored(applied); });
}

void Applier::on_stored(const LogApplied& applied) {
  KVF_CHECK(!std::holds_alternative<Idle>(stage_) && !std::holds_alternative<Inspecting>(stage_));
  KVF_AUDIT(!applied.is_late || !has_replaced_keys());
  if (applied.is_late) {
    was_late_ = true;
    finish(Outcome::Later);
    return;
  }
  if (applied.outcome == StoreOutcome::Done) {
    note_versions(applied);
  } else if (applied.outcome == StoreOutcome::Rejected) {
    node_.state.note_full();
  }
  if (applied.outcome != StoreOutcome::Done || !node_.state.is_current(generation_)) {
    on_rejected();
  } else if (auto* const marking = std::get_if<MarkingCopy>(&stage_)) {
    install(std::move(marking->effects));
  } else if (std::holds_alternative<Invalidating>(stage_)) {
    finish(Outcome::Damaged);
  } else {
    on_applied(applied);
  }
}

/// Updates the node's index of key versions after the entries were applied. For that, it needs each
/// key's previous version. The entry has the leader's previous version, but only the store knows
/// whether this replica had a version at all, because replicas purge a tombstone at different
/// times. A wrong previous version only spoils one of the hashes that anti-entropy compares, until
/// anti-entropy lists the keys that the hash covers.
void Applier::note_versions(const LogApplied& applied) {
  constexpr Version kSomeVersion{.stamp = {.origin = 1}};
  std::size_t index = 0;
  const auto note = [&](const Version& version) {
    for (const EffectKey& key : effect_.keys) {
      if (key.is_written) {
        const bool had_record = index < applied.had_record.size() && applied.had_record[index];
        ++index;
        replica_.note_logged(key.name, had_record ? std::max(key.version, kSomeVersion) : Version{},
                             version);
      }
    }
  };
  for (const LogStep& step : steps_) {
    for_each_in(step.bytes, effect_, [&] { note(step.version); });
  }
}

void Applier::on_applied(const LogApplied& applied) {
  was_late_ = was_late_ && work().entries.empty();
  if (applied.missed.empty() || !node_.settings.has(Safeguard::RepairMissed)) {
    finish(Outcome::Done);
  } else {
    repair(assess_damage(steps_, applied.missed, node_.state.opening(),
                         node_.clock.unix_ms() + (2 * kClockSkewMax.count())));
  }
}

void Applier::repair(const Damage& damage) {
  if (damage.is_eviction || damage.keys.empty()) {
    const auto join =
        Join::start([self = share()](bool /*is_done*/) { self->finish(Outcome::Done); });
    for (const auto& [key, version] : damage.keys) {
      replica_.install(key, version, {.version = version},
                       [step = join->branch()](StoreOutcome) { step(true); });
    }
    join->close();
    return;
  }
  // Replaying the entries has left wrong values in some keys. Those keys will be fetched from the
  // leader, and the entries are then applied again. Until then the keys get a version that no
  // leader has issued, so that a resynchronization after a crash finds them different from the
  // leader's and replaces them. That version differs between nodes, because their wrong values may
  // differ too.
  Version invalid = steps_.front().version;
  invalid.stamp = {.time = invalid.stamp.time - 1,
                   .origin = ~invalid.stamp.origin ^ static_cast<std::uint32_t>(node_.self())};
  std::string& effects = stage_.emplace<Invalidating>(Invalidating{}).effects;
  for (const auto& [key, version] : damage.keys) {
    damaged_.insert(key);
    Encoder(effects).put(
        Effect{.kind = Effect::Kind::Overwrite, .keys = {{.name = key, .version = version}}});
  }
  steps_ = {{effects, invalid}};
  work().ahead_time = std::max(work().ahead_time, work().entries.back().time);
  store();
}

void Applier::on_rejected() {
  finish(has_replaced_keys() && is_current() ? Outcome::Diverged : Outcome::Rejected);
}

void Applier::finish(Outcome outcome) {
  KVF_CHECK(operation_.done);
  for (const auto& [local, item] : operation_.installs) {
    discard_staged(node_, local.key, item);
  }
  operation_.installs.clear();
  work().outcome = outcome;
  stage_ = Idle{};
  std::exchange(operation_.done, {})();
}

}  // namespace kvferry::convergence
