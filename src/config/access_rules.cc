#include "config/access_rules.h"

#include <algorithm>
#include <fmt/format.h>
#include <set>
#include <utility>

#include "config/access_reader.h"
#include "config/advice/idle_keys.h"
#include "config/reader.h"
#include "config/syntax/secret.h"

namespace kvferry::config {
namespace {

bool is_cache_pool(const PoolConfig& pool) noexcept {
  return pool.protocol == PoolProtocol::Store && !pool.durable.is_on();
}

bool passes_logins(const PoolConfig& pool) noexcept {
  return pool.options.redis.auth_mode == backend::AuthMode::Passthrough;
}

/// The `redis_auth` of a ring's own pool is only that of its server.
bool has_client_password(const PoolConfig& pool) noexcept {
  return pool.redis_auth.is_set() && !pool.is_ring();
}

bool has_certified_clients(const ListenerOptions& listener) noexcept {
  return listener.tls && needs_certificate(*listener.tls);
}

bool is_only_local(const Endpoint& endpoint) {
  const std::string host = endpoint.as_bound().host;
  return endpoint.is_unix() || host.starts_with("127.") || host == "::1";
}

/// A listener, and where its requests go.
struct Door {
  const ListenerOptions* listener = nullptr;
  const PoolConfig* pool = nullptr;  // Null for `routes` and `lua`.
  bool is_lua = false;
  bool serves_redis = false;
  bool serves_memcached = false;
  bool has_own_login = false;  // It asks for a password or a certificate, whatever the users.
  PoolList pools{};
};

std::vector<Door> doors_of(const Model& model, const PoolGraph& graph) {
  std::vector<Door> doors;
  const auto add = [&doors](const ListenerOptions& listener, Door door) {
    door.listener = &listener;
    door.serves_redis = door.serves_redis && listener.protocol != ListenerProtocol::Memcache;
    door.serves_memcached = door.serves_memcached && listener.protocol != ListenerProtocol::Redis;
    door.has_own_login = door.has_own_login || has_certified_clients(listener);
    doors.push_back(std::move(door));
  };
  PoolList caches;
  for (const PoolConfig& pool : model.pools) {
    if (is_cache_pool(pool)) {
      caches.push_back(&pool);
    }
    for (const ListenerOptions& listener : pool.listeners) {
      add(listener, {.pool = &pool,
                     .serves_redis = pool.protocol != PoolProtocol::Memcache,
                     .serves_memcached = !pool.is_redis(),
                     .has_own_login = has_client_password(pool) || passes_logins(pool),
                     .pools = graph.behind(pool.name)});
    }
  }
  for (const RouteConfig& routes : model.process.routes) {
    for (const ListenerOptions& listener : routes.listeners) {
      add(listener, {.serves_redis = routes.is_redis,
                     .serves_memcached = !routes.is_redis,
                     .has_own_login = routes.redis_auth.is_set(),
                     .pools = graph.behind(routes)});
    }
  }
  if (model.process.lua) {
    // Every script can use the cache. Its other pools are checked when it names them.
    for (const ListenerOptions& listener : model.process.lua->listeners) {
      add(listener, {.is_lua = true, .serves_redis = true, .pools = caches});
    }
  }
  return doors;
}

/// All pools of the cache have the same data, for which this returns null.
const PoolConfig* data_of(const PoolConfig* pool) noexcept {
  return is_cache_pool(*pool) ? nullptr : pool;
}

std::set<const PoolConfig*> data_of_redis_clients(const std::vector<Door>& doors) {
  std::set<const PoolConfig*> data;
  for (const Door& door : doors) {
    for (const PoolConfig* const pool : door.pools) {
      if ((door.serves_redis && !door.is_lua) || pool->is_redis()) {
        data.insert(data_of(pool));
      }
    }
  }
  return data;
}

std::string ring_store_of(const LoadState& state) {
  const auto found =
      std::ranges::find(state.pool_references, PoolUse::Store, &LoadState::PoolReference::use);
  return found == state.pool_references.end() ? std::string() : found->name;
}

class LoginCheck {
 public:
  LoginCheck(const Model& model, const acl::UserList* users, LoadState& state)
      : model_(model),
        users_(users),
        state_(state),
        ring_store_(ring_store_of(state)),
        doors_(doors_of(model, PoolGraph(model, ring_store_))) {}

  void check_caches();
  void check_passwords();
  void check_denied_commands();
  void check_default_user();
  void check_memcached_clients();

 private:
  void refuse(const Position& where, std::string_view key, std::string message, std::string hint);
  void report_on_users(Severity severity, std::string_view code, std::string message,
                       std::string_view hint);
  bool is_same_password(const Secret& left, const Secret& right) const;
  void check_password(const Door& door, const PoolConfig& pool);

