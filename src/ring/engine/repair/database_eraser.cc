#include "ring/engine/repair/database_eraser.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {

/// The node forgets the stamps that it has had in memory. A backup that is put back on all stores
/// would otherwise be erased by the very flush that the operator wants to undo.
void DatabaseEraser::load(std::span<const StoredHardState> hard_states) {
  node_.known_flushes = {};
  std::size_t variants = 0;
  for (const auto& [slot, bytes] : hard_states) {
    if (slot == kFlushStampsSlot) {
      ++variants;
      const FlushStamps stored = FlushStamps::parse(bytes).value_or(FlushStamps());
      for (const FlushStamp& stamp : stored.all()) {
        node_.learn_flush(stamp);
      }
    }
  }
  // If the servers of a pool disagree, a flush has reached only some of them.
  node_.applied_flushes = variants == 1 ? node_.known_flushes : FlushStamps();
  retry_.reset();
}

bool DatabaseEraser::is_idle() const {
  return node_.applied_flushes.hash() == node_.known_flushes.hash();
}

void DatabaseEraser::await(StepDone done) {
  waiters_.push_back(std::move(done));
  node_.wake();
}

void DatabaseEraser::step() {
  if (is_running_) {
    return;
  }
  if (is_idle() || !node_.state.is_ready() || !retry_.is_due(node_.environment.now())) {
    for (StepDone& done : std::exchange(waiters_, {})) {
      done(is_idle());
    }
  } else if (node_.records.is_valid()) {
    is_running_ = true;
    generation_ = node_.state.generation();
    // A write from before the flush may still be on its way to the store, and must get there first.
    node_.side_lock.enter(SideLock::Side::Flush, [this] { erase(); });
  }
}

void DatabaseEraser::erase() {
  if (!node_.state.is_current(generation_) || !node_.records.is_valid()) {
    node_.side_lock.leave();
    end(false);
    return;
  }
  goal_ = node_.applied_flushes;
  const std::span<const FlushStamp> known = node_.known_flushes.all();
  const auto next =
      std::ranges::find_if(known, [this](const FlushStamp& one) { return goal_.raise(one); });
  KVF_CHECK(next != known.end());
  // The store's own flush ignores versions. It would erase a later write, and also a key whose
  // version a recovering replica has lost.
  const bool may_have_later_keys =
      node_.records.latest() >= next->time || node_.state.get().complete.empty();
  if (may_have_later_keys && node_.settings.has(Safeguard::SpareLaterWrites)) {
    goal_ = node_.known_flushes;
    node_.side_lock.leave();
    erase_keys_from(0);
    return;
  }
  node_.store.clear(next->database, goal_.serialize(), [this](StoreOutcome outcome) {
    end(outcome == StoreOutcome::Done);
    node_.side_lock.leave();
  });
}

/// No older value appears behind the walk, because the node stores none once it knows of the flush.
void DatabaseEraser::erase_keys_from(std::uint32_t first_segment) {
  if (!node_.state.is_current(generation_)) {
    end(false);
    return;
  }
  if (first_segment >= node_.records.segment_count()) {
    goal_bytes_ = goal_.serialize();
    node_.store.apply({.slot = kFlushStampsSlot, .hard_state = goal_bytes_, .is_forced = true},
                      [this](LogApplied&& applied) { end(applied.outcome == StoreOutcome::Done); });
    return;
  }
  const std::uint32_t count = node_.records.step_at(first_segment);
  node_.records.list_from(
      first_segment, count, [this, next = first_segment + count](std::vector<Record>* records) {
        const auto join = Join::start(
            [this, next](bool is_done) { is_done ? erase_keys_from(next) : end(false); });
        for (std::size_t i = 0; records != nullptr && i < records->size(); ++i) {
          const Record& record = (*records)[i];
          const auto is_flushed = [this, key = record.key](const KeyState& state) {
            return node_.known_flushes.covers(key, state.version.stamp);
          };
          if (is_flushed({record.version})) {
            replica_.erase_if(record.key, is_flushed, join->branch());
          }
        }
        join->close(records != nullptr);
      });
}

void DatabaseEraser::end(bool is_done) {
  is_running_ = false;
  if (is_done && node_.state.is_current(generation_)) {
    // A stamp that is applied but not known would let the flushed values back in.
    KVF_CHECK(goal_.latest() <= node_.known_flushes.latest());
    node_.applied_flushes = goal_;
    retry_.reset();
    node_.announce();
  } else {
    node_.wake_after(retry_.on_failure(node_.environment.now()));
    node_.wake();
  }
}

}  // namespace kvferry::convergence
