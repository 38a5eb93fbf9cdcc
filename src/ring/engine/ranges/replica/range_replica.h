// RangeReplica connects the Raft state machine of one range's log (log::Replica) to this node's
// store and to the other nodes.
//
// Lifetime: RangeLogs and the callbacks in flight share the RangeReplica. It does nothing after
//           stop(), or once the store has closed or lost data.
// Threads:  Only the engine's thread uses a RangeReplica.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "ring/engine/ranges/excerpts.h"
#include "ring/engine/ranges/log_layout.h"
#include "ring/engine/ranges/replica/applier.h"
#include "ring/engine/ranges/replica/executor.h"
#include "ring/engine/ranges/replica/fatal_entries.h"
#include "ring/engine/ranges/replica/resync.h"
#include "ring/log/replica.h"

namespace kvferry::convergence {

class AntiEntropy;
class DatabaseEraser;
class LocalReplica;
class LogTransport;
class StatusExchange;
class UnrepairableKeys;
class OperationObserver;
struct NodeContext;

class RangeReplica final : public std::enable_shared_from_this<RangeReplica>,
                           private log::Storage,
                           private log::Outbox,
                           private SyncListener {
 public:
  struct Collaborators {
    const StatusExchange& status_exchange;
    LocalReplica& replica;
    UnrepairableKeys& unrepairable;
    Puller& puller;
    const AntiEntropy& anti_entropy;
    LogTransport& transport;
    OperationObserver& operation_observer;
    FatalEntries& fatal_entries;
    DatabaseEraser& eraser;
  };

  /// `on_fetched` runs when the keys that this follower has requested from the leader have arrived.
  /// The log entries that were waiting for those keys can then be applied.
  RangeReplica(NodeContext& node, const Collaborators& collaborators, const StoredReplica& stored,
               const LogRange& range, const log::Tuning& tuning, std::function<void()> on_fetched);
  virtual ~RangeReplica() = default;

  const LogConfig& config() const noexcept { return config_; }
  const PlaceSet& places() const noexcept { return places_; }
  log::Replica& log() noexcept { return log_; }
  const log::Replica& log() const noexcept { return log_; }

  void on_message(NodeId from, log::Message message);
  void on_unordered_write(std::string_view key) { waitlist_.on_written(key); }
  /// Decides whether the replica may lead. If the replica must resynchronize its keys from the
  /// leader and could not begin earlier, this also begins that copy. RangeLogs calls review() at
  /// each tick.
  void review();
  /// Marks the replica as having something to do, and schedules a step(). Without touch(), step()
  /// returns at once.
  void touch();
  void step();
  /// Stops the replica's part in the log. A store operation that has already begun still completes,
  /// and advances the log position.
  void stop();
  void resume() noexcept { is_stopped_ = false; }

  bool is_running() const;
  std::uint64_t slot() const noexcept { return slot_; }
  /// Returns a log position that the store certainly has: the store has confirmed saving it, and
  /// the value is lowered before any rollback. A reopened store with a lower position has lost
  /// data.
  const log::Position& stored_position() const noexcept { return stored_position_; }
  /// Returns whether background repair may copy a key from another replica although a log entry
  /// wrote the key there. That entry may never commit. Copying the key is therefore safe only while
  /// this replica has yet to compare all its keys with the leader's, which undoes such a write.
  bool takes_logged_versions() const;
  /// Returns whether the replica is about to apply the log entry that has given a key `version`, so
  /// that repair need not fetch the key.
  bool will_apply(const Version& version) const;

 private:
  /// The timing of the client requests that the store is running for this leader.
  struct RunningRequests {
    base::SteadyTime began{};
    /// The time at which the store's timeout was last extended for these requests, or `began`.
    base::SteadyTime extended_until{};
    /// This guard marks the node as busy while review_stall() tolerates slow requests.
    BusyGuard busy{};
  };

  void send(NodeId to, const log::Message& message) override;
  void send_ahead(NodeId to, const log::Message& message) override;
  const Timeouts& timeouts() const override;
  bool is_in_own_datacenter(NodeId node) const override;
  void send_through(NodeId relay, std::span<const NodeId> receivers,
                    const log::Message& message) override;
  void on_syncing(const LogExecuted& executed) override;
  void begin(log::StoreOperation& work) override;
  bool may_write_watched(const log::StoreOperation& work,
                         const log::Submission& submission) override {
    return executor_.may_write_watched(work, submission);
  }
  void on_copying(CopyCause cause) override;
  bool limit_copy(const log::Tail& tail, log::Sequence common) override {
    return resync_.limit_to(tail, common);
  }
  void copy(NodeId leader, std::uint64_t time) override {
    resync_.request(leader, time, log_.hard_state().position != log::Position{});
  }
  void forget_leader() override;

  Waitlist::Ports waitlist_ports();
  bool answer_miss(const log::Submission& submission, const Attempt& attempt);
  /// Returns whether the voters can form a majority only by including a voter whose store is full.
  /// Such a voter should then lead, so that it refuses the writes that need more space. The
  /// followers must store every write that the leader accepts, even if their own stores are full.
  bool needs_full_stores() const;
  bool awaits_undoubted_leader() const;
  log::Trust trust() const;
  bool may_miss_unordered_writes() const;
  bool have_equal_formats() const;
  /// Returns how much longer than its usual timeout the store may take for `work`. `weight` is the
  /// size in bytes that stands for the operation's number of keys (see key_weight.h).
  base::Millis extra_time_for(const log::StoreOperation& work, std::size_t weight) const;
  void review_stall();
  void on_wide_result(std::size_t weight);
  void follow_clock();
  /// Reports to the coordinators of the requests in `work` that the store has closed while running
  /// them.
  void report_store_loss(const log::StoreOperation& work);
  void fetch_needs(NodeId from, log::Submission submission);
  /// Acquires the SideLock, which keeps writers other than the logs out of the store, and then runs
  /// a store operation that saves the hard state.
  void lock_and_store(log::StoreOperation& work);
  void store(log::StoreOperation& work);
  void execute(log::StoreOperation& work);
  void note_excerpts(const log::StoreOperation& work);
  void on_applied(log::StoreOperation& work);
  void end(const log::StoreOperation& work);
  void on_copied();

  NodeContext& node_;
  const StatusExchange& status_exchange_;
  Puller& puller_;
  const AntiEntropy& anti_entropy_;
  LogTransport& transport_;
  OperationObserver& operation_observer_;
  FatalEntries& fatal_entries_;
  DatabaseEraser& eraser_;
  LogConfig config_;
  PlaceSet places_;
  std::uint64_t slot_;
  std::uint64_t generation_;
  base::SteadyTime started_at_;
  log::Replica log_;
  log::Position stored_position_ = log_.hard_state().position;
  Applier applier_;
  Waitlist waitlist_;
  Executor executor_;
  Excerpts excerpts_;
  Resync resync_;

  /// This guard marks the node as busy while the store runs an operation that is known to be slow.
  BusyGuard slow_work_;
  std::optional<RunningRequests> execution_;
  /// When the running store operation began, which gives a sample of the disk's latency. It is
  /// unset if the operation only reads, or is known to be slow.
  std::optional<base::SteadyTime> saving_since_;
  std::optional<base::SteadyTime> rejected_since_;
  /// One throttle for each CopyCause. It limits the log lines which report that the replica has
  /// started to resynchronize its keys from the leader.
  std::array<base::LogThrottle, kCopyCauses.size()> copy_log_throttles_;

  std::pair<NodeId, log::DataState> announced_{};
  /// The node whose log history conflicted with this replica's at the last step(), or 0.
  NodeId rival_ = 0;
  /// The number of small jumps of the wall clock that the node had detected at the last step().
  unsigned clock_steps_ = 0;
  /// forget_leader() has run since the last store operation began.
  bool has_left_leader_ = false;
  bool is_forced_ = false;
  bool is_touched_ = false;
  bool has_timer_ = false;
  std::pair<bool, bool> closeness_{};  // Whether the log was up to date, and whether it was prompt.
  bool is_stopped_ = false;
};

}  // namespace kvferry::convergence
