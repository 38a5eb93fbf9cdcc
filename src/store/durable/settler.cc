#include "store/durable/settler.h"

#include <memory>
#include <pthread.h>

#include "store/durable/engine/engine.h"
#include "store/durable/settlement.h"
#include "store/durable/shared.h"

namespace kvferry::durable {

Settler::Settler(Shared& shared)
    : shared_(shared), thread_(start_thread_without_signals([this] { run(); })) {}

Settler::~Settler() {
  {
    const std::lock_guard lock(mutex_);
    should_stop_ = true;
  }
  wakes_.notify_one();
  thread_.join();
}

void Settler::wake() {
  if (!shared_.counts.lags()) {
    return;
  }
  {
    const std::lock_guard lock(mutex_);
    has_work_ = true;
  }
  wakes_.notify_one();
}

void Settler::run() {
  static_cast<void>(pthread_setname_np(pthread_self(), "kvf-settle"));
  for (;;) {
    std::unique_lock lock(mutex_);
    wakes_.wait(lock, [this] { return has_work_ || should_stop_; });
    if (should_stop_) {
      return;
    }
    has_work_ = false;
    lock.unlock();
    step();
  }
}

/// It ignores errors, because the next flush meets and reports them too.
void Settler::step() {
  const EngineGate::Lease lease(shared_.gate);
  if (lease.engine() == nullptr) {
    return;
  }
  // Read this first, so that the snapshot is not older.
  const State latest = shared_.counts.latest();
  const std::shared_ptr<const Snapshot> snapshot = lease.engine()->snapshot();
  const base::Result<State> state = state_in(*snapshot, Reach::Disk);
  if (!state) {
    return;
  }
  // A flush has made the stored state exact, but the next commit goes on from the provisional one.
  const bool is_latest = state->commit_number == latest.commit_number;
  const State& counted = is_latest ? latest : *state;
  if (const auto displaced = displaced_in(snapshot->layers(), counted, Reach::Disk)) {
    shared_.counts.on_settled(counted, *displaced);
  }
}

}  // namespace kvferry::durable
