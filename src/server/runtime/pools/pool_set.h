// PoolSet: the control thread's side of all backend pools, whether the configuration or a script
// defines them.
// A snapshot is an immutable version of one pool's servers and settings, which the workers use. A
// layout lists the servers that a pool has discovered, for example from Redis Cluster.
//
// A reload calls prepare(), which may fail and changes nothing, then commit(), publishes the
// snapshots, and calls start().
//
// Threads: control.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "config/model.h"
#include "core/base/result.h"
#include "core/protocol/redis_commands/extra_commands.h"
#include "proxy/front/resp_options.h"
#include "proxy/pool/snapshot.h"
#include "server/runtime/control_context.h"
#include "server/runtime/pools/password_files.h"
#include "server/runtime/pools/pool_keeper.h"
#include "server/runtime/pools/publish_batcher.h"
#include "server/runtime/pools/redis_server_info.h"
#include "server/runtime/scripts/script_pools.h"

namespace kvferry::runtime {

class PoolSet {
 public:
  using Keepers = std::map<std::string, std::unique_ptr<PoolKeeper>>;

  /// `publish` is called when the workers need new snapshots, once for each batch of changes.
  /// `control` must outlive the set.
  PoolSet(const ControlContext& control, std::function<void()> publish);

  /// Builds the pools of `model`. Backends that remain keep their address and health.
  base::Result<Keepers> prepare(const config::Model& model);
  /// Replaces the configured pools with `keepers`, which prepare() returned for `model`.
  void commit(Keepers keepers, const config::Model& model);
  /// Starts the DNS lookups and health checks of the committed pools.
  void start();
  /// Returns true while the first lookup of a backend's name has no outcome.
  bool is_resolving() const;
  /// Returns true while a pool waits briefly for its first layout. That ends with a publication.
  bool awaits_first_layout() const;

  /// Opens the Redis pools that scripts ask for, and publishes them.
  base::Result<void> open_script_pools(const ScriptPools::RequestedPools& pools);
  /// Closes the pools that no script uses any longer.
  void sweep_script_pools();
  /// Gives new connections, to servers and from clients, the current content of the password files.
  void poll_password_files();
  const PasswordFiles& password_files() const { return password_files_; }

  // Workers report these. A pool that no longer exists is ignored.
  void on_backend_down(const std::string& pool, const std::string& label);
  void on_connection_lost(const std::string& pool, const std::string& label);
  void on_backend_failed(const std::string& pool, const std::string& label,
                         const backend::Failure& failure);
  void on_layout_outdated(const std::string& pool, const std::string& label,
                          const std::string& error);

  /// Asks Redis servers that are new or have moved for their version and commands.
  void query_redis_servers();
  /// Adds what the servers of `pool` have reported to `options`, if it is a Redis pool.
  void describe_redis_servers(const std::string& pool, front::RespOptions& options) const;
  /// Gives a listener of routes the commands of all its `pools`, and the lowest of their versions.
  void describe_routed_servers(const std::set<std::string>& pools, front::RespOptions& options);

  std::vector<std::shared_ptr<const pool::PoolSnapshot>> snapshots() const;
  /// Returns the configured pools that have backends. The reference stays valid across reloads.
  const Keepers& configured() const { return keepers_; }
  /// Returns those pools, and then the Redis pools of scripts.
  std::vector<const PoolKeeper*> all() const;

  /// Returns the keeper of a configured pool or of a script's pool, or null.
  const PoolKeeper* keeper_of(const std::string& pool) const { return find(pool); }

 private:
  PoolKeeper* find(const std::string& pool) const;

  PublishBatcher batcher_;
  PoolKeeper::Context context_;
  Keepers keepers_;
  redis::ExtraCommandTable commands_;
  std::map<std::string, std::unique_ptr<RedisServerInfo>>
      server_infos_;  // One for each Redis pool.
  ScriptPools script_pools_;
  PasswordFiles password_files_;
};

}  // namespace kvferry::runtime
