#include "ring/engine/repair/recovery.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/round.h"
#include "ring/engine/state/node_context.h"
#include "ring/engine/state/phases.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {

Recovery::Recovery(NodeContext& node, const Phases& phases, const LocalReplica& replica,
                   Puller& puller)
    : node_(node), phases_(phases), replica_(replica), puller_(puller) {}

void Recovery::force() {
  is_forced_ = true;
  retry_.reset();
  node_.wake();
}

void Recovery::step() {
  if (node_.state.is_whole()) {
    is_forced_ = false;
    has_failed_scan_ = false;
    obstacle_.clear();
    return;
  }
  if (is_running() || !node_.state.is_ready() || node_.state.get().phase < Phase::Enforced ||
      !retry_.is_due(node_.environment.now())) {
    return;
  }
  RecoveryPlan plan = plan_recovery(node_, is_forced_);
  obstacle_ = plan.obstacle;
  if (!plan.places.empty()) {
    begin(std::move(plan));
  }
}

void Recovery::begin(RecoveryPlan plan) {
  KVF_CHECK(!is_running());
  KVF_AUDIT(node_.state.get().owned.contains(plan.places));
  if (node_.settings.has(Safeguard::Floor)) {
    node_.state.raise_floor(plan.floor);
  }
  const NodeState& state = node_.state.get();
  // The horizon is the time up to which tombstones may have been purged. A node that recovers all
  // its ranges takes the horizon of the replicas from which it copies, even if that is lower than
  // its own. For example, all stores may have been restored from an older backup, and this node's
  // horizon must then go back with theirs.
  const bool starts_afresh = state.complete.empty();
  node_.state.edit().horizon = starts_afresh ? plan.horizon : std::max(state.horizon, plan.horizon);
  run_ = std::make_shared<Run>(Run{.plan = std::move(plan),
                                   .began = node_.clock.next(),
                                   .generation = node_.state.generation(),
                                   .ring_hash = node_.layout().hash(),
                                   .is_forced = is_forced_});
  // A node that suspects its store of having wrong values replaces all its keys with copies from
  // other replicas. If those have a version for every key, then a key that exists only here was
  // written directly to the store, or never committed. Erase such keys. Otherwise the background
  // scan that gives versions to keys without one would spread them to the other replicas.
  run_->erases_unversioned = node_.state.doubt().stage == Doubt::Stage::Refilling &&
                             run_->plan.have_sources_adopted && run_->plan.trusts.empty();
  for (const RecoveryPlan::Step& step : run_->plan.steps) {
    run_->rights.push_back(std::make_shared<const RecoveryRights>(
        RecoveryRights{.erases = step.erases ? step.places : PlaceSet(),
                       .trusts = run_->plan.trusts,
                       .erases_unversioned = run_->erases_unversioned,
                       .is_last_resort = step.is_last_resort}));
  }
  last_run_ = run_;
  run_step(RunPtr(run_));
}

bool Recovery::is_valid(const Run& run) const {
  return node_.state.is_current(run.generation) && node_.layout().hash() == run.ring_hash;
}

void Recovery::run_step(const RunPtr& run) {
  KVF_CHECK(run->step <= run->plan.steps.size() && run->rights.size() == run->plan.steps.size());
  round_ = {};
  const bool has_run_all = run->step == run->plan.steps.size();
  if (!is_valid(*run) || (has_run_all && run->has_gap)) {
    fail();
    return;
  }
  if (has_run_all) {
    refill_from(run, node_.state.opening().has_records ? 0 : node_.records.segment_count());
    return;
  }
  const RecoveryPlan::Step& step = run->plan.steps[run->step];
  // A node changes its incarnation whenever its store may have lost data. If the replica to copy
  // from has done so since this recovery was planned, it may lack keys, so this attempt fails.
  const NodeStatus* const source = node_.peers.in_step(step.source);
  if (source == nullptr || source->state.incarnation != step.incarnation ||
      node_.peers.incarnation(step.source) != step.incarnation) {
    fail();
    return;
  }
  RoundOptions options;
  options.pull.cause = RepairCause::Recovery;
  options.pull.rights = run->rights[run->step];
  options.places = step.places;
  options.uses_digests = source->state.owned.contains(step.places);
  options.progress = &round_;
  run_round(node_, puller_, step.source, std::move(options), [this, run](bool is_complete) {
    // If copying has failed from a replica that suspects its own store of being damaged, go on to
    // the next replica, which may supply the keys that the damaged store cannot read. This attempt
    // at recovery still fails in the end, but the next attempt already has those keys.
    const bool goes_on = node_.peers.is_doubted(run->plan.steps[run->step].source);
    if (is_complete || run->is_forced || goes_on) {
      run->has_gap = run->has_gap || !(is_complete || run->is_forced);
      ++run->step;
      run_step(run);
    } else {
      fail();
    }
  });
}

