#include "convergence/service/suspendable_store.h"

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
  if (is_suspended()) {
    listener_->on_store_closed(reason);
  } else if (opening_) {
    opening_->has_records = true;
    opening_->has_data = true;
    listener_->on_store_opened(*opening_);
  }
}

Store::Done<StoreOutcome> SuspendableStore::noting(std::string_view state,
                                                   Done<StoreOutcome> done) {
  return [this, saved = std::string(state), done = std::move(done)](StoreOutcome outcome) mutable {
    if (outcome == StoreOutcome::Done && opening_) {
      opening_->state = std::move(saved);
      opening_->is_intact = true;
    }
    done(StoreOutcome{outcome});
  };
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
