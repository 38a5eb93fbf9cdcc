#include "config/advice/idle_keys.h"

#include <algorithm>
#include <fmt/format.h>

#include "core/base/text.h"

namespace kvferry::config {
namespace {

struct IdleRule {
  std::string_view keys;  // Separated by spaces.
  bool (*applies)(const PoolDraft& pool);
  std::string_view reason;  // This text follows "has no effect".
  std::string_view hint{};
};

bool is_store_draft(const PoolDraft& pool) {
  return pool.config.protocol == PoolProtocol::Store;
}

// A key gets the warning of the first rule that applies.
constexpr IdleRule kIdleRules[] = {
    {"hash distribution ketama_naming timeout preconnect redis_db server_connections "
     "auto_eject_hosts server_retry_timeout server_failure_limit connect_timeout on_down "
     "backoff_min backoff_max max_inflight bulk_lanes max_queue_bytes queue_timeout stall_timeout "
     "restart_wait idle_check retries retry_reads retry_writes retry_budget check_interval "
     "check_timeout fall rise return_hold on_return breaker connect_rate delete_log",
     is_store_draft, "in a pool with protocol: store, which has no servers"},
    {"client_connections backlog reuseport client_idle_timeout allow deny handshake_timeout resp3 "
     "hello_reject present_as cluster_announce client_output_limit transactions txn_max_commands "
     "txn_max_bytes txn_timeout client_max_age",
     [](const PoolDraft& pool) { return pool.listeners.empty(); },
     "in a pool without 'listen', because it applies only to the pool's own clients",
     "an entry of 'listen' in a route or a script may have max_clients, backlog, allow and deny"},
    {"redis_auth",
     [](const PoolDraft& pool) { return is_store_draft(pool) && pool.listeners.empty(); },
     "in a store without 'listen'", "set the password where the clients connect"},
    {"redis_db", [](const PoolDraft& pool) { return !pool.config.is_redis(); },
     "in a memcached pool"},
    {"redis_user",
     [](const PoolDraft& pool) {
       return !pool.config.server_password().is_set() &&
              std::ranges::none_of(pool.config.credentials, &Secret::is_set,
                                   &CredentialsConfig::password);
     },
     "without 'redis_auth' or 'server_auth'"},
    {"redis_auth",
     [](const PoolDraft& pool) {
       return pool.config.server_auth.is_set() &&
              (pool.listeners.empty() ||
               pool.config.options.redis.auth_mode == backend::AuthMode::Passthrough);
     },
     "beside 'server_auth' in a pool that checks no client's password"},
    // A pool without listeners may be the child of a failover route, which diverts its keys too.
    {"delete_log_size delete_log_overflow",
     [](const PoolDraft& pool) {
       return !pool.config.options.delete_log.is_on() && !pool.listeners.empty() &&
              !backend::diverts_keys(pool.config.options);
     },
     "without 'delete_log'"},
    {"gutter_ttl", [](const PoolDraft& pool) { return pool.config.options.gutter.pool.empty(); },
     "without 'gutter'"},
    {"auto_eject_hosts",
     [](const PoolDraft& pool) { return pool.config.options.on_down == backend::OnDown::Keep; },
     "with 'on_down: keep'"},
    {"ketama_naming",
     [](const PoolDraft& pool) {
       const placement::DistributionKind kind = pool.config.options.placement.distribution;
       return kind == placement::DistributionKind::Modula ||
              kind == placement::DistributionKind::Random ||
              kind == placement::DistributionKind::Jump;
     },
     "with this 'distribution'"},
    {"hash ketama_naming",
     [](const PoolDraft& pool) {
       return placement::is_mcrouter_distribution(pool.config.options.placement.distribution);
     },
     "with this 'distribution'"},
    {"retry_reads retry_writes retry_budget",
     [](const PoolDraft& pool) { return pool.config.options.retries == 0; }, "with 'retries: 0'"},
    {"wait_max", [](const PoolDraft& pool) { return !pool.config.options.redis.serves_wait; },
     "without 'wait: lanes'"},
    {"max_user_lanes",
     [](const PoolDraft& pool) {
       return pool.config.options.redis.auth_mode != backend::AuthMode::Passthrough;
     },
     "without 'auth_mode: passthrough'"},
    {"hello_reject",
     [](const PoolDraft& pool) { return pool.config.redis_clients.has_version_three; },
     "without 'resp3: false'"},
    {"txn_max_commands txn_max_bytes txn_timeout",
     [](const PoolDraft& pool) { return pool.config.transactions.mode == Transactions::Off; },
     "with 'transactions: off'"},
};

bool is_written_default(const KeyInfo& info, const Node& value) {
  if (!value.is_scalar()) {
    return value.items.empty() && value.entries.empty();
  }
  // `restart_wait` defaults to 0s in a pool without a listener.
  return value.text == info.default_text || value.text == info.nutcracker_default_text ||
         (info.name == "restart_wait" && value.text == "0s");
}

bool has_near_cache(const Model& model) {
  bool has_one = false;
  for (const RouteConfig& entry : model.process.routes) {
    route::for_each_route(entry.spec, [&has_one](const route::RouteSpec& spec) {
      has_one = has_one || spec.kind == route::RouteKind::NearCache;
    });
  }
  return has_one;
}

bool forwards_memcached_values(const Model& model) {
  return model.process.lua ||
         std::ranges::count(model.process.routes, false, &RouteConfig::is_redis) != 0 ||
         std::ranges::count(model.pools, PoolProtocol::Memcache, &PoolConfig::protocol) != 0;
}

}  // namespace

void warn_of_idle_pool_keys(const PoolDraft& pool, Reader& reader) {
  for (const Key<PoolDraft>& key : pool_keys()) {
    const std::string_view name = key.info.name;
    const Node::Entry* const entry = pool.node->find(name);
    if (entry == nullptr || is_written_default(key.info, *entry->value)) {
      continue;
    }
    const auto* const rule = std::ranges::find_if(kIdleRules, [&](const IdleRule& candidate) {
      return candidate.applies(pool) &&
             std::ranges::count(base::split_words(candidate.keys), name) != 0;
    });
    if (rule != std::end(kIdleRules)) {
      reader.note(Severity::Warning, *entry->key, kIdleCode, name,
                  fmt::format("'{}' has no effect {}", name, rule->reason), rule->hint);
    }
  }
}

std::vector<std::string> find_idle_store_keys(const Model& model) {
  const StoreOptions& store = model.process.store;
  const StoreOptions defaults;
  const auto is_durable = [](const PoolConfig& pool) { return pool.durable.is_on(); };
  // A script reaches the cache through mcp.internal.
  const bool has_cache =
      model.process.lua || std::ranges::any_of(model.pools, [&](const PoolConfig& pool) {
        return pool.protocol == PoolProtocol::Store && !is_durable(pool);
      });
  const std::string_view no_cache =
      std::ranges::any_of(model.pools, is_durable)
          ? "a pool with protocol: store in memory; a durable store has 'durable_memory' and its "
            "own files"
          : "a pool with protocol: store";
  std::vector<std::string> sentences;
  const auto add_if = [&](bool is_idle, std::string_view key, std::string_view missing) {
    if (is_idle) {
      sentences.push_back(fmt::format("'{}' has no effect without {}", key, missing));
    }
  };
  add_if(!has_cache && store.flash.is_on() && !has_near_cache(model), "flash",
         fmt::format("a near cache or {}", no_cache));
  add_if(!has_cache && store.memory_bytes != defaults.memory_bytes, "memory", no_cache);
  add_if(!has_cache && !store.snapshot.empty(), "snapshot", no_cache);
  const bool has_store =
      has_cache || has_near_cache(model) || std::ranges::any_of(model.pools, is_durable);
  add_if(!has_store && !store.has_default_item_limits(), "item_size_max",
         "a store or a near cache; memcached and Redis servers have limits of their own");
  add_if(!has_cache && std::ranges::none_of(model.pools, is_durable) &&
             store.script_time_max != defaults.script_time_max,
         "script_time_max", "a pool with protocol: store");
  add_if(!forwards_memcached_values(model) &&
             model.process.item_bytes_max != ProcessOptions().item_bytes_max,
         "item_size_max",
         "a pool, route or ring for memcached clients, unless it stands under 'store'. There it "
         "limits a store, and 'max_bulk' limits a Redis pool");
  if (store.snapshot.empty() && !model.process.memcached) {
    add_if(store.on_bad_snapshot != defaults.on_bad_snapshot, "on_bad_snapshot", "'snapshot'");
    add_if(store.snapshot_timeout != defaults.snapshot_timeout, "snapshot_timeout", "'snapshot'");
  }
  return sentences;
}

}  // namespace kvferry::config
