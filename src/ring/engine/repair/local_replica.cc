#include "ring/engine/repair/local_replica.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/repair/ports.h"
#include "ring/engine/repair/unrepairable_keys.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

/// For a key that a FLUSHDB has removed, a lookup in a durable store may find an earlier version
/// than a listing does, or none. Both are older than the flush.
bool is_purgeable(const NodeContext& node, const Record& listed, const KeyState& found) {
  const bool is_flushed = node.applied_flushes.covers(listed.key, listed.version.stamp);
  return !found.is_present() &&
         (found.version == listed.version || (is_flushed && found.version < listed.version));
}

}  // namespace

LocalReplica::LocalReplica(NodeContext& node, UnrepairableKeys& unrepairable,
                           WriteObserver& observer)
    : node_(node), unrepairable_(unrepairable), observer_(observer), locks_(&node.side_lock) {}

bool LocalReplica::owns(const std::string& key) const {
  return node_.layout().range_of(key).is_own;
}

bool LocalReplica::is_complete(const std::string& key) const {
  return node_.state.is_ready() &&
         node_.state.get().complete.contains(node_.layout().place_of(key));
}

bool LocalReplica::is_above_horizon(const Stamp& stamp) const {
  const Stamp& horizon = node_.state.get().horizon;
  return stamp > horizon || horizon.is_zero() || !node_.settings.has(Safeguard::Horizon);
}

bool LocalReplica::may_apply(const std::string& key, const Stamp& stamp) const {
  return is_above_horizon(stamp) && !node_.known_flushes.covers(key, stamp);
}

void LocalReplica::mark_suspect(std::span<const std::string> keys) {
  suspects_.insert(keys.begin(), keys.end());
}

void LocalReplica::note_change(const std::string& key, const Version& before,
                               const Version& after) {
  node_.records.note(key, before, after);
  unrepairable_.on_written(key, after);
  node_.transfers.on_written(key);
  observer_.on_unordered_write(key, before, after);
  if (!suspects_.empty()) {
    suspects_.erase(key);
  }
  if (!unversioned_.empty() && !after.is_zero()) {
    unversioned_.erase(key);
  }
}

void LocalReplica::note_logged(std::string_view key, const Version& before, const Version& after) {
  KVF_AUDIT(after.is_logged());
  KVF_AUDIT(node_.side_lock.is_held_by(SideLock::Side::Logs));
  node_.records.note(key, before, after);
  node_.transfers.on_written(key);
  if (unrepairable_.count() != 0) {
    unrepairable_.on_written(std::string(key), after);
  }
}

void LocalReplica::write(const Write& write, Store::Done<Written> done) {
  // The caller must hold the locks. Otherwise a log or a repair could change a key between the
  // caller's check of the key's version and this write.
  KVF_AUDIT(node_.side_lock.is_held_by(SideLock::Side::Keys));
  KVF_AUDIT(locks_.are_locked(write.keys));
  KVF_AUDIT(write.before.empty() || write.before.size() == write.keys.size());
  KVF_AUDIT(std::ranges::all_of(
      write.before, [&](const KeyState& before) { return before.version <= write.version; }));
  node_.store.write(write, [this, keys = write.keys, before = write.before, version = write.version,
                            done = std::move(done)](Written&& written) mutable {
    for (std::size_t i = 0; written.outcome == StoreOutcome::Done && i < keys.size(); ++i) {
      note_change(keys[i], before.empty() ? written.previous : before[i].version, version);
    }
    if (written.is_full) {
      node_.state.note_full();
    }
    done(std::move(written));
  });
}

