// How FakeStore reports a leader's work before its fsync, and loses it in a crash.
#include <utility>

#include "tests/sim/convergence/fake_store.h"

namespace kvferry::convergence::sim {

LogExecuted FakeStore::execute_unsynced(const LogWork& work) {
  StoreImage before = server_.image;
  LogExecuted executed = execute_now(work);
  if (connection_ != Connection::Open || executed.outcome != StoreOutcome::Done) {
    return executed;
  }
  Unsynced unsynced{.work = work, .executed = executed};
  for (const auto& [key, entry] : server_.image.entries) {
    const auto old = before.entries.find(key);
    if (old == before.entries.end() || old->second != entry) {
      unsynced.entries[key] = entry;
    }
  }
  server_.image = std::move(before);
  unsynced_ = std::move(unsynced);
  return executed;
}

void FakeStore::begin_sync(Unsynced& unsynced, std::uint64_t id) {
  unsynced.call = id;
  loop_.after(latency(),
              [this, id, listener = unsynced.work.sync_listener, executed = unsynced.executed] {
                if (!calls_.contains(id)) {
                  return;
                }
                if (unsynced_ && unsynced_->call == id) {
                  run_.count("entries reported before their fsync");
                  unsynced_->is_reported = true;
                }
                listener->on_syncing(executed);
              });
  const base::Micros half = server_.sync_time / 2;
  run_.world().after(half + run_.up_to(half) + latency(), [this, id] { end_sync(id); });
}

void FakeStore::end_sync(std::uint64_t id) {
  if (!unsynced_ || unsynced_->call != id) {
    return;
  }
  if (run_.chance(server_.stall_chance)) {
    run_.trace("an fsync of " + server_.name + " FAILS");
    run_.count("fsyncs failed");
    disconnect();
    return;
  }
  const Unsynced synced = std::move(*unsynced_);
  unsynced_.reset();
  store_synced(synced);
  complete_soon(id);
  for (const std::uint64_t held : synced.held_calls) {
    execute_call(held);
  }
}

void FakeStore::interrupt_sync() {
  if (!unsynced_) {
    return;
  }
  if (!run_.chance(server_.unsynced_loss_chance)) {
    store_synced(*unsynced_);
  } else if (unsynced_->is_reported) {
    run_.trace(server_.name + " LOSES the entries that it has reported");
    run_.count("entries lost between sending and syncing");
    lost_unsynced_at_ = run_.now();
  }
  unsynced_.reset();
}

void FakeStore::store_synced(const Unsynced& unsynced) {
  for (const auto& [key, entry] : unsynced.entries) {
    server_.image.entries[key] = entry;
  }
  server_.image.set_hard_state(unsynced.work.slot, unsynced.work.hard_state);
}

}  // namespace kvferry::convergence::sim
