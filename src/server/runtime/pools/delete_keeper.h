// DeleteKeeper decides when one server's delete log is replayed, and what follows its loss.
// DeleteLogs holds the open logs of the process, which outlast reloads.
//
// Threads: control.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "core/base/delegate.h"
#include "core/net/timer.h"
#include "proxy/backend/deletes/delete_log.h"
#include "proxy/backend/deletes/delete_replay.h"
#include "proxy/pool/snapshot.h"
#include "server/runtime/pools/keeper_context.h"

namespace kvferry::runtime {

class DeleteKeeper;

struct ServerLogs {
  std::shared_ptr<backend::DeleteLog> missed{};
  pool::PoolSnapshot::Leftovers leftovers{};  // Both are null unless the pool diverts keys.
};

class DeleteLogs {
 public:
  /// `loop` must outlive the workers, and must not run once this object is destroyed.
  explicit DeleteLogs(net::Loop& loop) : loop_(loop) {}

  /// Returns the logs of `server`, which are the same objects for as long as a pool uses them.
  /// `shard` is the lasting name of the shard of which it is the primary, or is empty.
  base::Result<ServerLogs> open(const backend::PoolOptions& pool,
                                const placement::ServerOptions& server, const std::string& shard);
  /// A keeper that was added is woken whenever a log becomes pending.
  void add(DeleteKeeper& keeper) { keepers_.insert(&keeper); }
  void remove(DeleteKeeper& keeper) { keepers_.erase(&keeper); }

 private:
  base::Result<std::shared_ptr<backend::DeleteLog>> open_log(const std::string& path,
                                                             bool is_discovered);
  void wake_keepers() const;

  net::Loop& loop_;
  std::map<std::string, std::weak_ptr<backend::DeleteLog>> logs_;
  std::size_t logs_in_use_ = 0;  // When the unused ones were last removed from logs_.
  std::set<DeleteKeeper*> keepers_;
};

class DeleteKeeper {
 public:
  using FindEndpoint = base::Delegate<std::optional<backend::Endpoint>()>;
  using OnReplayed = base::Delegate<void(const base::Result<void>&)>;

  /// The references outlive the keeper. The delegates run from the event loop.
  struct Setup {
    const KeeperContext& context;
    const backend::PoolOptions& options;
    const placement::ServerOptions& server;
    /// Returns nothing while the server must be left alone.
    FindEndpoint endpoint;
    /// Reports that the server has caught up with its log, or why an attempt has failed.
    OnReplayed on_replayed;
  };

  DeleteKeeper(const Setup& setup, ServerLogs logs);
  DeleteKeeper(const DeleteKeeper&) = delete;
  DeleteKeeper& operator=(const DeleteKeeper&) = delete;
  ~DeleteKeeper();

  /// The server has taken the name of the one with these logs, and so has missed the same writes.
  void succeed(const DeleteKeeper& other);
  void start();
  /// Returns whether the log is pending, in which case an attempt is now scheduled or running.
  bool wake();
  /// As wake(), but first abandons the running attempt, because the server has moved or returned.
  bool start_over();

  const std::shared_ptr<backend::DeleteLog>& log() const { return log_; }
  const pool::PoolSnapshot::Leftovers& leftovers() const { return leftovers_; }

 private:
  static constexpr base::Millis kSyncInterval{1000};
  static constexpr base::Millis kRetryInterval{200};

  bool may_flush() const;
  void inherit();
  void tick();
  void attempt();
  void on_end(const base::Result<void>& outcome);
  void report_loss();
  void report(base::LogLevel level, std::string_view what, std::string_view field,
              std::string_view value) const;

  Setup setup_;
  std::shared_ptr<backend::DeleteLog> log_;
  pool::PoolSnapshot::Leftovers leftovers_;
  ServerLogs inherited_;  // Null unless the server has just replaced another.
  std::unique_ptr<backend::DeleteReplay> replay_;
  net::Timer tick_timer_;
  net::Timer attempt_timer_;
  // These keep a lasting condition from being logged repeatedly.
  backend::DeleteStats reported_;
  std::string reported_failure_;
  bool has_reported_removal_ = false;
};

}  // namespace kvferry::runtime
