// ScriptControl: the control thread's side of Lua scripts. It owns the configuration state, loads
// the scripts on all workers, and runs cron functions.
//
//   Idle --load--> Preparing (every worker runs the files) --all succeed--> committed, Idle
//                        \-------------------------------- one fails ----> aborted, Idle
//
// Threads: Only the control thread may use it, except for the statistics.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "config/model.h"
#include "core/base/log.h"
#include "core/base/result.h"
#include "core/net/loop.h"
#include "core/net/resolver.h"
#include "core/watch/hub.h"
#include "lua/config_state.h"
#include "server/runtime/fleet/placed_pools.h"
#include "server/runtime/scripts/script_addresses.h"
#include "server/runtime/worker/script_worker.h"

namespace kvferry::runtime {

class Worker;

class ScriptControl final : private lua::ConfigHost {
 public:
  /// The objects that this refers to must outlive the ScriptControl.
  struct Setup {
    config::LuaOptions options;
    const config::Model& model;  // The running configuration, whose pools scripts may name.
    std::size_t workers = 0;
    bool has_test_hooks = false;
    std::uint64_t failing_allocation = 0;  // ServerOptions::failing_allocation.
    net::Loop& loop;
    net::Resolver& resolver;
    watch::Hub& watch;
    base::Log& log;
    base::TextSink
        diagnostics;  // Receives failed reloads and memory profiles, as memcached prints them.
    std::function<bool(std::string_view words, std::string& out)> compose_stats;
    /// Opens Redis pools, and publishes them to the workers.
    std::function<base::Result<void>(const std::vector<lua::ConfigValue::RedisPool>&)> open_pools;
    /// Fails if the pools of a load must not replace those in force.
    std::function<base::Result<void>(const PlacedPools& pools)> check_pools;
    /// Runs when a load has come into force. `text` describes it, and holds no secret.
    std::function<void(const std::string& text, PlacedPools pools)> on_loaded;
    net::TlsMonitor* tls_monitor = nullptr;
  };
  explicit ScriptControl(Setup setup);
  ScriptControl(const ScriptControl&) = delete;
  ScriptControl& operator=(const ScriptControl&) = delete;

  ScriptShared& shared() { return shared_; }
  /// Runs the first load and waits for the workers. After an error the server cannot start.
  base::Result<void> load_first(const std::vector<std::unique_ptr<Worker>>& workers);
  /// Starts a reload, which finishes asynchronously. A call during a load queues one more.
  /// It keeps a reference to `workers` until then.
  void reload(const std::vector<std::unique_ptr<Worker>>& workers);
  /// Passes the outcome of the latest reload to `done`, at once unless that is still running.
  void await_reload(std::function<void(const base::Result<void>&)> done);
  /// Runs the cron functions that are due. Call it about ten times a second.
  void tick(const std::vector<std::unique_ptr<Worker>>& workers);

  struct Counts {
    std::uint64_t reloads = 0;  // Loads, the first included.
    std::uint64_t reload_fails = 0;
    std::uint64_t cron_runs = 0;
    std::uint64_t cron_fails = 0;
  };
  // Workers may call these to answer `stats`.
  Counts counts() const;
  const ScriptShared& shared() const { return shared_; }
  /// Returns the name and the sum of each user counter, in the order of their indexes.
  std::vector<std::pair<std::string, std::uint64_t>> user_counters() const;
  std::uint64_t active_request_limit() const;
  std::uint64_t buffer_memory_limit() const;

 private:
  struct Load;

  // lua::ConfigHost
  bool wants_messages() const override;
  void on_message(std::string_view text) override;
  void on_cron_error(std::string_view text) override;
  void on_warning(std::string_view line) override { setup_.diagnostics(line); }
  bool compose_stats(std::string_view words, std::string& out) override;
  lua::NamedPool::Kind find_pool(const std::string& name) const override;

  base::Result<std::shared_ptr<Load>> begin(std::size_t workers);
  void finish(const std::shared_ptr<Load>& load,
              const std::vector<std::unique_ptr<Worker>>& workers);
  void report_failure(const std::string& text);
  void write_event(std::string_view fields);

  Setup setup_;
  ScriptAddresses addresses_;
  ScriptShared shared_;
  lua::ConfigState config_;
  bool is_loading_ = false;
  bool is_reload_wanted_ = false;
  base::Result<void> reload_outcome_;
  std::vector<std::function<void(const base::Result<void>&)>> reload_waiters_;
  base::SteadyTime next_cron_{};

  mutable std::mutex stats_mutex_;  // Guards the members below, which workers read.
  Counts counts_;
  lua::LoadedScripts in_force_;  // Without files and value.
  std::vector<std::shared_ptr<const lua::UserCounters>> user_counters_;
};

}  // namespace kvferry::runtime
