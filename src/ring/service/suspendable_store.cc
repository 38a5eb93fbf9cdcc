#include "ring/service/suspendable_store.h"

#include <algorithm>
#include <vector>

namespace kvferry::convergence {

void SuspendableStore::open(StoreListener& listener) {
  listener_ = &listener;
  store_.open(*this);
}

void SuspendableStore::suspend(std::string_view reason) {
  if (reason == reason_) {
    return;
  }
  reason_ = reason;
  is_resuming_ = reason.empty();
  if (is_resuming_) {
    resume_if_due();
  } else {
    listener_->on_store_closed(reason);
  }
}

void SuspendableStore::resume_if_due() {
  if (hard_states_outstanding_ == 0 && std::exchange(is_resuming_, false) && opening_) {
    opening_->has_records = true;
    opening_->has_data = true;
    listener_->on_store_opened(*opening_);
  }
}

Store::Done<StoreOutcome> SuspendableStore::noting(std::string_view state, bool wipes,
                                                   Done<StoreOutcome> done) {
  return [this, wipes, saved = std::string(state),
          done = std::move(done)](StoreOutcome outcome) mutable {
    if (outcome == StoreOutcome::Done && opening_) {
      opening_->state = std::move(saved);
      opening_->is_intact = true;
      if (wipes) {
        opening_->hard_states.clear();
      }
    }
    done(StoreOutcome{outcome});
  };
}

template <typename Result>
Store::Done<Result> SuspendableStore::noting(const LogWork& work, Done<Result> done) {
  ++hard_states_outstanding_;
  return [this, slot = work.slot, hard_state = work.hard_state,
          done = std::move(done)](Result&& result) mutable {
    if (result.outcome == StoreOutcome::Done) {
      note_hard_state(slot, hard_state);
    }
    --hard_states_outstanding_;
    done(std::move(result));
    resume_if_due();
  };
}

void SuspendableStore::note_hard_state(std::uint64_t slot, std::string_view hard_state) {
  if (!opening_) {
    return;
  }
  std::vector<StoredHardState>& all = opening_->hard_states;
  if (!hard_state.empty() && std::ranges::count(all, slot, &StoredHardState::slot) == 1) {
    std::ranges::find(all, slot, &StoredHardState::slot)->bytes = hard_state;
    return;
  }
  std::erase_if(all, [slot](const StoredHardState& stored) { return stored.slot == slot; });
  if (!hard_state.empty()) {
    all.push_back({slot, std::string(hard_state)});
  }
}

void SuspendableStore::execute(const LogWork& work, Done<LogExecuted> done) {
  if (is_suspended()) {
    fail(std::move(done));
  } else {
    store_.execute(work, work.hard_state.empty() ? std::move(done) : noting(work, std::move(done)));
  }
}

void SuspendableStore::apply(const LogWork& work, Done<LogApplied> done) {
  is_suspended() ? fail(std::move(done)) : store_.apply(work, noting(work, std::move(done)));
}

void SuspendableStore::on_store_opened(StoreOpening opening) {
  opening_ = opening;
  if (!is_suspended()) {
    listener_->on_store_opened(std::move(opening));
  }
}

void SuspendableStore::on_store_closed(std::string_view reason) {
  opening_.reset();
  if (!is_suspended()) {
    listener_->on_store_closed(reason);
  }
}

}  // namespace kvferry::convergence
