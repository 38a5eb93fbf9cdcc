// RedisOperations: runs the KVFERRY subcommands that need the control thread, such as listing
// pools, ejecting a server and reloading.
//
// Threads: Only the control thread may use it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "config/model.h"
#include "server/runtime/management/redis_management.h"
#include "server/runtime/pools/pool_keeper.h"
#include "server/runtime/worker/worker.h"
#include "server/stats/stats_registry.h"

namespace kvferry::runtime {

class RedisOperations {
 public:
  using Keepers = std::map<std::string, std::unique_ptr<PoolKeeper>>;

  /// The references must outlive this object.
  struct Setup {
    const config::Model& model;
    const Keepers& keepers;
    stats::StatsRegistry& registry;
    const std::vector<std::unique_ptr<Worker>>& workers;
    /// Reloads the configuration and returns the error text, which is empty after a success.
    std::function<std::string()> reload;
  };
  explicit RedisOperations(Setup setup) : setup_(std::move(setup)) {}

  /// Answers `operation`. The reply is sent later if it needs data from the workers.
  void run(const RedisOperation& operation) const;

 private:
  using Words = std::vector<std::string>;

  void pools(const Words& words, resp::ReplyWriter& reply) const;
  void backends(const Words& words, resp::ReplyWriter& reply) const;
  void topology(const Words& words, resp::ReplyWriter& reply) const;
  template <typename Act>
  void act_on_server(const std::string& name, resp::ReplyWriter& reply, Act act) const;
  void eject(const Words& words, resp::ReplyWriter& reply) const;
  void drain(const Words& words, resp::ReplyWriter& reply) const;
  void admit(const Words& words, resp::ReplyWriter& reply) const;
  void show_config(const Words& words, resp::ReplyWriter& reply) const;
  void version(const Words& words, resp::ReplyWriter& reply) const;
  void reload(const Words& words, resp::ReplyWriter& reply) const;
  void list_lanes(const RedisOperation& operation) const;

  Setup setup_;
};

}  // namespace kvferry::runtime
