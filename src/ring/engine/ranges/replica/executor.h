// Executor runs the client requests of a range's leader on this node's store, and keeps the node's
// index of key versions (RecordIndex) current.
//
//   inspect watched keys --> flatten compound requests --> execute --> fold their replies
//
// A compound request is a transaction, a WATCH, or one attempt of a blocking command. Flattening
// turns it into plain commands for the store, and folding joins their replies into one. Plain
// requests need only the step "execute".
//
// Lifetime: The `done` callback of run() must keep the Executor alive.
// Threads:  Only the engine's thread uses an Executor.
#pragma once

#include <deque>
#include <string>
#include <unordered_set>
#include <vector>

#include "ring/engine/ranges/replica/absent_keys.h"
#include "ring/engine/ranges/replica/last_writes.h"
#include "ring/engine/ranges/replica/waitlist.h"
#include "ring/log/ports.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

class LocalReplica;
struct NodeContext;

/// A watched key that expires within this time counts as changed, because it may be gone when the
/// transaction runs.
inline constexpr base::Millis kWatchExpiryMargin{5};

class Executor {
 public:
  using OnWideResult = decltype(LogWork::on_wide_result);

  Executor(NodeContext& node, LocalReplica& replica, const Stamp& ballot, std::uint64_t slot,
           Waitlist& waitlist, OnWideResult on_wide_result);

  /// Runs the jobs of `work` on the store, fills in their entries and the outcome, and calls `done`
  /// after run() has returned. The outcome means nothing if the store has closed. `listener` may be
  /// null; otherwise the store may report the result to it while the fsync is still running.
  void run(log::StoreOperation& work, bool is_forced, SyncListener* listener,
           base::Callback<void()> done);
  /// Fills in the log entries for the writes that the store is running, so that they can be
  /// replicated before the store's fsync has ended. `executed` is the result of those writes, which
  /// the store has reported to the SyncListener ahead of the fsync.
  const log::StoreOperation& fill_entries(const LogExecuted& executed);

  /// Sets whether a log entry may describe a write by the key's whole new value, as a Redis DUMP.
  /// That requires the stores of all replicas to use the same DUMP format. See
  /// LogWork::restates_dumps.
  void set_restates_dumps(bool restates_dumps) noexcept { restates_dumps_ = restates_dumps; }
  /// Returns whether the jobs of `work`, which has not begun, may write a key that `submission`
  /// watches. This implements log::Storage::may_write_watched().
  bool may_write_watched(const log::StoreOperation& work, const log::Submission& submission);

 private:
  void note_written(const LogRequest& request);
  void find_watched_keys();
  const KeyState& state_of(std::string_view key) const;
  bool has_changed(std::string_view watched) const;
  std::string flatten(std::string_view requests) const;
  std::string fold(std::string_view requests, std::string_view replies) const;
  std::string fold_one(const LogRequest& request, Decoder& replies) const;
  void execute(base::Callback<void()> done);
  void on_executed(LogExecuted executed);
  log::Sequence last_entry_seen(const log::Job& read, const LogStep& step);

  NodeContext& node_;
  LocalReplica& replica_;
  Stamp ballot_;
  std::uint64_t slot_;
  std::uint64_t generation_;
  Waitlist& waitlist_;
  OnWideResult on_wide_result_;
  AbsentKeys absent_;
  LastWrites last_writes_;
  bool restates_dumps_ = false;

  // may_write_watched() has examined this many jobs (batches of client requests) of the store
  // operation that will run next. The two members below describe which keys those jobs may write.
  std::size_t noted_jobs_ = 0;
  /// The hashes of the keys that the jobs examined by may_write_watched() may write.
  std::unordered_set<std::uint64_t> written_;
  bool writes_unnamed_keys_ = false;

  // The members below belong to the store operation that is running.
  log::StoreOperation* work_ = nullptr;
  bool is_forced_ = false;
  SyncListener* listener_ = nullptr;
  /// The keys that the running requests watch, in sorted order.
  std::vector<std::string> watched_;
  /// The stored state of each key in `watched_`, at the same index.
  std::vector<KeyState> states_;
  std::deque<std::string> flattened_;
  std::vector<LogStep> steps_;
  log::HardState hard_state_;
  std::string hard_state_bytes_;
  std::string provisional_bytes_;
  Effect effect_;
  LogRequest request_;
};

}  // namespace kvferry::convergence