bool Recovery::may_have_unversioned_keys() const {
  return node_.state.opening().has_data || phases_.has_waited();
}

/// Fetches the values of the keys for which the store has a version but no value. If the store was
/// flushed without the node's knowledge, the versions have survived, because they are kept apart
/// from the values. Comparing versions with another replica does not reveal that loss.
void Recovery::refill_from(const RunPtr& run, std::uint32_t first_segment) {
  if (first_segment >= node_.records.segment_count()) {
    const bool erases = !run->plan.horizon.is_zero() || run->erases_unversioned;
    if (erases && may_have_unversioned_keys()) {
      scan_from(run, {});
    } else {
      finish(run);
    }
    return;
  }
  const std::uint32_t count = node_.records.step_at(first_segment);
  node_.records.list_from(first_segment, count,
                          [this, run, next = first_segment + count](std::vector<Record>* records) {
                            if (records == nullptr || !is_valid(*run)) {
                              fail();
                              return;
                            }
                            std::vector<std::string> keys;
                            for (Record& record : *records) {
                              if (run->plan.places.contains(node_.layout().place_of(record.key))) {
                                keys.push_back(std::move(record.key));
                              }
                            }
                            pull_keys(run, std::move(keys), Choice::WithoutValue,
                                      [this, run, next](bool is_settled) {
                                        if (is_valid(*run) && (is_settled || run->is_forced)) {
                                          refill_from(run, next);
                                        } else {
                                          fail();
                                        }
                                      });
                          });
}

/// Scans the store, and asks the replicas from which this node recovers about each local key that
/// has no version. Once the ring has begun to purge tombstones (the horizon is not zero), every
/// live key has a version. A key without one is then left over from before this store lost its
/// versions, and a client may have deleted it since.
void Recovery::scan_from(const RunPtr& run, const std::string& cursor) {
  node_.store.scan(cursor, [this, run](ScanPage&& page) {
    has_failed_scan_ = page.outcome == StoreOutcome::Rejected;
    if (has_failed_scan_ && run->is_forced && is_valid(*run)) {
      finish(run);
      return;
    }
    if (page.outcome != StoreOutcome::Done || !is_valid(*run)) {
      fail();
      return;
    }
    std::erase_if(page.keys, [&](const std::string& key) {
      return !run->plan.places.contains(node_.layout().place_of(key)) || !node_.is_versioned(key);
    });
    std::ranges::sort(page.keys);
    page.keys.erase(std::unique(page.keys.begin(), page.keys.end()), page.keys.end());
    pull_keys(run, std::move(page.keys), Choice::Unversioned,
              [this, run, next = std::move(page.cursor)](bool is_settled) {
                if (!is_valid(*run) || (!is_settled && !run->is_forced)) {
                  fail();
                } else if (next.empty()) {
                  finish(run);
                } else {
                  scan_from(run, next);
                }
              });
  });
}

void Recovery::pull_before_use(std::span<const std::string> keys, StepDone done) {
  const auto is_covered = [&](const std::string& key) {
    return replica_.is_complete(key) ||
           last_run_->plan.places.contains(node_.layout().place_of(key));
  };
  if (last_run_ == nullptr || !is_valid(*last_run_) ||
      node_.layout().rack_count(node_.layout().range_of(keys.front()).local_datacenter()) >
          kPullBeforeUseRacksMax ||
      !std::ranges::all_of(keys, is_covered)) {
    done(false);
    return;
  }
  pull_keys(last_run_, {keys.begin(), keys.end()}, Choice::All, std::move(done));
}

