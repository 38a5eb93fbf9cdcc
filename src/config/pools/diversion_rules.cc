#include "config/pools/diversion_rules.h"

#include <algorithm>
#include <fmt/format.h>
#include <vector>

namespace kvferry::config {
namespace {

using route::RouteKind;
using route::RouteSpec;

/// By default, a write stops waiting for a failover's child this long before it would time out.
constexpr base::Millis kFailoverMargin{250};

/// Where any server may hold a key, no server has a value that could be outdated by its absence.
bool has_lasting_owners(const PoolConfig& pool) {
  return pool.options.placement.distribution != placement::DistributionKind::Random;
}

bool gets_only_reads(const RouteSpec& parent, std::size_t child) {
  if (parent.kind == RouteKind::ReadWrite) {
    return child == 0;
  }
  return parent.kind == RouteKind::Commands && child < parent.commands.size() &&
         memcache::is_retrieval(parent.commands[child]);
}

/// Calls `visit(route, is_redis)` for `spec` and the routes below it that a write can reach.
template <typename Visit>
void for_each_writing_route(const RouteSpec& spec, bool is_redis, const Visit& visit) {
  visit(spec, is_redis);
  for (std::size_t i = 0; i < spec.children.size(); ++i) {
    if (!gets_only_reads(spec, i)) {
      for_each_writing_route(spec.children[i], is_redis != (spec.kind == RouteKind::Bridge), visit);
    }
  }
}

/// Returns how many leading children of `spec` own their keys. Children in a random order are equal
/// caches, of which none is a key's owner, and children with the same data divert nothing.
std::size_t count_owning_children(const RouteSpec& spec) {
  if (spec.kind == RouteKind::ZoneFailover) {
    return 1;
  }
  if (spec.kind != RouteKind::Failover || spec.failover.sticky != route::Sticky::Off ||
      spec.failover.has_same_data) {
    return 0;
  }
  return spec.failover.shuffles ? spec.failover.fixed_children : spec.children.size();
}

void add_stand_in(backend::DiversionOptions& diversion, const std::string& name, bool is_redis) {
  const backend::StandInPool stand_in{
      .name = name, .protocol = is_redis ? backend::Protocol::Redis : backend::Protocol::Memcached};
  if (std::ranges::count(diversion.stand_ins, stand_in) == 0) {
    diversion.stand_ins.push_back(stand_in);
  }
}

void add_failover(const RouteSpec& spec, bool is_redis, const std::string& pool,
                  backend::DiversionOptions& diversion) {
  bool follows_pool = false;
  for (std::size_t i = 0; i < spec.children.size(); ++i) {
    bool has_pool = false;
    for_each_writing_route(spec.children[i], is_redis,
                           [&](const RouteSpec& leaf, bool is_in_redis) {
                             if (leaf.kind == RouteKind::Pool && leaf.pool_name == pool) {
                               has_pool = true;
                             } else if (leaf.kind == RouteKind::Pool && follows_pool) {
                               diversion.by_failover = true;
                               add_stand_in(diversion, leaf.pool_name, is_in_redis);
                             }
                           });
    follows_pool = follows_pool || (has_pool && i < count_owning_children(spec));
  }
}

bool shares_database(const backend::PoolOptions& left, const backend::PoolOptions& right) {
  const auto is_same = [](const placement::ServerOptions& one,
                          const placement::ServerOptions& other) {
    return one.host == other.host && one.port == other.port;
  };
  return left.redis.db_base == right.redis.db_base &&
         std::ranges::find_first_of(left.servers, right.servers, is_same) != left.servers.end();
}

void refuse_flush_of_data(const Model& model, const PoolConfig& flushed, ProblemList& problems) {
  for (const PoolConfig& other : model.pools) {
    if (!other.holds_cache() && shares_database(flushed.options, other.options)) {
      problems.add({.code = "E-data",
                    .where = flushed.where,
                    .pool = flushed.name,
                    .key = "on_return",
                    .message = fmt::format("'on_return: flush' would empty pool '{}', which holds "
                                           "data in the same server and database",
                                           other.name),
                    .hint = "give the cache another 'redis_db', or remove the setting"});
    }
  }
}

}  // namespace

bool is_diverted_by_ejection(const PoolConfig& pool) {
  const backend::PoolOptions& options = pool.options;
  const bool is_as_in_twemproxy = pool.dialect != Dialect::Kvferry &&
                                  options.on_down == backend::OnDown::Rehash &&
                                  options.on_return == backend::OnReturn::Serve;
  return backend::diverts_keys(options) && has_lasting_owners(pool) && !is_as_in_twemproxy;
}

backend::DiversionOptions diversion_of(const Model& model, const PoolConfig& pool) {
  backend::DiversionOptions diversion{.by_ejection = is_diverted_by_ejection(pool)};
  if (diversion.by_ejection && !pool.options.gutter.pool.empty()) {
    add_stand_in(diversion, pool.options.gutter.pool, pool.is_redis());
  }
  for (const RouteConfig& entry : model.process.routes) {
    if (entry.mcrouter || !has_lasting_owners(pool)) {
      continue;
    }
    for_each_writing_route(entry.spec, entry.is_redis, [&](const RouteSpec& spec, bool is_redis) {
      if (count_owning_children(spec) != 0) {
        add_failover(spec, is_redis, pool.name, diversion);
      }
    });
  }
  return diversion;
}

void settle_diversions(Model& model, const std::set<std::string, std::less<>>& default_waits,
                       ProblemList& problems) {
  for (PoolConfig& pool : model.pools) {
    backend::PoolOptions& options = pool.options;
    const backend::DiversionOptions diversion = diversion_of(model, pool);
    if (diversion.is_on() && default_waits.contains(pool.name)) {
      options.restart_wait = backend::PoolOptions().restart_wait;
      const auto limit = options.queue_timeout ? options.queue_timeout : options.timeout;
      if (diversion.by_failover && limit && limit->count() != 0) {
        options.restart_wait =
            std::clamp(*limit - kFailoverMargin, base::Millis(0), options.restart_wait);
      }
    }
    if (options.on_return == backend::OnReturn::Flush) {
      refuse_flush_of_data(model, pool, problems);
    }
    if (options.delete_log.is_on() && pool.has_topology() && !diversion.is_on()) {
      problems.add(
          {.code = "E-range",
           .where = pool.where,
           .pool = pool.name,
           .key = "delete_log",
           .message = "'delete_log' needs a fixed list of servers, or a pool that diverts keys",
           .hint = "list the servers, or remove the key"});
    }
  }
}

}  // namespace kvferry::config
