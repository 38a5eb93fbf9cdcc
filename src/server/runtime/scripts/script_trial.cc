#include "server/runtime/scripts/script_trial.h"

#include <chrono>
#include <memory>
#include <string_view>
#include <utility>

#include "core/base/memory_budget.h"
#include "core/call/target.h"
#include "lua/config_state.h"
#include "lua/worker_state.h"
#include "proxy/route/routes_shared.h"
#include "server/runtime/scripts/named_pool_kind.h"
#include "store/cache/store.h"
#include "store/local/near_stores.h"
#include "store/local/store_target.h"

namespace kvferry::runtime {
namespace {

/// Stands in for the server. No request is sent during a trial, so its targets serve none.
class TrialHost final : public lua::ConfigHost, public lua::PoolMaker, public lua::ScriptEvents {
 public:
  TrialHost(const config::Model& model, std::vector<std::string>& warnings)
      : model_(model), warnings_(warnings) {}

  bool wants_messages() const override { return false; }
  bool wants_requests() const override { return false; }
  void on_message(std::string_view /*text*/) override {}
  void on_request(std::string_view /*line*/) override {}
  void on_cron_error(std::string_view /*text*/) override {}
  void on_script_error(std::string_view text, std::string_view /*traceback*/) override {
    warnings_.emplace_back(text);
  }
  void on_warning(std::string_view line) override {
    warnings_.emplace_back(line.substr(0, line.find('\n')));
  }
  bool compose_stats(std::string_view /*words*/, std::string& /*out*/) override { return true; }

  lua::NamedPool::Kind find_pool(const std::string& name) const override {
    return named_pool_kind(model_, name);
  }
  call::Target& find_pool(const std::string& /*name*/) override { return target_; }
  call::Target* find_ring(const ring::LevelOverride& /*levels*/) override { return &target_; }
  std::unique_ptr<call::Target> make_pool(const lua::ConfigValue::Pool& /*pool*/) override {
    return std::make_unique<call::Target>();
  }

 private:
  const config::Model& model_;
  std::vector<std::string>& warnings_;
  call::Target target_;
};

}  // namespace

base::Result<void> try_scripts(const config::LuaOptions& options, const config::Model& model,
                               net::Loop& loop, net::TlsMonitor& tls_monitor,
                               std::vector<std::string>& warnings) {
  TrialHost host(model, warnings);
  const auto argument = lua::StartArgument::parse(options.argument ? &*options.argument : nullptr);
  lua::ConfigState configuration({.files = options.files,
                                  .start_argument = argument,
                                  .host = &host,
                                  .limits = {},
                                  .tls_monitor = &tls_monitor});
  base::Result<lua::LoadedScripts> loaded = configuration.load(loop.now());
  if (!loaded) {
    return std::move(loaded).error();
  }
  lua::ScriptLoad load;
  load.files = std::move(loaded->files);
  load.value = std::move(loaded->value);
  load.vm_limits = loaded->vm_limits;
  load.user_counters = loaded->user_counters;

  base::MemoryBudget budget(model.process.memory_limit_bytes);
  call::CallPool calls(budget);
  store::Store items(store::StoreConfig{});
  local::StoreTarget store(items, budget, {});
  local::NearStores near_stores(model.process.store.item_bytes_max);
  const auto routes = std::make_unique<route::RoutesShared>();
  lua::ScriptStats stats;
  lua::NameCounts names;
  lua::WorkerState worker({.loop = loop,
                           .calls = calls,
                           .local = store,
                           .pools = host,
                           .events = host,
                           .stats = stats,
                           .names = names,
                           .start_argument = argument,
                           .limits = {},
                           .clock = &store,
                           .near_stores = &near_stores,
                           .routes = routes.get()});
  base::Result<void> prepared = worker.prepare(load);
  worker.abort();
  return prepared;
}

base::Result<std::shared_ptr<const lua::ConfigValue>> load_script_pools(
    const config::LuaOptions& options, const config::Model& model) {
  struct Trial {
    Trial(const config::LuaOptions& lua, const config::Model& pools)
        : host(pools, warnings),
          state(
              {.files = lua.files,
               .start_argument = lua::StartArgument::parse(lua.argument ? &*lua.argument : nullptr),
               .host = &host,
               .limits = {}}) {}

    std::vector<std::string> warnings;
    TrialHost host;
    lua::ConfigState state;
    lua::ConfigValue value;
  };
  const auto trial = std::make_shared<Trial>(options, model);
  base::Result<lua::LoadedScripts> loaded = trial->state.load(std::chrono::steady_clock::now());
  if (!loaded) {
    return std::move(loaded).error();
  }
  trial->state.settle();
  trial->value = std::move(loaded->value);
  return std::shared_ptr<const lua::ConfigValue>(trial, &trial->value);
}

}  // namespace kvferry::runtime
