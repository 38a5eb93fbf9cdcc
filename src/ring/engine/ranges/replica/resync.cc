#include "ring/engine/ranges/replica/resync.h"

#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/ranges/replica/replay_plan.h"
#include "ring/engine/repair/round.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"
#include "ring/model/batch.h"

namespace kvferry::convergence {

Resync::Resync(NodeContext& node, Puller& puller, const Stamp& ballot, PlaceSet places,
               std::function<void()> on_done)
    : node_(node),
      puller_(puller),
      ballot_(ballot),
      places_(std::move(places)),
      on_done_(std::move(on_done)) {}

/// After a loss of data, the class Recovery copies each range from other replicas. Returns whether
/// this range needs no such recovery any more. Resynchronizing from the leader waits until then,
/// because only the Recovery notices single values or version records that the store has lost.
bool Resync::has_recovered() const {
  return node_.state.get().complete.contains(places_);
}

bool Resync::limit_to(const log::Tail& tail, log::Sequence common) {
  KVF_CHECK(leader_ == 0 && !undone_ && common >= tail.oldest());
  if (!has_recovered()) {
    return false;
  }
  // Collect the keys that the rolled-back entries have written. Each entry lists all keys that it
  // changes, with `is_written` set. Followers rely on the same list when they replay the entry.
  std::set<std::string_view> keys;
  Effect effect;
  const auto add_written = [&] {
    for (const EffectKey& key : effect.keys) {
      if (key.is_written && node_.settings.has(Safeguard::RefetchUndoneKeys)) {
        keys.insert(key.name);
      }
    }
  };
  for (log::Sequence at = tail.last().sequence; at > common; --at) {
    for_each_in(tail.at(at).effects, effect, add_written);
    if (keys.size() > node_.settings.log.refetched_keys_max) {
      return false;
    }
  }
  undone_.emplace();
  for (const std::string_view key : keys) {
    undone_->push_back({.key = std::string(key)});
  }
  // Only the keys of the rolled-back entries (`undone_`) will be copied from the leader. From now
  // on, background repair must therefore not copy values that log entries have written on other
  // replicas. Such a value may stem from an uncommitted entry too, and if its key is not in
  // `undone_`, nothing would ever correct it here.
  will_compare_ = will_compare_ && !node_.settings.has(Safeguard::NoRepairDuringRefetch);
  return true;
}

void Resync::request(NodeId leader, std::uint64_t time, bool had_data) {
  leader_ = leader;
  applied_time_ = time;
  if (undone_) {
    node_.log(base::LogLevel::Info,
              "the replica undoes uncommitted entries, and fetches their keys from the leader",
              {{"range", name_of(places_)},
               {"leader", node_.name(leader)},
               {"keys", std::to_string(undone_->size())}});
  } else if (had_data && log_throttle_.allows(node_.environment.now())) {
    node_.log(
        base::LogLevel::Notice,
        "the leader's log cannot continue this replica's data, so it copies the keys that differ",
        {{"range", name_of(places_)}, {"leader", node_.name(leader)}});
  }
  node_.wake();
}

void Resync::step(const std::shared_ptr<void>& owner, log::Term term) {
  const bool is_due = leader_ != 0 && !is_running() && retry_.is_due(node_.environment.now());
  if (!is_due || !node_.records.is_valid() || !has_recovered()) {
    return;
  }
  if (undone_) {
    KVF_CHECK(!will_compare_ || !node_.settings.has(Safeguard::NoRepairDuringRefetch));
  } else {
    // From here on, background repair must not copy values that log entries have written on other
    // replicas. Such a value may stem from an entry that was rolled back. The comparison with the
    // leader that starts now checks each key once, and so would miss a value that arrives later.
    will_compare_ = false;
  }
  running_ = std::make_shared<LogCopy>(
      LogCopy{.ballot = ballot_,
              .is_exact = node_.settings.has(Safeguard::ReplaceHigherVersions),
              .origin = origin_of(ballot_, term),
              .term = term});
  const auto on_end = [this, owner, copy = running_](bool is_done) {
    if (copy->is_cancelled) {
      return;
    }
    KVF_CHECK(running_ == copy);
    running_.reset();
    if (is_done) {
      leader_ = 0;
      undone_.reset();
      retry_.reset();
      on_done_();
    } else {
      retry_.on_failure(node_.environment.now());
    }
  };
  // Taking the SideLock waits for all running operations that hold key locks, which include the
  // writes of background repair. Take it and release it at once, so that those writes have ended
  // before the keys are copied from the leader.
  node_.side_lock.enter(SideLock::Side::Logs, [this, on_end, copy = running_] {
    copy->time_max = applied_time_;
    node_.side_lock.leave();
    if (!copy->is_cancelled) {
      run(copy, on_end);
    }
  });
}

void Resync::run(const std::shared_ptr<LogCopy>& copy, StepDone done) {
  KVF_AUDIT(leader_ != 0);
  if (!undone_) {
    run_log_copy(node_, puller_, leader_, places_, copy, std::move(done));
    return;
  }
  puller_.pull(leader_, *undone_, PullOptions::for_log(copy),
               [done = std::move(done)](PullResult&& result) mutable { done(result.is_settled); });
}

void Resync::cancel() {
  if (is_running()) {
    std::exchange(running_, nullptr)->is_cancelled = true;
  }
  leader_ = 0;
  undone_.reset();
  will_compare_ = true;
}

}  // namespace kvferry::convergence