void LocalReplica::note_repair() {
  constexpr base::Millis kNotificationDelayMax{1'000};
  const base::SteadyTime now = node_.environment.now();
  if (std::exchange(node_.repairing_until, now + kNotificationDelayMax) <= now) {
    node_.wake();
  }
}

void LocalReplica::before_install(const std::string& key, const Item& item) {
  note_repair();
  node_.clock.observe(item.version.stamp);
  if (item.version.is_zero() && item.is_present()) {
    unversioned_.insert(key);
  }
}

void LocalReplica::after_install(const std::string& key, const Version& before,
                                 const Version& after, StoreOutcome outcome) {
  note_repair();
  if (outcome == StoreOutcome::Done) {
    note_change(key, before, after);
  } else if (outcome == StoreOutcome::Rejected) {
    if (const std::string cause = node_.store.rejection_of(key); cause.empty()) {
      node_.state.note_full();
    } else {
      node_.transfers.note_failure(key, node_.name(node_.self()) + " " + cause,
                                   node_.environment.now());
    }
  }
}

void LocalReplica::install(const std::string& key, const Version& before, const Item& item,
                           Store::Done<StoreOutcome> done) {
  KVF_AUDIT(!locks_.is_free(key) || node_.side_lock.is_held_by(SideLock::Side::Logs));
  before_install(key, item);
  const Item tombstone{.version = item.version};
  node_.store.install(key, node_.known_flushes.covers(key, item.version.stamp) ? tombstone : item,
                      [this, key, before, after = item.version,
                       done = std::move(done)](StoreOutcome outcome) mutable {
                        after_install(key, before, after, outcome);
                        done(StoreOutcome{outcome});
                      });
}

void LocalReplica::install_wave(std::vector<KeyedItem> items, std::span<const Version> before,
                                WaveDone<StoreOutcome> done) {
  struct Change {
    std::string key;
    Version before;
    Version after;
  };
  KVF_CHECK(before.size() == items.size());
  std::vector<Change> changes;
  changes.reserve(items.size());
  for (std::size_t i = 0; i < items.size(); ++i) {
    // The key must still be locked. Otherwise an older value could overwrite a write that has
    // arrived since the caller read the key's version.
    KVF_AUDIT(!locks_.is_free(items[i].key));
    before_install(items[i].key, items[i].item);
    if (node_.known_flushes.covers(items[i].key, items[i].item.version.stamp)) {
      // The copied value is older than a FLUSHDB that the sending replica has yet to apply, so
      // install only a tombstone.
      items[i].item = {.version = items[i].item.version};
    }
    changes.push_back({items[i].key, before[i], items[i].item.version});
  }
  done.on_key = [this, changes = std::move(changes), on_key = std::move(done.on_key)](
                    std::size_t index, StoreOutcome outcome) mutable {
    const Change& change = changes[index];
    after_install(change.key, change.before, change.after, outcome);
    on_key(index, StoreOutcome{outcome});
  };
  node_.store.install_wave(std::move(items), std::move(done));
}

void LocalReplica::erase(const std::string& key, const Version& before,
                         Store::Done<StoreOutcome> done) {
  // The key must be locked, because the caller's decision to erase holds only while no other
  // operation can write the key.
  KVF_AUDIT(!locks_.is_free(key));
  node_.store.erase(key, [this, key, before, done = std::move(done)](StoreOutcome outcome) mutable {
    if (outcome == StoreOutcome::Done) {
      note_change(key, before, {});
    }
    done(StoreOutcome{outcome});
  });
}

void LocalReplica::erase_if(const std::string& key,
                            base::Callback<bool(const KeyState&)> should_erase, StepDone done) {
  struct Erasure {
    std::string key;
    base::Callback<bool(const KeyState&)> should_erase;
    StepDone done;
    std::uint64_t generation;
  };
  const auto erasure = std::make_shared<Erasure>(
      Erasure{key, std::move(should_erase), std::move(done), node_.state.generation()});
  const auto finish = [this, erasure](StoreOutcome outcome) {
    locks_.release({&erasure->key, 1});
    erasure->done(outcome == StoreOutcome::Done);
  };
  const auto decide = [this, erasure, finish](Inspection&& found) {
    if (found.outcome != StoreOutcome::Done || !node_.state.is_current(erasure->generation)) {
      finish(StoreOutcome::Failed);
    } else if (erasure->should_erase(found.keys.front())) {
      erase(erasure->key, found.keys.front().version, finish);
    } else {
      finish(StoreOutcome::Done);
    }
  };
  locks_.acquire({&erasure->key, 1}, [this, erasure, decide] {
    node_.store.inspect({&erasure->key, 1}, Detail::WithExpiry, decide);
  });
}

namespace {

/// Sorts the keys by hash, and drops duplicates. The locks need distinct keys, and a store is
/// faster if keys with similar hashes are adjacent.
std::vector<std::pair<std::uint64_t, Record*>> distinct_by_hash(std::span<Record> tombstones) {
  std::vector<std::pair<std::uint64_t, Record*>> by_hash;
  by_hash.reserve(tombstones.size());
  for (Record& record : tombstones) {
    by_hash.emplace_back(hash_bytes(record.key), &record);
  }
  std::ranges::sort(by_hash);
  by_hash.erase(std::ranges::unique(by_hash, {}, [](const auto& one) { return one.first; }).begin(),
                by_hash.end());
  return by_hash;
}

}  // namespace

void LocalReplica::purge(std::vector<Record> tombstones, StepDone done) {
  struct Purging {
    std::vector<Record> records;
    StepDone done;
    std::uint64_t generation;
    std::vector<std::string> keys{};
  };
  const auto purging =
      std::make_shared<Purging>(Purging{{}, std::move(done), node_.state.generation()});
  for (const auto& [hash, record] : distinct_by_hash(tombstones)) {
    purging->keys.push_back(purging->records.emplace_back(std::move(*record)).key);
  }
  const auto finish = [this, purging](StoreOutcome outcome) {
    for (const Record& record : purging->records) {
      if (outcome == StoreOutcome::Done &&
          node_.known_flushes.covers(record.key, record.version.stamp)) {
        // The purged key is older than its database's last FLUSHDB. `decide` below has already
        // removed it from the index of versions, so skip the usual adding and removing, which would
        // make the index count it twice.
        continue;
      }
      // `decide` below has removed the key from the index of versions before the store erased it.
      // Add it back now. If the erasure has succeeded, note_change() removes it again in the usual
      // way, and otherwise it stays in the index.
      node_.records.note(record.key, {}, record.version);
      if (outcome == StoreOutcome::Done) {
        note_change(record.key, record.version, {});
        ++node_.counters.purged;
      }
    }
    locks_.release(purging->keys);
    purging->done(outcome == StoreOutcome::Done);
  };
  const auto decide = [this, purging, finish](Inspection&& found) {
    std::vector<std::string> keys;
    std::vector<Record> kept;
    for (std::size_t i = 0; found.outcome == StoreOutcome::Done &&
                            node_.state.is_current(purging->generation) && i < found.keys.size();
         ++i) {
      if (is_purgeable(node_, purging->records[i], found.keys[i])) {
        keys.push_back(kept.emplace_back(std::move(purging->records[i])).key);
      }
    }
    purging->records = std::move(kept);
    // Remove the keys from the in-memory index of versions before the store erases them, which it
    // may do one by one. The index can recount the store's keys at any time. If it did so halfway
    // through the erasure, subtracting all the keys afterwards would subtract some of them twice.
    for (const Record& record : purging->records) {
      node_.records.note(record.key, record.version, {});
    }
    if (keys.empty()) {
      finish(found.outcome);
    } else {
      node_.store.erase_tombstones(keys, finish);
    }
  };
  if (purging->keys.empty()) {
    purging->done(true);
  } else {
    locks_.acquire(purging->keys, [this, purging, decide] {
      node_.store.inspect(purging->keys, Detail::WithPresence, decide);
    });
  }
}

}  // namespace kvferry::convergence
