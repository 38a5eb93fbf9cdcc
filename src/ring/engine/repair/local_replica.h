// LocalReplica: this node's replica of its keys, and the locks on those keys.
//
// Every change to the store that does not come from a replication log goes through this class, with
// the key's lock held. The horizon is the time below which tombstones may have been purged.
//
// Threads: Only the engine's thread uses this code.
// Lifetime: The Node owns the LocalReplica.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "ring/engine/state/join.h"
#include "ring/engine/state/key_locks.h"
#include "ring/model/messages.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

class UnrepairableKeys;
class WriteObserver;
struct NodeContext;

class LocalReplica {
 public:
  LocalReplica(NodeContext& node, UnrepairableKeys& unrepairable, WriteObserver& observer);

  KeyLocks& locks() noexcept { return locks_; }

  bool owns(const std::string& key) const;
  bool is_complete(const std::string& key) const;
  /// Whether a write with this timestamp is newer than the horizon, the time below which tombstones
  /// may have been purged. An older write could revive a deleted key, and must not be applied.
  bool is_above_horizon(const Stamp& stamp) const;
  /// Whether a write with this timestamp may be applied to `key`. The write must be newer than the
  /// last flush of the key's database, and newer than the time up to which tombstones may have been
  /// purged (see is_above_horizon()).
  bool may_apply(const std::string& key, const Stamp& stamp) const;
  /// Whether the key's content may differ from what its version stands for, because a command had a
  /// different result on this replica than on the leader. The replica neither votes on a suspect
  /// key nor serves it.
  bool is_suspect(const std::string& key) const { return suspects_.contains(key); }
  const std::unordered_set<std::string>& suspects() const noexcept { return suspects_; }
  void mark_suspect(std::span<const std::string> keys);

  /// Applies `write` to the store. The caller must hold the keys' locks, and must keep the keys and
  /// `write.before` valid until `done` runs.
  void write(const Write& write, Store::Done<Written> done);
  /// Replaces a key with a copy from another replica. For install() and erase(), the caller must
  /// pass the key's present version as `before`. It must hold the key's lock, unless it is a log's
  /// follower, which installs under the SideLock. `done` never runs within the call.
  void install(const std::string& key, const Version& before, const Item& item,
               Store::Done<StoreOutcome> done);
  /// Replaces several keys with copies from another replica, like install() for each of `items`.
  /// `before` holds the keys' present versions.
  void install_wave(std::vector<KeyedItem> items, std::span<const Version> before,
                    WaveDone<StoreOutcome> done);
  /// Removes the key and its version record if `should_erase` returns true for the key's state.
  /// erase_if() takes the key's lock itself.
  void erase_if(const std::string& key, base::Callback<bool(const KeyState&)> should_erase,
                StepDone done);
  void erase(const std::string& key, const Version& before, Store::Done<StoreOutcome> done);

  /// Removes each of `tombstones` whose key still has that version and no value. purge() takes the
  /// keys' locks itself, and `done` may run before purge() returns.
  void purge(std::vector<Record> tombstones, StepDone done);
  /// Updates the index of versions and the repair state after a replication log has changed a key.
  /// The caller must call it for each key to which a log has given a version.
  void note_logged(std::string_view key, const Version& before, const Version& after);
  /// Returns whether a value that this node has copied from another replica since the last call may
  /// still lack a version. Keys from before `convergence: on` have no version. This node copies
  /// such a key in order to give it one, and that second step can fail.
  bool take_unversioned() { return !std::exchange(unversioned_, {}).empty(); }
  void on_wiped() { suspects_.clear(); }

  /// Tells the worker threads that the store may send keyspace notifications for deletions that no
  /// client has requested, as it does while a repair overwrites keys. Call it before that write.
  void note_repair();

 private:
  void before_install(const std::string& key, const Item& item);
  void after_install(const std::string& key, const Version& before, const Version& after,
                     StoreOutcome outcome);
  void note_change(const std::string& key, const Version& before, const Version& after);

  NodeContext& node_;
  UnrepairableKeys& unrepairable_;
  WriteObserver& observer_;
  KeyLocks locks_;
  std::unordered_set<std::string> suspects_;
  std::unordered_set<std::string> unversioned_;
};

}  // namespace kvferry::convergence
