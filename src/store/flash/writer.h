// Writer is the thread that does all writing. Each round compacts, and then moves one batch of
// values.
//
// Lock order: round_mutex_, Owners::mutex, a shard, then mutex_ or the page table.
// Threads: any.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "store/flash/batch.h"
#include "store/flash/compactor.h"
#include "store/flash/disk.h"
#include "store/flash/options.h"
#include "store/flash/owner.h"

namespace kvferry::flash {

class Writer {
 public:
  /// The writer is paused once, and has no thread before start().
  /// `disk` and `owners`, the stores whose values it moves, must outlive it.
  Writer(Disk& disk, Owners& owners);
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;
  ~Writer();

  void start();
  /// Stops all writing, and returns when no write is in progress. Each pause needs one resume().
  void pause();
  void resume();
  /// Stops all writing for good, and releases the files' locks.
  void retire();
  /// Makes the thread start a round soon.
  void wake() noexcept;
  bool is_paused() const noexcept { return pauses_.load() > 0; }
  /// Returns whether a round hangs, or the owners keep refusing what is written. Rounds are then
  /// slowed down.
  bool is_stalled() const noexcept { return is_stalled_.load(std::memory_order_relaxed); }
  void report_stall() noexcept { is_stalled_.store(true, std::memory_order_relaxed); }
  Tuning tuning() const;
  void set_tuning(const Tuning& tuning);
  /// Returns whether the files still have `identity`, so that the entries of a saved store are
  /// valid. This function and the next require a paused writer.
  bool begin_adoption(std::uint64_t identity);
  /// Runs one round on the calling thread, and returns whether it found work.
  bool work_for_test();

  /// Signals the eventfd `descriptor` after the next round.
  void add_waiter(int descriptor);
  void remove_waiter(int descriptor);

 private:
  using Clock = std::chrono::steady_clock;

  void run();
  /// Runs a round if one is allowed, and returns how long the thread may sleep.
  std::chrono::microseconds work(const Tuning& tuning);
  bool is_backing_off() const noexcept { return disk_.is_failing() || is_stalled(); }
  /// Looks for write-back errors, and probes a failed disk. It releases `round` while it syncs.
  void check_disk(std::unique_lock<std::mutex>& round);
  bool prepare_files();
  /// Returns whether work is left.
  bool run_round(const Tuning& tuning);
  void collect(const Tuning& tuning);
  /// Returns false if the owners refused all that was written.
  bool commit();

  Disk& disk_;
  Owners& owners_;
  std::atomic<int> pauses_{1};
  std::atomic<bool> is_woken_{false};
  std::atomic<bool> is_stalled_{false};

  std::mutex round_mutex_;  // It guards the next group, and the writing side of disk_.
  Batch batch_;
  Compactor compactor_;
  std::size_t rounds_ = 0;
  std::size_t refused_rounds_ = 0;  // In a row.
  Clock::time_point retry_at_{};
  std::optional<Clock::time_point> lock_deadline_;

  mutable std::mutex mutex_;
  std::condition_variable wakeup_;
  Tuning tuning_;
  std::vector<int> waiters_;
  bool is_stopping_ = false;

  std::thread thread_;
};

}  // namespace kvferry::flash
