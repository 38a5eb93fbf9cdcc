#include "server/runtime/listeners/listener_access.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "config/access_rules.h"
#include "server/runtime/stores/cache_use.h"

namespace kvferry::runtime {
namespace {

using config::PoolConfig;

std::string reach_name(const PoolConfig& pool) {
  return is_cache(pool) ? std::string(front::kCacheName) : pool.name;
}

std::string reach_name(const ListenerPlan& listener) {
  if (listener.has_scripts) {
    return std::string(front::kLuaName);
  }
  const std::string& name = listener.pool.empty() ? listener.routes : listener.pool;
  return name.empty() ? std::string(front::kCacheName) : name;
}

config::PoolList pools_behind(const config::PoolGraph& graph, const config::Model& model,
                              const ListenerPlan& listener) {
  config::PoolList pools;
  if (listener.has_scripts || (listener.pool.empty() && listener.routes.empty())) {
    for (const PoolConfig& pool : model.pools) {
      if (listener.has_scripts || is_cache(pool)) {  // Scripts may name any pool.
        pools.push_back(&pool);
      }
    }
    return pools;
  }
  const auto routes =
      std::ranges::find(model.process.routes, listener.routes, &config::RouteConfig::name);
  return routes != model.process.routes.end() ? graph.behind(*routes) : graph.behind(listener.pool);
}

front::ScriptChecker script_checker_of(const ListenerPlan& listener, const config::PoolList& pools,
                                       bool converges) {
  const auto has_redis_servers = [](const PoolConfig* pool) {
    return pool->is_redis() && pool->has_servers();
  };
  if (!listener.has_scripts && std::ranges::none_of(pools, has_redis_servers)) {
    return front::ScriptChecker::Store;
  }
  // Only such a ring knows the script of an EVALSHA, and a route may change the names of keys.
  return listener.service.resp.is_ring && converges ? front::ScriptChecker::Script
                                                    : front::ScriptChecker::Nobody;
}

/// `shares_data` is true if Redis clients use a pool that is also behind `listener`.
void describe_entrance(ListenerPlan& listener, bool shares_data) {
  front::ServiceOptions& service = listener.service;
  service.entrance = {.password = service.resp.password,
                      .previous_password = service.resp.previous_password,
                      .passthrough_pool = service.resp.passes_logins ? listener.pool : ""};
  if (service.tls != nullptr && config::needs_certificate(service.tls->options())) {
    service.entrance.client_ca = service.tls->options().ca;
  }
  if (service.serves_text || service.serves_binary) {
    service.obeys_default_user =
        !service.entrance.client_ca && (shares_data || listener.has_scripts);
    service.entrance.ignores_users = !service.obeys_default_user;
  }
}

front::GuardedPools guarded_pools_of(const std::vector<ListenerPlan>& listeners,
                                     const std::vector<config::PoolList>& behind) {
  std::map<std::string, front::GuardedPool> by_name;
  for (const ListenerPlan& listener : listeners) {
    by_name[reach_name(listener)].entrances.push_back(listener.service.entrance);
  }
  for (std::size_t i = 0; i < listeners.size(); ++i) {
    const auto lead_to = [&](const std::string& name) {
      if (front::GuardedPool& pool = by_name[name]; pool.entrances.empty()) {
        pool.fronts.push_back(reach_name(listeners[i]));
      }
    };
    for (const PoolConfig* const pool : behind[i]) {
      lead_to(reach_name(*pool));
    }
    if (listeners[i].has_scripts) {
      lead_to(std::string(front::kCacheName));
    }
  }
  front::GuardedPools pools;
  for (auto& [name, pool] : by_name) {
    pool.name = name;
    pools.push_back(std::move(pool));
  }
  return pools;
}

}  // namespace

void describe_access(const config::Model& model, const ring::NodeConfig* node,
                     std::vector<ListenerPlan>& listeners,
                     std::shared_ptr<const front::GuardedPools>& pools) {
  if (model.process.memcached) {
    return;  // Its one pool has memcached's own login.
  }
  const config::PoolGraph graph(model, node != nullptr ? node->store_name() : std::string());
  std::vector<config::PoolList> behind;
  std::set<std::string> of_redis_clients;
  for (const ListenerPlan& listener : listeners) {
    for (const PoolConfig* const pool : behind.emplace_back(pools_behind(graph, model, listener))) {
      if (listener.service.resp.is_served || pool->is_redis()) {
        of_redis_clients.insert(reach_name(*pool));
      }
    }
  }
  const auto is_shared = [&](const PoolConfig* pool) {
    return of_redis_clients.contains(reach_name(*pool));
  };
  const bool converges = node != nullptr && node->convergence.is_on;
  bool is_uniform = true;
  for (std::size_t i = 0; i < listeners.size(); ++i) {
    front::RespOptions& resp = listeners[i].service.resp;
    resp.is_on_ring_node = node != nullptr;
    resp.ignores_refused_select = resp.is_ring && !converges;
    resp.script_checker = script_checker_of(listeners[i], behind[i], converges);
    describe_entrance(listeners[i], std::ranges::any_of(behind[i], is_shared));
    is_uniform = is_uniform && listeners[i].service.entrance == listeners[0].service.entrance;
  }
  if (is_uniform) {
    pools.reset();
  } else if (auto now = guarded_pools_of(listeners, behind); pools == nullptr || *pools != now) {
    pools = std::make_shared<const front::GuardedPools>(std::move(now));
  }
  for (ListenerPlan& listener : listeners) {
    listener.service.guarded_pools = pools;
  }
}

}  // namespace kvferry::runtime
