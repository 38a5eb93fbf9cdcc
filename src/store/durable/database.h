// Database: a directory of items and records on disk, with the threads that run jobs on it.
//
//   Waiting --open()--> Open --release()--> Waiting
//      \------------------+-----close()---> Closed
//
// Jobs queue up while the database is Waiting, and are refused once it is Closed. After a write
// error an open database refuses writes, serves reads, and tries to resume once a second. When its
// volume is nearly full, it refuses only the writes that store values.
//
// Items are the keys and values of clients. Records are pairs of bytes that only jobs see. A job is
// an atomic piece of work, which a Client submits.
//
// Threads: open(), is_open(), release(), close() and back_up() belong to one controlling thread,
//          and may block it. Any thread may call the others. The database's own threads receive no
//          signals.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "core/base/log.h"
#include "core/base/memory_budget.h"
#include "core/base/result.h"
#include "store/durable/job.h"
#include "store/durable/layout.h"
#include "store/durable/transaction.h"
#include "store/local/store_command_stats.h"
#include "store/script/limits.h"

namespace kvferry::durable {

struct Port;
struct Shared;

/// The state and the counters of a durable database at one moment.
struct DurableStats {
  bool is_writable = false;
  bool is_full = false;     // The volume has no room for new data.
  bool is_damaged = false;  // A read, a compaction or a backup has met damaged data.
  std::uint64_t items = 0;
  std::uint64_t expiring_items = 0;
  std::uint64_t item_bytes = 0;  // Keys and values, before compression.
  DatabaseCounts databases{};    // The three figures above are their sums.
  std::uint64_t disk_bytes = 0;  // The files of the directory, without its backups.
  std::uint64_t room_bytes = 0;  // By how much the files may still grow.
  std::uint64_t memory_limit_bytes = 0;
  base::Millis slow_commit_time{};  // How long a commit takes if the disk is slow; otherwise 0.

  // These count from the start of the process.
  std::uint64_t stored_items = 0;
  std::uint64_t expired_items = 0;
  std::uint64_t commits = 0;
  std::uint64_t committed_bytes = 0;
  std::uint64_t fsyncs = 0;
  std::uint64_t fsync_micros = 0;  // Includes the writes that the fsyncs belong to.
  std::uint64_t write_errors = 0;
  std::uint64_t read_errors = 0;
  std::uint64_t refused_jobs = 0;
  local::StoreCommandTotals commands{};
};

/// When a commit calls fsync. Under every policy, a commit survives the end of the process.
enum class Fsync : std::uint8_t { Always, EverySecond, Never };

/// The options that may change while a database is open.
struct Policy {
  Fsync fsync = Fsync::Always;
  bool allows_flush = true;  // memcached's flush_all.
  bool allows_dump = true;   // memcached's lru_crawler dumps.
  base::Millis script_time_max = script::TimeLimit().cpu;
  /// If this is null, such a change removes all records, which no longer describe the items.
  ChangeHook on_command_change = nullptr;
};

struct DatabaseOptions {
  std::string path{};
  std::size_t memory_bytes = std::size_t{128} << 20;
  std::size_t item_bytes_max = std::size_t{1} << 20;
  /// Other nodes of a ring have its data too. It then verifies its checksums in the background, and
  /// advises no backup for damage.
  bool is_replica = false;
  Policy policy{};
  /// Returns the Unix time in milliseconds, on any thread. If empty, the system's clock is used.
  std::function<std::int64_t()> now_ms{};
  /// Its limit bounds the memory of scripts. It may be null, and must stay valid until close().
  const base::MemoryBudget* budget = nullptr;
};

class Database {
 public:
  /// Touches no file. `log`, and whatever `options.now_ms` uses, must stay valid until close().
  Database(DatabaseOptions options, base::Log& log);
  ~Database();
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;

  /// Opens the directory, which is created if it does not exist. It fails if RocksDB is missing, or
  /// if the directory is in use, is damaged, holds other files, or has a newer layout. Only a
  /// directory in use gives ErrorCode::Refused.
  base::Result<void> open();
  /// Runs the queued jobs, and unlocks the directory for another process.
  void release();
  /// Releases the directory for good.
  void close();
  /// Fails if the last release could not bring all committed data to the disk.
  base::Result<void> close_result() const;
  /// Starts a consistent copy of all committed data in a new directory below `backups/`. The result
  /// is its path, once all its data has been verified. The copy shares unchanged files with the
  /// database through hard links.
  std::future<base::Result<std::string>> back_up();

  /// Moves the data into a new directory below `damaged/`, which is a store itself, and goes on
  /// empty. Jobs that have not begun run afterwards. If the move fails, the data stays in use.
  void set_aside();
  /// Deletes within a second what the last set_aside() of this process has moved. Earlier data
  /// stays, because an operator may have kept it on purpose.
  void remove_set_aside();

  void set_policy(const Policy& policy);
  Policy policy() const;
  const std::string& path() const noexcept;
  std::size_t item_bytes_max() const noexcept;
  bool is_open() const noexcept;
  /// Returns whether the database is open and accepts all kinds of writes.
  bool is_writable() const noexcept;
  /// Grows while a long job reads its keys, and so tells that job from a stalled disk.
  std::uint64_t job_lookups() const noexcept;
  /// As in DurableStats, but it takes no lock.
  bool is_damaged() const noexcept;
  DurableStats figures() const;
  /// Restarts `commands` and `stored_items` of the figures from zero.
  void reset_command_counts();

 private:
  friend class Client;

  /// Returns whether the job has run to its end on the calling thread.
  bool try_read(Job& job);
  void enqueue(const std::shared_ptr<Port>& port, std::vector<std::unique_ptr<Job>>& jobs);

  std::unique_ptr<Shared> shared_;
  std::thread thread_;  // It runs exactly while the database is open.
};

}  // namespace kvferry::durable
