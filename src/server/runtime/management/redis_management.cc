#include "server/runtime/management/redis_management.h"

#include <utility>

#include "core/protocol/redis_commands/command_table.h"
#include "server/stats/redis_info.h"

namespace kvferry::runtime {

RedisManagement::RedisManagement(Setup setup)
    : setup_(std::move(setup)),
      clients_max_(setup_.clients.max()),
      figures_(setup_.registry, setup_.store) {}

void RedisManagement::info(const front::RespOptions& asker, const front::Reach& reach,
                           const std::vector<backend::LatencyMonitor>& monitors,
                           std::span<const std::string_view> names, std::string& out) {
  stats::compose_redis_info({.registry = setup_.registry,
                             .figures = figures_,
                             .store = setup_.store,
                             .budget = setup_.budget,
                             .clients = setup_.clients,
                             .console = console_,
                             .rates = rates_,
                             .workers = setup_.workers,
                             .io_engine = setup_.io_engine(),
                             .asker = asker,
                             .monitors = monitors,
                             .reach = reach},
                            names, out);
}

stats::SettingsPlace RedisManagement::place_of(const front::RespOptions& asker) {
  return {.console = console_,
          .clients = setup_.clients,
          .clients_max = clients_max_,
          .store = setup_.store,
          .log = setup_.log,
          .asker = asker};
}

stats::RedisSettings RedisManagement::settings(const front::RespOptions& asker) {
  return stats::redis_settings(place_of(asker));
}

std::string RedisManagement::change_settings(const front::RespOptions& asker,
                                             const stats::RedisSettings& changes) {
  return stats::change_redis_settings(place_of(asker), changes);
}

std::vector<front::RedisHost::CommandLatency> RedisManagement::latencies() const {
  std::vector<front::RedisHost::CommandLatency> all;
  for (const auto& [id, command] : figures_.fronts().commands) {
    if (command.latency.total() != 0) {
      all.push_back({.command = redis::command(id).name, .latency = command.latency});
    }
  }
  return all;
}

}  // namespace kvferry::runtime
