#include "server/runtime/reload/move_pause.h"

#include <algorithm>

namespace kvferry::runtime {
namespace {

bool moves_keys(const config::Model& model) {
  bool is_found = false;
  for (const config::RouteConfig& entry : model.process.routes) {
    route::for_each_route(
        entry.spec, [&](const route::RouteSpec& spec) { is_found = is_found || spec.fill.moves; });
  }
  return is_found;
}

/// Returns whether `one` has a single server, and `several` has others, as when a proxy begins or
/// ceases to use `kvferry pool resize`. Both then lead to the same keys, but on different paths.
bool may_be_detour(const config::PoolConfig& one, const config::PoolConfig& several) {
  const auto is_single = [](const config::PoolConfig& pool) {
    return pool.options.servers.size() == 1 && !pool.has_topology();
  };
  // A cache with one server is more likely to replace that, and need not pause for it.
  return is_single(one) && several.has_servers() &&
         (!is_single(several) || !several.holds_cache()) &&
         std::ranges::none_of(several.options.servers, [&one](const auto& server) {
           const placement::ServerOptions& only = one.options.servers.front();
           return server.host == only.host && server.port == only.port;
         });
}

bool changes_detour(const config::Model& running, const config::Model& next) {
  return std::ranges::any_of(running.pools, [&next](const config::PoolConfig& before) {
    const config::PoolConfig* const after = next.find_pool(before.name);
    return after != nullptr && (may_be_detour(before, *after) || may_be_detour(*after, before));
  });
}

}  // namespace

std::unique_ptr<WorkerPause> pause_for_move(const config::Model& running, const config::Model& next,
                                            const WorkerSet& workers, base::Log& log) {
  if (!moves_keys(running) && !moves_keys(next) && !changes_detour(running, next)) {
    return nullptr;
  }
  auto pause = std::make_unique<WorkerPause>(workers, next.process.takeover_timeout);
  const auto settled = pause->settle();
  if (const auto parked = pause->park_blocked(); !settled || !*settled || !parked || !*parked) {
    log.write(base::LogLevel::Warning, "app",
              "a request or a transaction has not ended within takeover_timeout; a write that is "
              "still in flight may reach the old server of a moved key");
  }
  return pause;
}

}  // namespace kvferry::runtime
