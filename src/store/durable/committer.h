// Committer: the thread that writes one group of changes while the executor runs the next.
//
//   Idle --start()--> Busy --the write has ended--> Done --take()--> Idle
//
// After a successful write it finishes the group's jobs itself, which saves them a thread switch.
//
// The executor is the thread that runs jobs, and the engine is the ordered map on disk.
//
// Threads: its functions belong to the executor.
#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "core/base/result.h"
#include "store/durable/directory.h"
#include "store/durable/engine/engine.h"
#include "store/durable/layout.h"
#include "store/durable/port.h"
#include "store/durable/shared.h"

namespace kvferry::durable {

struct Commit {
  Engine* engine = nullptr;
  std::unique_ptr<Batch> batch{};  // If it is null, the commit only calls fsync.
  State state{};                   // After the batch.
  bool calls_fsync = false;
  bool has_blind_writes = false;
  std::vector<KeyRange> reclaimed{};  // The batch removes these.
  std::vector<QueuedJob> jobs{};      // They remain here if the commit fails.
  std::optional<base::Error> error{};
};

/// Writes `commit` on the calling thread, and updates the figures.
void write_commit(Commit& commit, const Directory& directory, Shared& shared);

/// The executor and the committer both call this regularly, because a hung disk can hold either.
void warn_of_slow_disk(Shared& shared, base::SteadyTime now);

class Committer {
 public:
  /// Both arguments must outlive the committer.
  Committer(const Directory& directory, Shared& shared);
  /// The committer must be idle.
  ~Committer();
  Committer(const Committer&) = delete;
  Committer& operator=(const Committer&) = delete;

  bool is_idle() const noexcept { return is_idle_; }
  /// When this becomes true, Shared::wakes_executor is notified.
  bool is_done() const noexcept { return is_done_.load(std::memory_order_acquire); }
  /// REQUIRES: is_idle(). `commit.engine` must stay valid until is_done().
  void start(Commit commit);
  /// Together these work like start(), but on the calling thread, so is_done() holds afterwards.
  void keep(Commit commit);
  void write();
  /// Returns the commit, whose `error` is set if it failed. REQUIRES: is_done().
  Commit take();

 private:
  void run();

  const Directory& directory_;
  Shared& shared_;
  bool is_idle_ = true;
  Commit commit_;  // It belongs to the committer's thread while that is busy.
  std::atomic<bool> is_done_{false};

  std::mutex mutex_;
  std::condition_variable wakes_;
  bool has_commit_ = false;
  bool should_stop_ = false;
  std::thread thread_;
};

}  // namespace kvferry::durable
