// LocalReplica: this node's copy of its keys: their locks and promises, and the rules for voting.
// A stamp is a logical timestamp, and a ballot is a leader's stamp. A promise commits the replica
// to vote for nothing below a ballot, and the floor stands for promises that it has forgotten.
// Tombstones below the horizon may have been purged.
//
// Apart from the work of the logs, every change to the store goes through this class, with the
// key's lock held.
//
// Threads: one.
// Lifetime: The Node owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "ring/engine/state/join.h"
#include "ring/engine/state/key_locks.h"
#include "ring/model/messages.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

struct Node;

/// A promise that no update has followed is folded into the floor after this time.
inline constexpr base::Millis kPromiseAgeMax{10'000};

inline constexpr base::Millis kFullTime{5'000};

/// On what grounds a replica takes part in an operation.
enum class Admission : std::uint8_t {
  None,        // It does not own the keys, or has no store.
  Recovering,  // It applies writes, but does not vote.
  Pulled,      // It is recovering, but has just copied these keys, and votes.
  Complete,
};

class LocalReplica {
 public:
  LocalReplica(Node& node, SideLock& side_lock) : node_(node), locks_(&side_lock) {}

  KeyLocks& locks() noexcept { return locks_; }

  bool owns(const std::string& key) const;
  bool is_complete(const std::string& key) const;
  /// Calls `done`, usually before this returns. `keys` must stay valid until then.
  void admit(std::span<const std::string> keys, base::Callback<void(Admission)> done);
  /// Returns the replica's vote as of now. `generation` is that of the node's state when admit()
  /// was called, and the replica abstains if it has changed. `is_granted` says whether the caller's
  /// checks of the operation's stamp have passed.
  Vote vote(std::span<const std::string> keys, Admission admission, std::uint64_t generation,
            bool is_granted, const Stamp& bound);

  /// The highest stamp that the replica must respect for the key, whose version is `version`.
  Stamp bound(const std::string& key, const Version& version) const;
  Stamp bound(std::span<const std::string> keys, std::span<const KeyState> states) const;
  bool permits_ballot(const Stamp& ballot, const Stamp& bound) const;
  /// Whether a write with this stamp is recent enough to be applied at all.
  bool is_above_horizon(const Stamp& stamp) const;
  /// Records a promise for `ballot`, which permits_ballot() must have allowed.
  /// Returns an upper bound of the ballots that the replica has promised to other leaders for these
  /// keys, or has accepted from them, since it last stored an update of this ballot's leader.
  Stamp promise(std::span<const std::string> keys, std::span<const KeyState> states,
                const Stamp& ballot);

  /// A suspect key's content may differ from what its version stands for, because a command had
  /// another effect here than at the leader. The replica neither votes for it nor serves it.
  bool is_suspect(const std::string& key) const { return suspects_.contains(key); }
  void mark_suspect(std::span<const std::string> keys);

  /// The caller holds the keys' locks, and keeps the keys and `write.before` valid until `done`.
  void write(const Write& write, Store::Done<Written> done);
  /// Replaces a key with a copy from another replica. For this function and erase(), the caller
  /// must hold the key's lock and pass its present version as `before`. `done` never runs within
  /// the call.
  void install(const std::string& key, const Version& before, const Item& item,
               Store::Done<StoreOutcome> done);
  /// Removes the key and its record if `should_erase` agrees, given the key's state.
  /// This function takes the key's lock itself.
  void erase_if(const std::string& key, base::Callback<bool(const KeyState&)> should_erase,
                StepDone done);
  void erase(const std::string& key, const Version& before, Store::Done<StoreOutcome> done);

  /// Whether the store refuses writes, or has done so within kFullTime.
  bool is_full() const;
  void note_full();
  /// Must be called for each key to which a log has given a version.
  void note_logged(std::string_view key, const Version& before, const Version& after);
  /// Returns whether a value that was installed since the last call may still lack a version. That
  /// happens if this node begins to adopt another replica's key, and fails.
  bool take_unversioned() { return !std::exchange(unversioned_, {}).empty(); }
  void on_wiped() { suspects_.clear(); }
  /// Forgets old promises and tries to repair suspect keys. It runs once a second.
  void tick();

 private:
  struct Promise {
    Stamp ballot{};
    Stamp rival{};  // The highest earlier ballot of another leader.
  };

  void note_change(const std::string& key, const Version& before, const Version& after);

  Node& node_;
  KeyLocks locks_;
  /// A key's version stands for the promises up to its stamp, unless it is that of an overwrite.
  std::unordered_map<std::string, Promise> promises_;
  std::unordered_set<std::string> suspects_;
  std::unordered_set<std::string> unversioned_;
  base::SteadyTime full_until_{};
  bool is_repairing_suspects_ = false;
};

}  // namespace kvferry::convergence
