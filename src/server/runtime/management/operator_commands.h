// OperatorCommands: connects the commands that manage the server to its parts: memcached's
// `shutdown`, `refresh_certs` and similar commands, and Redis's INFO, CONFIG and KVFERRY.
//
// Threads: workers use memcache() and redis() concurrently. The callbacks of Setup always run on
// the control thread.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "config/model.h"
#include "core/net/tls_options.h"
#include "proxy/front/service.h"
#include "server/runtime/control_context.h"
#include "server/runtime/management/redis_management.h"
#include "server/runtime/management/redis_operations.h"
#include "server/runtime/pools/pool_set.h"
#include "server/runtime/stores/shared_store.h"
#include "server/runtime/worker/worker_set.h"
#include "server/stats/administration.h"
#include "server/stats/stats_registry.h"

namespace kvferry::runtime {

class OperatorCommands {
 public:
  /// The references must outlive this object.
  struct Setup {
    const ControlContext& control;
    const config::Model& model;  // The running configuration, which a reload replaces in place.
    stats::StatsRegistry& registry;
    SharedStore& store;
    front::ClientLimit& clients;
    const WorkerSet& workers;
    const PoolSet& pools;
    bool has_test_hooks = false;
    /// Reloads the configuration and returns the error text, which is empty after a success.
    std::function<std::string()> reload;
    std::function<void()> reload_certificates;
    std::function<void()> drain;
  };

  explicit OperatorCommands(const Setup& setup);
  OperatorCommands(const OperatorCommands&) = delete;
  OperatorCommands& operator=(const OperatorCommands&) = delete;

  /// Applies the options of the slow log and of MONITOR.
  void configure(const config::ProcessOptions& process);

  stats::Administration& memcache() { return memcache_; }
  RedisManagement& redis() { return redis_; }

 private:
  std::string refresh_certificates() const;

  net::Loop& loop_;
  const std::optional<net::TlsOptions> tls_;  // Set by memcached's -Z.
  const std::function<void()> reload_certificates_;
  stats::Administration memcache_;
  RedisOperations operations_;
  RedisManagement redis_;
};

}  // namespace kvferry::runtime