  const Model& model_;
  const acl::UserList* users_;
  LoadState& state_;
  std::string ring_store_;
  std::vector<Door> doors_;
};

void LoginCheck::refuse(const Position& where, std::string_view key, std::string message,
                        std::string hint) {
  state_.problems.add({.code = "E-range",
                       .where = where,
                       .key = std::string(key),
                       .message = std::move(message),
                       .hint = std::move(hint)});
}

void LoginCheck::report_on_users(Severity severity, std::string_view code, std::string message,
                                 std::string_view hint) {
  Problem problem = state_.users_place.value_or(Problem{});
  problem.severity = severity;
  problem.code = code;
  problem.message = std::move(message);
  problem.hint = hint;
  state_.problems.add(std::move(problem));
}

bool LoginCheck::is_same_password(const Secret& left, const Secret& right) const {
  if (left == right || !left.is_set() || !right.is_set()) {
    return left == right;
  }
  const auto one = read_passwords(left, model_.process.secret_files);
  const auto other = read_passwords(right, model_.process.secret_files);
  return !one || !other || *one == *other;  // An unreadable secret has its own report.
}

void LoginCheck::check_caches() {
  const auto first = std::ranges::find_if(model_.pools, is_cache_pool);
  if (first == model_.pools.end()) {
    return;
  }
  for (const PoolConfig& pool : model_.pools) {
    if (is_cache_pool(pool) && !is_same_password(pool.redis_auth, first->redis_auth)) {
      refuse(pool.where, "redis_auth",
             fmt::format("pools '{}' and '{}' are one cache with the same items, but differ in "
                         "'redis_auth'",
                         first->name, pool.name),
             "give both the same password, or run one of them in another process");
    }
  }
  const PoolConfig* const store = model_.find_pool(ring_store_);
  const auto is_redis_ring = [](const PoolConfig& pool) {
    return pool.is_ring() && pool.is_redis();
  };
  if (first->redis_auth.is_set() && std::ranges::any_of(model_.pools, is_redis_ring) &&
      (store == nullptr || !is_cache_pool(*store))) {
    refuse(first->where, "redis_auth",
           fmt::format("the cache '{}' shares its channels with the ring, which does not ask for "
                       "its 'redis_auth'",
                       first->name),
           "protect both with 'users' instead, or run the cache in another process");
  }
}

void LoginCheck::check_password(const Door& door, const PoolConfig& pool) {
  std::string hint = "give the user 'default' a password in 'users'";
  if (door.serves_memcached) {
    hint = "require client certificates in the listener's 'tls'";
  } else if (!door.is_lua && (door.pool == nullptr || !door.pool->is_ring())) {
    hint = "add 'redis_auth' beside this 'listen'";
  }
  refuse(door.listener->where, "listen",
         fmt::format("listener '{}' asks for no password, but leads to pool '{}', which has "
                     "'redis_auth'",
                     door.listener->endpoint.to_string(), pool.name),
         fmt::format("{}; or, to serve every client, {} in that pool", hint,
                     pool.is_redis() ? "write 'server_auth' in place of 'redis_auth'"
                                     : "remove 'redis_auth'"));
}

void LoginCheck::check_passwords() {
  const bool users_ask = users_ == nullptr || !users_->default_user()->is_open();
  for (const Door& door : doors_) {
    if (door.has_own_login || (users_ask && !door.serves_memcached)) {
      continue;
    }
    PoolList pools = door.pools;
    if (users_ != nullptr && door.serves_redis) {
      if (const PoolConfig* own = model_.find_pool(users_->default_user()->additions().pool)) {
        pools = PoolGraph(model_, ring_store_).behind(own->name);
      }
    }
    const auto found = std::ranges::find_if(
        pools, [](const PoolConfig* pool) { return has_client_password(*pool); });
    if (found != pools.end()) {
      check_password(door, **found);
    }
  }
}

void LoginCheck::check_denied_commands() {
  for (const Door& door : doors_) {
    const bool has_list =
        !door.listener->deny.empty() ||
        (door.serves_redis && door.pool != nullptr && !door.pool->redis_clients.deny.empty());
    if (has_list && door.serves_memcached) {
      refuse(door.listener->where, "deny",
             fmt::format("listener '{}' serves memcached clients, which 'deny' would not restrict",
                         door.listener->endpoint.to_string()),
             door.serves_redis ? "add protocol: redis to the listener" : "remove 'deny'");
    }
  }
}

/// On loopback, a forgotten default user opens nothing to other hosts.
void LoginCheck::check_default_user() {
  if (users_->has_own_default()) {
    return;
  }
  bool is_open = false;
  bool is_open_to_network = false;
  for (const Door& door : doors_) {
    if (!door.has_own_login) {
      is_open = true;
      is_open_to_network =
          is_open_to_network || (door.serves_redis && !is_only_local(door.listener->endpoint));
    }
  }
  if (is_open) {
    report_on_users(
        is_open_to_network ? Severity::Error : Severity::Warning,
        is_open_to_network ? "E-acl" : "W42",
        "the user 'default' is not defined, so clients that do not log in may run every "
        "command, as on a Redis server",
        "add the line: user default off");
  }
}

void LoginCheck::check_memcached_clients() {
  const acl::User& user = *users_->default_user();
  const bool is_guarded = !user.is_open() || !user.has_everything();
  if (!doors_.empty() && std::ranges::none_of(doors_, &Door::serves_redis)) {
    const bool is_error = is_guarded && !std::ranges::all_of(doors_, &Door::has_own_login);
    report_on_users(is_error ? Severity::Error : Severity::Warning, is_error ? "E-acl" : kIdleCode,
                    "users have no effect, because no listener serves Redis clients",
                    "to keep memcached clients out, require client certificates in a listener's "
                    "'tls'");
    return;
  }
  const std::set<const PoolConfig*> of_redis_clients = data_of_redis_clients(doors_);
  const auto is_shared = [&](const PoolConfig* pool) {
    return of_redis_clients.contains(data_of(pool));
  };
  for (const Door& door : doors_) {
    const std::string address = door.listener->endpoint.to_string();
    if (!is_guarded || door.has_own_login) {
      continue;
    }
    if (door.is_lua) {
      report_on_users(Severity::Warning, "W43",
                      fmt::format("listener '{}' refuses memcached clients, because they cannot "
                                  "log in",
                                  address),
                      "to serve them, require client certificates in the listener's 'tls'");
    } else if (door.serves_memcached && std::ranges::any_of(door.pools, is_shared)) {
      refuse(door.listener->where, "listen",
             fmt::format("listener '{}' serves memcached clients, which cannot log in and would "
                         "bypass the users",
                         address),
             door.serves_redis
                 ? fmt::format("write listen: {{address: \"{}\", protocol: redis}}", address)
                 : "remove the listener, or require client certificates in its 'tls'");
    }
  }
}

}  // namespace

PoolGraph::PoolGraph(const Model& model, std::string ring_store)
    : ring_store_(std::move(ring_store)) {
  for (const PoolConfig& pool : model.pools) {
    by_name_.emplace(pool.name, &pool);
  }
}

void PoolGraph::add(std::string_view name, PoolList& pools) const {
  const auto found = by_name_.find(name);
  if (found == by_name_.end() || std::ranges::find(pools, found->second) != pools.end()) {
    return;
  }
  const PoolConfig& pool = *pools.emplace_back(found->second);
  add(pool.is_ring() ? ring_store_ : pool.options.gutter.pool, pools);
}

PoolList PoolGraph::behind(std::string_view name) const {
  PoolList pools;
  add(name, pools);
  return pools;
}

PoolList PoolGraph::behind(const RouteConfig& routes) const {
  PoolList pools;
  route::for_each_route(routes.spec, [&](const route::RouteSpec& spec) {
    if (spec.kind == route::RouteKind::Pool) {
      add(spec.pool_name, pools);
    }
  });
  return pools;
}

bool needs_certificate(const net::TlsOptions& tls) noexcept {
  return tls.verify != net::TlsVerify::None && tls.verify != net::TlsVerify::Request;
}

bool is_open_to_lua(const Model& model, const PoolConfig& pool) {
  if (passes_logins(pool)) {
    return false;
  }
  const PoolConfig* const gutter = model.find_pool(pool.options.gutter.pool);
  if ((!has_client_password(pool) && (gutter == nullptr || !has_client_password(*gutter))) ||
      !model.process.lua ||
      std::ranges::all_of(model.process.lua->listeners, has_certified_clients)) {
    return true;
  }
  const base::Result<acl::UserList> users = load_users(model.process);
  return !users || !users->default_user()->is_open();  // Unreadable users have their own report.
}

void check_logins(const Model& model, const acl::UserList* users, LoadState& state) {
  LoginCheck check(model, users, state);
  check.check_caches();
  check.check_passwords();
  check.check_denied_commands();
  if (users != nullptr && !(model.process.users.empty() && model.process.acl_file.empty())) {
    check.check_default_user();
    check.check_memcached_clients();
  }
}

}  // namespace kvferry::config