void Recovery::pull_keys(const RunPtr& run, std::vector<std::string> keys, Choice choice,
                         StepDone done) {
  if (keys.empty()) {
    done(true);
    return;
  }
  node_.store.inspect(
      keys, choice == Choice::WithoutValue ? Detail::WithPresence : Detail::VersionOnly,
      [this, run, keys, choice, done = std::move(done)](Inspection&& found) mutable {
        const auto wanted = std::make_shared<std::vector<Record>>();
        for (std::size_t i = 0; i < found.keys.size(); ++i) {
          const Version& local = found.keys[i].version;
          if (choice == Choice::WithoutValue ? !found.keys[i].is_present() : local.is_zero()) {
            wanted->push_back({std::move(keys[i]), local});
          } else if (choice == Choice::All) {
            wanted->push_back({std::move(keys[i]), {local.stamp, local.count + 1}});
          }
        }
        if (found.outcome == StoreOutcome::Done) {
          pull_from_steps(run, 0, wanted,
                          choice == Choice::All ? RepairCause::Read : RepairCause::Recovery,
                          std::move(done));
        } else {
          // The local store could not read the keys. If the caller only looks for keys that have a
          // version but no value, report success anyway when the store has rejected the read. An
          // unreadable value is damaged rather than missing, and must not block the recovery of the
          // other keys.
          done(found.outcome == StoreOutcome::Rejected && choice == Choice::WithoutValue);
        }
      });
}

void Recovery::pull_from_steps(const RunPtr& run, std::size_t step,
                               const std::shared_ptr<const std::vector<Record>>& wanted,
                               RepairCause cause, StepDone done) {
  if (step == run->plan.steps.size() || !is_valid(*run)) {
    done(is_valid(*run));
    return;
  }
  const RecoveryPlan::Step& source = run->plan.steps[step];
  std::vector<Record> part;
  std::ranges::copy_if(*wanted, std::back_inserter(part), [&](const Record& record) {
    return source.places.contains(node_.layout().place_of(record.key));
  });
  puller_.pull(
      source.source, std::move(part), {.cause = cause, .rights = run->rights[step]},
      [this, run, step, wanted, cause, done = std::move(done)](PullResult&& result) mutable {
        if (result.is_settled && result.is_from(run->plan.steps[step].incarnation)) {
          pull_from_steps(run, step + 1, wanted, cause, std::move(done));
        } else {
          done(false);
        }
      });
}

void Recovery::finish(const RunPtr& run) {
  // From now on the replica counts toward quorums, so its store must not have lost data since the
  // recovery began.
  KVF_CHECK(is_valid(*run));
  KVF_CHECK(!run->has_gap);
  KVF_AUDIT(run == run_ && node_.state.get().owned.contains(run->plan.places));
  const RecoveryPlan& plan = run->plan;
  NodeState& state = node_.state.edit();
  const bool has_scanned_all =
      (!plan.horizon.is_zero() || run->erases_unversioned) && state.outgoing.empty();
  const bool is_clean = plan.trusts.empty() && plan.have_sources_adopted &&
                        (has_scanned_all || !may_have_unversioned_keys());
  state.has_adopted = is_clean && (state.has_adopted || state.complete.empty());
  if (state.complete.empty()) {
    state.synced = std::max(run->began, state.horizon);
    state.is_solo = node_.roster.all().size() == 1;
  }
  state.complete.add(plan.places);
  run_.reset();
  // Drop the finished recovery's plan, so that it is never reused. If a node joins and then leaves
  // again, the ring has the same layout as before, so the old plan would look valid. But it would
  // miss the keys that the leaving node holds.
  last_run_.reset();
  retry_.reset();
  ++runs_;
  node_.log(run->is_forced ? base::LogLevel::Warning : base::LogLevel::Notice,
            run->is_forced ? "recovery was forced to end; acknowledged writes may be lost"
                           : "the replica has recovered, and votes",
            {{"records", std::to_string(node_.records.count())}});
  node_.announce();
}

void Recovery::fail() {
  run_.reset();
  round_ = {};
  node_.wake_after(retry_.on_failure(node_.environment.now()));
}

Progress Recovery::progress() const {
  const std::uint64_t segments = node_.records.segment_count();
  const NodeState& state = node_.state.get();
  Progress progress{.runs = runs_, .is_running = state.complete != state.owned};
  if (is_running()) {
    progress.total = std::max<std::size_t>(run_->plan.steps.size(), 1) * segments;
    progress.done =
        (run_->step * segments) + (round_.total == 0 ? 0 : segments * round_.done / round_.total);
  } else if (progress.is_running) {
    progress.total = segments;
  }
  return progress;
}

}  // namespace kvferry::convergence
