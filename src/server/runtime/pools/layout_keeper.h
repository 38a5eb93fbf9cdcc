// LayoutKeeper: runs the topology source of one pool, keeps its last good layout, and logs and
// counts the results.
// A layout lists the pool's shards with their primaries and replicas. The source discovers it, for
// example from Redis Cluster or Sentinel.
//
// Threads: control.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "core/base/clock.h"
#include "core/net/timer.h"
#include "proxy/backend/options.h"
#include "proxy/topology/layout.h"
#include "proxy/topology/source.h"
#include "server/runtime/pools/keeper_context.h"

namespace kvferry::runtime {

/// The results of a pool's refreshes. A reload keeps them.
struct LayoutStatus {
  std::uint64_t refreshes_ok = 0;
  std::uint64_t refreshes_failed = 0;
  std::uint64_t changes = 0;
  base::SteadyTime fresh_at{};  // The last good refresh, or the creation of the pool before that.
  std::string error;            // Why the latest refresh failed; empty if it succeeded.
  topology::SentinelCount sentinels;
};

class LayoutKeeper {
 public:
  /// How long the start of the process, or a request after a reload, waits for a pool's first
  /// layout.
  static constexpr base::Millis kStartWait{2000};
  static constexpr base::Millis kFailureLogInterval{10'000};

  /// The references outlive the keeper.
  struct Setup {
    const KeeperContext& context;
    const backend::PoolOptions& options;
    const net::TlsContextPtr& tls;
    /// Called after layout() has changed. `is_urgent` is true if some keys have another primary
    /// now.
    std::function<void(bool is_urgent)> on_change;
  };

  /// `before` is the keeper of the same pool before a reload, or null. Its layout stays in use if
  /// it belongs to the same deployment, except for the servers that the new options exclude.
  LayoutKeeper(Setup setup, const LayoutKeeper* before);
  LayoutKeeper(const LayoutKeeper&) = delete;
  LayoutKeeper& operator=(const LayoutKeeper&) = delete;

  /// Starts the first refresh and the periodic ones.
  void start();
  /// Asks the source for an early refresh.
  void refresh();
  /// Asks for one refresh, for which a worker waits.
  void confirm();
  /// Reports a worker's failed connection to the source.
  void on_server_failed(const placement::ServerOptions& server);

  /// Returns true if a pool with `options` could start from this keeper's layout.
  bool leads_to(const backend::PoolOptions& options) const;

  /// Returns null until the source has reported a layout.
  const std::shared_ptr<const topology::Layout>& layout() const { return layout_; }
  /// See PoolSnapshot::layout_checked_at. Each layout has an object of its own, so a worker sees
  /// the time of a refresh only together with its result.
  std::shared_ptr<const std::atomic<base::SteadyTime>> checked_at() const { return checked_at_; }
  const LayoutStatus& status() const { return status_; }
  /// Returns true until the first refresh has failed or kStartWait has passed, unless a whole
  /// layout came from before a reload.
  bool is_starting() const { return is_starting_; }
  bool has_refreshed() const { return has_refreshed_; }

 private:
  void on_layout(topology::Layout layout);
  void end_refresh();
  void on_success();
  void on_failure(std::string reason);
  void end_start_wait();
  topology::SourceMemory memory() const;

  Setup setup_;
  std::shared_ptr<const topology::Layout> layout_;
  std::shared_ptr<std::atomic<base::SteadyTime>> checked_at_ =
      std::make_shared<std::atomic<base::SteadyTime>>();
  topology::SourceMemory inherited_;
  LayoutStatus status_;
  bool is_starting_ = true;
  bool has_refreshed_ = false;  // This keeper's own source has reported a layout.
  net::Timer start_timer_;
  base::SteadyTime next_failure_log_{};
  std::uint64_t unlogged_failures_ = 0;
  bool logs_recovery_ = false;  // The log shows a failure as the latest result.
  std::unique_ptr<topology::Source> source_;
};

}  // namespace kvferry::runtime
