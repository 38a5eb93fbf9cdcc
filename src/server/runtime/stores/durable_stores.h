// DurableStores: the databases of all pools with `durable`, across reloads and upgrades.
//
// Threads: control.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "core/base/log.h"
#include "core/base/result.h"
#include "server/runtime/reload/config_source.h"
#include "server/runtime/reload/plan.h"
#include "server/runtime/stores/shared_store.h"

namespace kvferry::admin {
class AdminServer;
}

namespace kvferry::runtime {

class DurableStores {
 public:
  /// Both must outlive this object. The databases take their time from the clock of `store`.
  DurableStores(SharedStore& store, base::Log& log) : store_(store), log_(log) {}
  ~DurableStores() { close(); }
  DurableStores(const DurableStores&) = delete;
  DurableStores& operator=(const DurableStores&) = delete;

  /// Chooses the databases of `wanted`. It opens the new ones, unless a predecessor still has them.
  /// The running databases are not affected.
  base::Result<void> prepare(const Configuration& wanted, bool has_predecessor);
  /// Call this only after prepare() with a predecessor, once that has released the databases.
  base::Result<void> open_prepared();
  /// Makes the prepared databases the running ones.
  void commit(const Configuration& running);
  const DurablePlans& by_pool() const { return running_; }

  /// Unlocks all directories for a successor. Requests wait until maintain() or close().
  void release();
  /// Closes unused databases and reopens released ones. Call this about every 100 ms, but
  /// not after release() unless the upgrade has failed.
  void maintain();
  /// Closes all databases for good.
  void close();
  /// Fails if a database could not bring all its data to the disk when it was closed.
  base::Result<void> close_result() const;

 private:
  struct Known {
    std::shared_ptr<durable::Database> database{};
    std::uint64_t memory_bytes = 0;
  };

  base::Result<void> open(durable::Database& database);

  SharedStore& store_;
  base::Log& log_;
  std::map<std::string, Known> known_;  // By canonical path, including removed ones.
  DurablePlans prepared_;
  DurablePlans running_;
  bool has_committed_ = false;
  bool is_released_ = false;
  base::LogThrottle reopen_throttle_;
};

/// Adds POST /backup. `stores` must outlive `server`.
void add_backup_route(admin::AdminServer& server, const DurableStores& stores);

}  // namespace kvferry::runtime
