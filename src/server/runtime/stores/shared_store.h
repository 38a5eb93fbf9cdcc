// SharedStore: the embedded store that all workers share, with its clock, the near caches, the
// flash tier and the snapshot file for warm starts.
//
// Threads: the accessors and the objects that they return may be used from any thread. The other
// functions belong to the control thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "config/model.h"
#include "core/base/log.h"
#include "core/base/memory_budget.h"
#include "core/base/result.h"
#include "core/watch/hub.h"
#include "proxy/route/routes_shared.h"
#include "store/cache/snapshot_loader.h"
#include "store/cache/store.h"
#include "store/flash/log.h"
#include "store/local/near_stores.h"
#include "store/local/prefix_stats.h"
#include "store/local/snapshot_lock.h"
#include "store/local/store_clock.h"
#include "store/local/store_events.h"
#include "store/local/store_exchange.h"
#include "store/local/store_target.h"
#include "store/script/shared.h"

namespace kvferry::runtime {

class SharedStore {
 public:
  /// The references must outlive the store.
  struct Setup {
    const config::StoreOptions& options;  // Copied.
    std::size_t workers = 0;
    base::MemoryBudget& budget;
    watch::Hub& watch;
    base::Log& log;
    /// Polled while a snapshot is read or written. Returning true abandons it.
    std::function<bool()> is_interrupted;
  };

  /// `flash` is the result of open_flash_tier().
  explicit SharedStore(const Setup& setup, std::unique_ptr<flash::Log> flash = nullptr);
  SharedStore(const SharedStore&) = delete;
  SharedStore& operator=(const SharedStore&) = delete;

  /// Reserves the snapshot's path if a reload moves it, and returns null otherwise. It fails if the
  /// snapshot could not be written there, or would replace a file.
  base::Result<std::unique_ptr<local::SnapshotLock>> prepare(
      const config::StoreOptions& options) const;
  /// Applies the options that a reload may change: the memory limit and those of the snapshot and
  /// the flash tier, which the first call starts. `lock` is the result of prepare().
  void configure(const config::StoreOptions& options,
                 std::unique_ptr<local::SnapshotLock> lock = nullptr);
  /// Fills the store from the snapshot, if one is configured and exists. Call this before the
  /// workers start, so that no client sees a half-filled store. The file keeps its name, so a start
  /// that fails leaves it for the next one.
  base::Result<void> load_snapshot();
  /// Renames the file that load_snapshot() found, so that no later start reads outdated items. Call
  /// this as the last step of the start that can fail. Further calls do nothing.
  base::Result<void> retire_snapshot();
  /// Writes the snapshot, if one is configured, and logs the outcome. Call this after the workers
  /// have ended.
  base::Result<void> save_snapshot();
  /// Logs a warning if a snapshot or a predecessor had items whose values are not in the flash
  /// tier.
  void report_lost_flash_items(const store::SnapshotCounts& counts) const;
  /// Reclaims expired items. Call this about every 100 ms.
  void maintain();

  // An upgrade in place passes the snapshot's lock on, and neither reads nor writes the file.

  /// Returns -1 if this process holds no lock.
  int snapshot_lock_descriptor() const;
  /// Gives up the snapshot and the flash files to a successor. save_snapshot() then does nothing.
  void leave_files();
  /// Replaces load_snapshot(). prepare() then treats the predecessor's `path` as the current one.
  void expect_snapshot_lock(const std::string& path) { options_.snapshot = path; }
  /// Takes over the predecessor's lock, unless `descriptor` is -1. Call this before configure().
  void adopt_snapshot_lock(int descriptor);

  store::Store& items() { return items_; }
  /// Returns null without a flash tier.
  flash::Log* flash() { return flash_.get(); }
  local::StoreClock& clock() { return clock_; }
  const base::MemoryBudget* budget() const { return scripts_.budget; }
  local::PrefixStats& prefixes() { return prefixes_; }
  local::NearStores& near_stores() { return near_stores_; }
  local::StoreExchange& exchange() { return exchange_; }
  route::RoutesShared& routes() { return routes_; }
  /// Returns the options for each worker's StoreTarget. Only the control thread may call this.
  local::StoreTargetOptions target_options();

 private:
  enum class Found : std::uint8_t { Nothing, Read, Unreadable };

  base::Result<std::unique_ptr<local::SnapshotLock>> await_lock() const;
  base::Result<void> start_empty(const base::Error& error);

  config::StoreOptions options_;
  watch::Hub& watch_;
  base::Log& log_;
  std::function<bool()> is_interrupted_;
  std::unique_ptr<local::SnapshotLock> snapshot_lock_;
  Found found_ = Found::Nothing;  // The file that has yet to be retired.
  local::EvictionReport eviction_report_;
  local::StoreClock clock_;
  local::PrefixStats prefixes_;
  std::unique_ptr<flash::Log> flash_;  // It outlives the stores.
  bool has_started_flash_ = false;
  store::Store items_;
  local::NearStores near_stores_;
  local::StoreExchange exchange_;
  script::Shared scripts_;
  route::RoutesShared routes_;
};

}  // namespace kvferry::runtime
