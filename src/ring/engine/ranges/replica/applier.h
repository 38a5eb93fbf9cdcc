// Applier applies a leader's entries to a follower's store, and keeps the node's index of key
// versions (RecordIndex) current.
//
// An entry holds effects, which are commands to replay. An effect is valid only if its keys are as
// they were on the leader. A key for which the follower is not sure of that is called doubtful.
//
//          .------------------ no key is doubtful ------------------.
//   Idle --+--> Inspecting --+-- no fetched value to install -------+--> Applying --> Invalidating
//                            +--> MarkingCopy --> Installing -------'
//                            +-- already copying ---^
//                            '--> the entries are postponed, usually for a LeaderFetch
//
// Usually no key is doubtful, and only Applying runs. Invalidating follows only if the store
// reports that an effect did not find the value that it expected.
//
// Lifetime: Its RangeReplica and the callbacks in flight share the Applier.
// Threads:  Only the engine's thread uses an Applier.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "ring/engine/ranges/replica/leader_fetch.h"
#include "ring/engine/ranges/replica/replay_plan.h"
#include "ring/log/ports.h"
#include "ring/model/messages.h"

namespace kvferry::convergence {

class LocalReplica;
class UnrepairableKeys;
struct NodeContext;

class Applier {
 public:
  /// `on_fetched` runs when the keys that this follower has requested from the leader have arrived.
  /// The log entries that were waiting for those keys can then be applied.
  Applier(NodeContext& node, LocalReplica& replica, UnrepairableKeys& unrepairable,
          const Stamp& ballot, std::uint64_t slot, std::function<void()> on_fetched);

  /// Applies the entries and the hard state of `operation` to the store, sets the operation's
  /// outcome, and calls `done` after run() has returned. The outcome means nothing if the store has
  /// closed. The caller holds the SideLock, which keeps other writers out of the store. `owner` is
  /// the object that contains this Applier. Pending callbacks keep `owner` alive, and `done` must
  /// not hold a shared_ptr to it.
  void run(std::weak_ptr<void> owner, log::StoreOperation& operation, bool is_forced,
           base::Callback<void()> done);
  /// Stops the running fetch from the leader, and frees the values that have not been installed.
  void forget_fetched();
  bool has_failed_fetch() const noexcept { return fetch_.has_failed(); }

 private:
  using Outcome = log::StoreOperation::Outcome;
  /// For each entry, the encoded effects that plan_replay() has selected to run. If the vector is
  /// empty, all effects run as the leader has sent them.
  using PlannedEffects = std::vector<std::string>;

  struct Idle {};
  /// In this stage, the store reads the versions of the keys that may differ from the leader's.
  struct Inspecting {
    std::vector<std::string> keys;
  };
  /// In this stage, the store records that its data is about to stop matching its log position, so
  /// that the replica knows this after a crash.
  struct MarkingCopy {
    PlannedEffects effects;
  };
  /// In this stage, the store replaces keys with the values that were fetched from the leader.
  struct Installing {
    PlannedEffects effects;
  };
  /// In this stage, the store replays the leader's writes, and saves the new log position.
  struct Applying {
    PlannedEffects effects;
  };
  /// In this stage, the store marks each key that replaying the leader's writes has left wrong. The
  /// key gets a version that no other replica has, so that any later comparison finds it different.
  struct Invalidating {
    std::string effects;
  };

  /// The arguments of run(), and the other state that is kept until its `done` is called.
  struct Operation {
    std::weak_ptr<void> owner{};
    log::StoreOperation* work = nullptr;
    base::Callback<void()> done{};
    /// Whether the store should accept the entries even if it is full, by exceeding its size limit.
    bool is_forced = false;
    /// The earliest expiry time among the keys that the log entries update. After that time a
    /// replayed write would find its key gone, so the store refuses to apply the entries.
    Expiry deadline = kPersistent;
    /// The fetched values to install, each with the key's local version that it replaces.
    std::vector<std::pair<Record, Item>> installs{};
  };

  std::shared_ptr<Applier> share() { return {operation_.owner.lock(), this}; }
  log::StoreOperation& work() const { return *operation_.work; }
  bool is_current() const { return work().hard_state.data_state == log::DataState::Current; }
  /// Returns whether the current run() may have changed keys in another way than by replaying the
  /// leader's writes, for example by installing a value that was fetched from the leader.
  bool has_replaced_keys() const;
  ReplayRules rules() const;
  std::vector<std::string> find_doubtful_keys();
  ApplyFacts facts_for(const ReplayPlan& plan) const;
  void on_inspected(const Inspection& found);
  void install(PlannedEffects effects);
  void apply_effects(PlannedEffects effects);
  /// Passes the writes in `steps_` and the hard state (term, vote and log position) to the store.
  /// In every stage but Applying, the saved hard state says that the keys match no log position
  /// (DataState::Copying).
  void store();
  void on_stored(const LogApplied& applied);
  void note_versions(const LogApplied& applied);
  void on_applied(const LogApplied& applied);
  void repair(const Damage& damage);
  void on_rejected();
  void finish(Outcome outcome);

  NodeContext& node_;
  LocalReplica& replica_;
  Stamp ballot_;
  std::uint64_t slot_;
  std::uint64_t generation_;

  Operation operation_;
  std::variant<Idle, Inspecting, MarkingCopy, Installing, Applying, Invalidating> stage_;

  LeaderFetch fetch_;
  /// The keys that replaying the leader's writes has left wrong, and that must be fetched from the
  /// leader.
  std::set<std::string> damaged_;
  /// The store has refused the log entries that are being applied, because one of the keys that
  /// they update had already expired.
  bool was_late_ = false;

  // These buffers keep their memory between operations, so that the usual path does not allocate.
  std::vector<LogStep> steps_;
  log::HardState hard_state_;
  std::string hard_state_bytes_;
  Effect effect_;
  Effect previous_effect_;
};

}  // namespace kvferry::convergence
