#include "server/embed/dispatcher_set.h"

#include <algorithm>
#include <fmt/format.h>
#include <string_view>
#include <utility>

#include "config/syntax/address_text.h"

namespace kvferry::embed {
namespace {

/// Returns why `pool` cannot use a dispatcher that speaks `protocol`, or nothing if it can.
std::string_view find_obstacle(const runtime::Configuration& configuration,
                               const config::PoolConfig& pool, Protocol protocol) {
  if (pool.is_redis() != (protocol == Protocol::Redis)) {
    return "it speaks the other protocol";
  }
  if (pool.has_topology()) {
    return "the pool discovers its servers; use a fixed list";
  }
  if (pool.options.tls) {
    return "it does not speak TLS; remove the pool's 'tls'";
  }
  if (pool.options.redis.auth_mode == backend::AuthMode::Passthrough) {
    return "it does not check passwords; remove 'auth_mode: passthrough'";
  }
  const auto& node = configuration.node;
  if (node && node->convergence.is_on && node->store_name() == pool.name) {
    return "'convergence: on' needs Redis, memcached or the embedded store to keep the version of "
           "each key; write convergence: off, or use one of those";
  }
  return {};
}

}  // namespace

base::Result<void> DispatcherSet::add(CallbackThread& thread, const std::string& name,
                                      std::shared_ptr<Dispatcher> dispatcher) {
  if (dispatcher == nullptr) {
    return base::Error(base::ErrorCode::InvalidInput, "the dispatcher '" + name + "' is null");
  }
  auto port = DispatcherPort::open(thread, std::move(dispatcher));
  if (!port) {
    return std::move(port).error();
  }
  ports_.emplace(name, std::move(port).value());
  return {};
}

base::Result<void> DispatcherSet::resolve(runtime::Configuration& configuration) const {
  for (config::PoolConfig& pool : configuration.model.pools) {
    for (placement::ServerOptions& server : pool.options.servers) {
      if (!server.is_unix || !server.host.starts_with(config::kDispatcherPrefix)) {
        continue;
      }
      const std::string name = server.host.substr(config::kDispatcherPrefix.size());
      const auto port = ports_.find(name);
      if (port == ports_.end()) {
        return base::Error(base::ErrorCode::InvalidInput,
                           fmt::format("pool '{}': there is no dispatcher '{}'; a program that "
                                       "embeds kvferry must provide it in Options::dispatchers",
                                       pool.name, name));
      }
      const std::string_view obstacle = find_obstacle(configuration, pool, port->second.protocol());
      if (!obstacle.empty()) {
        return base::Error(
            base::ErrorCode::Unsupported,
            fmt::format("pool '{}' cannot use the dispatcher '{}': {}", pool.name, name, obstacle));
      }
      server.host = port->second.path();
    }
  }
  return {};
}

void DispatcherSet::configure(const config::Model& model) const {
  for (const auto& [name, port] : ports_) {
    base::Millis longest{0};
    for (const config::PoolConfig& pool : model.pools) {
      const auto& servers = pool.options.servers;
      if (std::ranges::count(servers, port.path(), &placement::ServerOptions::host) != 0) {
        longest = std::max(longest, pool.options.timeout.value_or(base::Millis::max()));
      }
    }
    port.set_timeout(longest == base::Millis::max() ? base::Millis(0) : longest);
  }
}

}  // namespace kvferry::embed
