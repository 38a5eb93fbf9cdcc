#include "config/routes/move_rules.h"

#include <fmt/format.h>
#include <string_view>

#include "proxy/route/route_spec.h"

namespace kvferry::config {
namespace {

constexpr std::string_view kMovePoolHint =
    "name pools of servers with a hash, and use the warm one nowhere else";

bool share_a_database(const PoolConfig& one, const PoolConfig& other) {
  const backend::RedisOptions& first = one.options.redis;
  const backend::RedisOptions& second = other.options.redis;
  return !one.is_redis() || !other.is_redis() ||
         (first.db_base < second.db_base + second.databases &&
          second.db_base < first.db_base + first.databases);
}

const placement::ServerOptions* find_shared_server(const PoolConfig& one, const PoolConfig& other) {
  for (const placement::ServerOptions& own : one.options.servers) {
    for (const placement::ServerOptions& theirs : other.options.servers) {
      if (own.host == theirs.host && own.port == theirs.port) {
        return &own;
      }
    }
  }
  return nullptr;
}

std::optional<MoveObstacle> find_neighbour(const Model& model, const PoolConfig& warm,
                                           std::string_view cold) {
  for (const PoolConfig& other : model.pools) {
    const placement::ServerOptions* const server = find_shared_server(warm, other);
    if (server == nullptr || other.name == warm.name || other.name == cold ||
        !share_a_database(warm, other)) {
      continue;
    }
    const bool can_part =
        warm.is_redis() && warm.options.redis.db_base != other.options.redis.db_base;
    return MoveObstacle{
        fmt::format("it shares the server {}{} with pool '{}', whose keys the move would take",
                    server->label, warm.is_redis() ? " and a database" : "", other.name),
        can_part ? "limit each of these pools to its own databases, as with databases: 1"
                 : "give that pool servers or a database of its own first"};
  }
  return std::nullopt;
}

}  // namespace

std::optional<MoveObstacle> find_move_obstacle(const Model& model, const PoolConfig& pool,
                                               std::ptrdiff_t references) {
  bool is_cold = false;
  std::optional<std::string_view> own_cold;  // It is set if `pool` is the warm one.
  for (const RouteConfig& entry : model.process.routes) {
    route::for_each_route(entry.spec, [&](const route::RouteSpec& spec) {
      if (!spec.fill.moves || spec.children.size() != 2) {
        return;
      }
      is_cold = is_cold || spec.children[0].pool_name == pool.name;
      if (spec.children[1].pool_name == pool.name) {
        own_cold = spec.children[0].pool_name;
      }
    });
  }
  const auto because = [](const char* reason) {
    return MoveObstacle{reason, std::string(kMovePoolHint)};
  };
  if (!is_cold && !own_cold) {
    return std::nullopt;
  }
  if (!pool.has_servers() || pool.is_ring()) {
    return because("it is not a pool of servers");
  }
  if (pool.options.placement.distribution == placement::DistributionKind::Random) {
    return because("'distribution: random' gives a key no fixed server");
  }
  if (own_cold && (!pool.listeners.empty() || references > 1)) {
    return because("its own listener, or another route or pool that names it, would lose its keys");
  }
  return own_cold ? find_neighbour(model, pool, *own_cold) : std::nullopt;
}

}  // namespace kvferry::config
