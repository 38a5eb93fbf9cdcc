// PoolKeeper: the control thread's side of one pool. It knows which servers the pool has, and
// builds the snapshot for the workers.
// A snapshot is an immutable version of the pool's servers and settings. A layout lists the shards
// and servers that were discovered, for example from Redis Cluster or Sentinel.
//
// The servers come from the configuration, or from each layout of a LayoutKeeper. A ServerKeeper
// follows the address and the health of each one.
//
// Threads: control.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <vector>

#include "core/base/result.h"
#include "core/pubsub/subscription_counts.h"
#include "proxy/pool/diversion.h"
#include "proxy/pool/snapshot.h"
#include "server/runtime/pools/demotion_check.h"
#include "server/runtime/pools/keeper_context.h"
#include "server/runtime/pools/layout_keeper.h"
#include "server/runtime/pools/server_keeper.h"

namespace kvferry::runtime {

class PoolKeeper {
 public:
  using Context = KeeperContext;

  /// `before` is the keeper of the same pool in the configuration so far, or null. The pool keeps
  /// its last layout, and servers that stay keep address and health. Without `before`, the pool may
  /// start from the layout and the addresses of `sibling`, a pool that goes on running.
  static base::Result<std::unique_ptr<PoolKeeper>> make(const Context& context,
                                                        const backend::PoolOptions& options,
                                                        const PoolKeeper* before,
                                                        const PoolKeeper* sibling = nullptr);
  PoolKeeper(const PoolKeeper&) = delete;
  PoolKeeper& operator=(const PoolKeeper&) = delete;

  /// Starts the DNS lookups and puts the pool's limits into force. make() does neither, because a
  /// configuration that is then rejected must have no effect.
  void start();
  /// Returns true while the first layout, or the first lookup of a backend's name, has no outcome.
  bool is_resolving() const;
  /// Returns true while a new pool with a topology source cannot serve yet, but for no longer than
  /// LayoutKeeper::kStartWait. The keeper publishes when that ends.
  bool awaits_first_layout() const;
  /// Returns true if a pool with `options` could start from this pool's layout.
  bool leads_to(const backend::PoolOptions& options) const {
    return layouts_ != nullptr && layouts_->leads_to(options);
  }
  /// Returns the current state of the pool. The first call after a change builds the snapshot, so
  /// any number of changes before that cost one placement.
  const std::shared_ptr<const pool::PoolSnapshot>& snapshot() const;
  /// Returns the options as they are configured. snapshot() has the current servers.
  const backend::PoolOptions& options() const { return options_; }
  /// Returns null for a pool with a fixed list of servers.
  const LayoutStatus* layout_status() const {
    return layouts_ == nullptr ? nullptr : &layouts_->status();
  }
  /// Returns how often the backend called `label` was ejected.
  std::uint64_t ejections(const std::string& label) const;
  /// Returns when that backend was last ejected, or the epoch if it never was.
  base::WallTime ejected_at(const std::string& label) const;
  /// Returns why and since when that backend is down, or nothing if it is up or unknown.
  std::optional<Outage> outage(const std::string& label) const;
  /// Returns whether that backend gets regular health checks.
  bool is_watched(const std::string& label) const;
  /// Returns that backend's delete log, or null.
  std::shared_ptr<backend::DeleteLog> delete_log(const std::string& label) const;

  /// Ejects the backend called `label` on an operator's command, whatever its health. It gets no
  /// new requests, and those in flight have `grace` to finish. Returns false if there is no such
  /// backend.
  bool take_out(const std::string& label, base::Millis grace);
  /// Returns that backend to service.
  bool let_in(const std::string& label);

  /// A worker saw the failure that took a backend down.
  void on_down(const std::string& label);
  /// A connection failed: its name may mean another address now, or its shard another primary.
  void on_failed(const std::string& label, const backend::Failure& failure);
  /// A backend has replied with `error`, such as MOVED or READONLY. Without an error, a worker
  /// merely needs a recent layout.
  void on_layout_outdated(const std::string& label, std::string_view error);
  /// A Redis backend has reported its `mode`: standalone, cluster or sentinel.
  void on_server_mode(const std::string& label, std::string_view mode);

 private:
  using Servers = std::vector<std::unique_ptr<ServerKeeper>>;
  /// A server with the same identity keeps its state across a reload or a new layout.
  using Identity = std::tuple<std::uint16_t, bool, std::string, std::string>;

  static Identity identity_of(const placement::ServerOptions& server) {
    return {server.port, server.is_unix, server.host, server.name};
  }

  PoolKeeper(Context context, backend::PoolOptions options);

  base::Result<void> open_tls();
  base::Result<void> fill_servers(const PoolKeeper* before, const PoolKeeper* sibling);
  void follow_layout(bool is_urgent);
  void flush_gainers(const std::vector<ServerKeeper*>& added, bool has_only_grown);
  base::Result<void> make_snapshot() const;
  base::Result<void> open_logs();
  void take_over_outages(const PoolKeeper& before);
  std::string shard_name(std::size_t index) const;
  base::Result<void> add_delete_logs(pool::PoolSnapshot& snapshot) const;
  base::Result<void> add_diversion(pool::PoolSnapshot& snapshot,
                                   const std::vector<bool>& is_live) const;
  void on_settled() const { context_.publish_soon(); }
  std::vector<pool::SnapshotShard> make_shards() const;
  std::vector<bool> find_live_shards(std::size_t shard_count) const;
  void log_hint(const std::string& label, std::string_view hint);
  void add_server(std::unique_ptr<ServerKeeper> server);
  ServerKeeper* find(const std::string& label) const;
  const ServerKeeper* find_same(const placement::ServerOptions& server) const;

  Context context_;  // Its publishing functions also mark the snapshot as stale.
  backend::PoolOptions options_;
  DemotionCheck demotions_{context_, options_};
  net::TlsContextPtr tls_;
  std::shared_ptr<backend::ConnectRate> connect_rate_;
  std::shared_ptr<pool::RedisShared> redis_;                         // Of a Redis pool.
  std::shared_ptr<pubsub::SharedSubscriptionCounts> subscriptions_;  // Of a Redis pool.
  std::unique_ptr<LayoutKeeper> layouts_;  // Null for a fixed list of servers.
  Servers servers_;                        // In the order of the snapshot.
  std::unordered_map<std::string, ServerKeeper*> by_label_;
  std::multimap<Identity, std::size_t> by_identity_;  // Indexes into servers_.
  std::set<std::string_view> logged_hints_;           // String literals.
  // snapshot() keeps these up to date.
  mutable std::shared_ptr<const pool::PoolSnapshot> snapshot_;
  mutable std::vector<bool> is_live_;  // The shards in the placement of snapshot_.
  mutable bool is_snapshot_stale_ = false;
  mutable pool::Settling settling_;
  mutable net::Timer settle_timer_{net::Timer::Callback::to<&PoolKeeper::on_settled>(this)};
};

}  // namespace kvferry::runtime
