// DeleteLog: the keys that must be deleted on one server, in a file.
//
//   empty --append()--> has records --read() reaches the end--> empty
//   any   --overflow, damage, a failed write--> lost
//   lost  --restart()--> has a Flush record          lost --an operator removes the file--> empty
//
// A log is pending unless it is empty. Several processes may have the file open, as they do during
// an upgrade in place; locks on the file keep them apart.
//
// Errors:  each text names the path.
// Threads: any, but refresh() is for the control thread, and only a claim's holder may replay.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/fd.h"
#include "core/base/result.h"
#include "proxy/backend/deletes/delete_stats.h"
#include "proxy/backend/deletes/record_index.h"
#include "proxy/backend/options.h"

namespace kvferry::backend {

/// Returns the path of the log of `server`. It does not depend on the names of the pool and the
/// server, so renaming them loses nothing.
std::string delete_log_path(const PoolOptions& pool, const placement::ServerOptions& server);

/// How much a log may hold, and what an append beyond that does.
struct LogLimit {
  std::uint64_t bytes_max = 0;
  bool refuses = false;  // The append fails and changes nothing. Otherwise the log is lost.
};

/// A pool that diverts keys refuses further writes, unless its file allows a flush.
LogLimit log_limit_of(const PoolOptions& pool);

class DeleteLog {
 public:
  /// Creates the file and its directories if they are missing. `on_pending` runs within the
  /// append() that makes the log pending, and must not use the log.
  static base::Result<std::shared_ptr<DeleteLog>> open(const std::string& path,
                                                       std::function<void()> on_pending);
  /// Does the same for a server that a pool has discovered, and so cannot refuse. Until refresh()
  /// can open the file, the log is lost. An empty file is removed with the log.
  static std::shared_ptr<DeleteLog> open_discovered(const std::string& path,
                                                    std::function<void()> on_pending);
  /// Predicts the outcome of open(), and changes nothing.
  static base::Result<void> check(const std::string& path);
  DeleteLog(const DeleteLog&) = delete;
  DeleteLog& operator=(const DeleteLog&) = delete;
  ~DeleteLog();

  /// Costs a system call while another process has the file open, and otherwise two loads.
  bool is_pending() const noexcept {
    // Read the size before the flag, because refresh() writes them in the opposite order.
    return (is_shared_ && has_file_changed()) || is_pending_;
  }
  /// Adds those of the packed `records` that do not await their replay already, without waiting for
  /// the disk. If the write fails, the log is lost. Returns false if `limit` refuses them.
  bool append(std::string_view records, const LogLimit& limit);
  /// Adds the records of `other`, beyond any limit. If that log has lost some, this one is lost
  /// too.
  void inherit(const DeleteLog& other);

  /// Syncs the file, and notices what other processes have done to it. Call it about once a second.
  /// It fails if the file was removed and cannot be created again.
  base::Result<void> refresh();
  /// Returns why the log is lost, or nothing if it is not.
  std::optional<std::string> loss() const;
  void lose(std::string reason);

  /// Tries to become the only replayer. restart() and read() require that, and release() ends it.
  bool claim();
  void release();
  /// Replaces a lost log with one that begins with a flush.
  base::Result<void> restart();
  /// Returns up to `bytes_max` bytes that follow the first `confirmed` bytes of records, or nothing
  /// if the log is lost. If no bytes follow, it empties the log.
  std::optional<std::string> read(std::uint64_t confirmed, std::size_t bytes_max);
  void count_replayed(std::size_t count);

  const std::string& path() const { return path_; }
  DeleteStats figures() const;

 private:
  class Guard;

  DeleteLog(std::string path, base::Fd file, std::function<void()> on_pending);

  bool has_file_changed() const noexcept;

  // These require a Guard. Their offsets and sizes include the header.
  /// Returns 0 or an errno value.
  int truncate(std::uint64_t size);
  bool awaits_replay(std::string_view record) const;
  /// Updates the members from the file, and returns its size, or 0 if the log is lost.
  std::uint64_t inspect();
  void discard(std::string reason);

  base::Result<void> follow_path();

  std::string path_;
  base::Fd file_;  // Once it is set, its number never changes, so using it needs no lock.
  bool is_discovered_ = false;
  std::function<void()> on_pending_;
  std::atomic<bool> is_pending_{false};
  std::atomic<bool> is_shared_{false};
  std::atomic<bool> needs_sync_{false};
  std::atomic<bool> is_claimed_{false};
  mutable std::mutex mutex_;  // Guards the file's content and the members below.
  RecordIndex index_;
  std::uint64_t read_to_ = 0;  // The present replay may have deleted the keys before this offset.
  std::optional<std::string> loss_;
  bool is_loss_unrecorded_ = false;  // The file could not even be truncated.
  DeleteStats counts_;
};

}  // namespace kvferry::backend
