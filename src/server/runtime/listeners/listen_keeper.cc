#include "server/runtime/listeners/listen_keeper.h"

#include <algorithm>
#include <unistd.h>
#include <utility>
#include <variant>

#include "config/access_reader.h"
#include "config/syntax/secret.h"
#include "core/acl/password.h"
#include "core/base/store_keys.h"
#include "core/net/listen_address.h"
#include "core/net/listener_registry.h"
#include "core/net/socket.h"
#include "proxy/front/redis/commands/cluster_emulation.h"
#include "proxy/pool/mcp/mcp_failure.h"
#include "server/runtime/stores/cache_use.h"
#include "server/runtime/worker/client_spreader.h"
#include "store/cache/record.h"

namespace kvferry::runtime {
namespace {

base::Result<net::Address> listen_address_of(const config::Endpoint& endpoint) {
  if (endpoint.is_unix()) {
    return net::Address::from_path(endpoint.path);
  }
  return net::resolve_listen_address(endpoint.host, endpoint.port);
}

/// The name of the listeners of `lua` in metrics and messages.
constexpr std::string_view kScriptsName = "lua";

/// The embedded store buffers a whole Redis request, with up to this many of the largest values.
constexpr std::uint64_t kStoreRequestItems = 16;
/// The request may have this many further bytes.
constexpr std::uint64_t kStoreRequestBytesMin = std::uint64_t{1} << 20;

front::TransactionOptions transaction_options(const config::PoolConfig& pool) {
  using config::Transactions;
  const config::TransactionConfig& config = pool.transactions;
  // The embedded store has no server-side queue, so errors of its commands always come with EXEC.
  const bool is_store = pool.protocol == config::PoolProtocol::Store;
  front::TransactionOptions options{.commands_max = config.commands_max,
                                    .bytes_max = config.bytes_max};
  if (config.mode == Transactions::Off) {
    options.mode = front::TransactionMode::Off;
  } else if (config.mode == Transactions::Session && !is_store) {
    options.mode = front::TransactionMode::Session;
  }
  options.idle_max.reset();
  if (config.timeout.count() != 0) {
    options.idle_max = config.timeout;
  }
  return options;
}

/// Sets the protocols that `listener` serves, and the size limits for Redis requests.
void set_protocol(const config::Model& model, const config::PoolConfig& pool,
                  const config::ListenerOptions& listener, front::ServiceOptions& options) {
  using config::ListenerProtocol;
  const bool is_store = pool.protocol == config::PoolProtocol::Store;
  const auto usual = is_store          ? ListenerProtocol::Auto
                     : pool.is_redis() ? ListenerProtocol::Redis
                                       : ListenerProtocol::Memcache;
  const ListenerProtocol protocol = listener.protocol.value_or(usual);
  options.serves_text = options.serves_binary = protocol != ListenerProtocol::Redis;
  options.resp.is_served = protocol != ListenerProtocol::Memcache;
  options.resp.is_only = protocol == ListenerProtocol::Redis;
  options.resp.databases = pool.options.redis.databases;
  options.resp.transactions = transaction_options(pool);
  options.resp.pool = is_cache(pool) ? std::string() : pool.name;
  options.resp.is_durable = pool.durable.is_on();
  options.resp.has_servers = pool.is_redis();
  if (const auto& slow = pool.options.redis.slow_commands; !slow.empty()) {
    options.resp.slow_commands =
        std::make_shared<const acl::CommandRules>(config::command_rules(slow));
  }
  options.resp.sums_keyspace = pool.options.redis.sums_keyspace;
  options.resp.passes_logins = pool.options.redis.auth_mode == backend::AuthMode::Passthrough;
  options.resp.is_cluster_port = listener.is_cluster_port;
  if (pool.is_cluster || listener.is_cluster_port) {
    options.resp.cluster = std::make_shared<const front::ClusterEmulation>(pool.cluster_announce);
  }
  const config::RedisClientOptions& clients = pool.redis_clients;
  options.resp.parser.args_max = clients.args_max;
  options.resp.parser.bulk_bytes_max = clients.bulk_bytes_max;
  options.resp.gather_bytes_max = clients.request_bytes_max;
  if (!pool.is_ring()) {
    options.resp.gather_setting = "max_request_bytes";
  }
  options.resp.passes_unknown = clients.passes_unknown;
  options.resp.server_name = clients.server_name;
  if (is_store) {
    options.resp.passes_unknown = false;
    options.resp.streams_values = false;
    options.resp.databases = base::kStoreDatabases;
    // The limit allows several values of the largest size, plus the rest of the request.
    options.resp.gather_bytes_max =
        kStoreRequestItems * model.process.store.item_limit_of(pool) + kStoreRequestBytesMin;
    options.resp.gather_setting = "16 times item_size_max of 'store', and 1 MiB";
  }
}

/// Returns the command limits for all Redis clients of `listener`, or null if there are none.
std::shared_ptr<const front::CommandLimits> limits_of(const config::PoolConfig& pool,
                                                      const config::ListenerOptions& listener) {
  const auto both = [](std::vector<std::string> names, const std::vector<std::string>& more) {
    names.insert(names.end(), more.begin(), more.end());
    return names;
  };
  const std::vector<std::string> denied = both(pool.redis_clients.deny, listener.deny);
  const std::vector<std::string> open = both(pool.redis_clients.allow, listener.allow);
  if (denied.empty() && open.empty()) {
    return nullptr;
  }
  return std::make_shared<const front::CommandLimits>(front::CommandLimits{
      .denied = config::command_rules(denied), .open = config::command_rules(open)});
}

front::OutputLimit limit_of(const config::ClientOutputLimit& limit) {
  return {
      .hard_bytes = limit.hard_bytes, .soft_bytes = limit.soft_bytes, .soft_time = limit.soft_time};
}

/// Returns the number of one client's requests that an event-loop iteration serves. An iteration
/// costs more here than in memcached, so this is a multiple of -R. A value below memcached's
/// default asks for fairness rather than throughput, and is used as it is.
std::uint32_t requests_per_iteration(const config::MemcachedCompat& memcached) {
  constexpr std::uint32_t kRequestsPerEventFactor = 16;
  const std::uint32_t asked = memcached.requests_per_event;
  return asked < config::MemcachedCompat{}.requests_per_event ? asked
                                                              : asked * kRequestsPerEventFactor;
}

/// Whether the scripts of memcached's -o proxy_config serve `listener`.
bool is_memcached_proxy(const config::Model& model, const config::ListenerOptions& listener) {
  return model.process.memcached && model.process.lua && !listener.store_protocol;
}

/// Makes a listener of the embedded store behave like memcached, or like its proxy if there are
/// scripts.
void imitate_memcached(const config::MemcachedCompat& memcached,
                       const config::ListenerOptions& listener, bool has_scripts,
                       front::ServiceOptions& options) {
  options.allows_watch = memcached.allows_watch;
  options.quits_with_words = true;
  const config::ClientProtocol protocol = listener.store_protocol.value_or(memcached.protocol);
  options.serves_text = has_scripts || protocol != config::ClientProtocol::Binary;
  options.serves_binary = protocol != config::ClientProtocol::Ascii;
  options.requests_per_turn = requests_per_iteration(memcached);
  if (!has_scripts) {
    return;
  }
  options.words = memcache::ErrorWords::Proxy;
  // Scripts receive whole requests and may repair their lines, so the pools check the lines.
  options.parser.value_bytes_max = memcache::kValueBytesMax;
  options.parser.stream_bytes_min = memcache::kValueBytesMax;
  options.parser.close_on_long_line = false;
  options.judges_lines = false;
  options.serves_binary = false;  // Hooks handle only the text protocol.
  options.cut_line = pool::kMcpFailureLine;
}

front::ServiceOptions service_options(const config::Model& model, const config::PoolConfig& pool,
                                      const config::ListenerOptions& listener) {
  front::ServiceOptions options;
  const bool is_store = pool.protocol == config::PoolProtocol::Store;
  options.words = is_store ? memcache::ErrorWords::Store : memcache::ErrorWords::Proxy;
  options.allows_admin = listener.is_admin.value_or(is_store);
  options.allows_watch = options.allows_admin;
  options.parser.value_bytes_max =
      is_store ? model.process.store.item_limit_of(pool)
               : std::min<std::uint64_t>(model.process.item_bytes_max, memcache::kValueBytesMax);
  if (is_store && !is_memcached_proxy(model, listener)) {
    options.item_room_bytes = options.parser.value_bytes_max - store::Record::kHeadBytes;
  }
  options.parser.close_on_long_line = is_store;
  set_protocol(model, pool, listener, options);
  options.resp.limits = limits_of(pool, listener);
  options.drain_timeout = model.process.drain_timeout;
  options.resp.reports_role = listener.reports_role;
  if (listener.reports_role) {
    options.resp.replica_of.emplace();  // A node is no primary until it is named.
  }
  options.resp.handshake_timeout = pool.redis_clients.handshake_timeout;
  options.resp.speaks_version_three = pool.redis_clients.has_version_three;
  options.resp.hello_refusal = static_cast<front::HelloRefusal>(pool.redis_clients.hello_reject);
  options.resp.output_limits = {.normal = limit_of(pool.client_output_limits.normal),
                                .pubsub = limit_of(pool.client_output_limits.pubsub)};
  options.has_keepalive = pool.options.tcpkeepalive;
  options.stall_timeout = pool.options.slow_client_timeout;
  options.closes_paused_readers = is_store || pool.is_ring() || is_memcached_proxy(model, listener);
  options.body_timeout = pool.options.body_timeout;
  options.reply_buffer_bytes = pool.options.reply_buffer;
  options.max_age = pool.client_max_age;
  options.idle_timeout = std::chrono::ceil<base::Seconds>(pool.client_idle_timeout);
  options.resp.idle_timeout = options.idle_timeout;
  if (model.process.memcached) {
    imitate_memcached(*model.process.memcached, listener, is_memcached_proxy(model, listener),
                      options);
  }
  return options;
}

/// Returns how many databases clients may select: only those that every pool behind the routes has.
std::uint32_t fewest_databases(const config::Model& model, const route::RouteSpec& spec) {
  std::uint32_t databases = front::RespOptions().databases;
  route::for_each_route(spec, [&](const route::RouteSpec& each) {
    if (each.kind != route::RouteKind::Pool) {
      return;
    }
    const config::PoolConfig* const pool = model.find_pool(each.pool_name);
    if (pool != nullptr && pool->protocol == config::PoolProtocol::Store) {
      databases = std::min(databases, base::kStoreDatabases);
    } else {
      const bool is_redis = pool != nullptr && pool->is_redis();
      databases = std::min(databases, is_redis ? pool->options.redis.databases : 1U);
    }
  });
  return databases;
}

front::ServiceOptions service_options(const config::Model& model, const config::RouteConfig& routes,
                                      const config::ListenerOptions& listener) {
  front::ServiceOptions options;
  options.words = memcache::ErrorWords::Proxy;
  options.parser.value_bytes_max =
      std::min<std::uint64_t>(model.process.item_bytes_max, memcache::kValueBytesMax);
  // A route may send a value several times, so it needs the whole of it.
  options.parser.stream_bytes_min = memcache::kValueBytesMax;
  options.parser.close_on_long_line = false;
  options.allows_flush = routes.mcrouter && routes.mcrouter->allows_flush;
  options.max_age = routes.client_max_age;
  options.idle_timeout = std::chrono::ceil<base::Seconds>(routes.client_idle_timeout);
  options.resp.idle_timeout = options.idle_timeout;
  if (routes.is_redis) {
    options.serves_text = options.serves_binary = false;
    options.resp.is_served = options.resp.is_only = true;
    options.resp.streams_values = false;  // As above, a route needs the whole value.
    options.resp.databases = fewest_databases(model, routes.spec);
    options.resp.pool = routes.name;
    options.resp.limits = limits_of(config::PoolConfig(), listener);
    options.resp.is_routed = true;
  }
  return options;
}

/// Returns the options of a listener that scripts serve. ScriptWorker::describe_hooks adds those
/// that depend on the scripts.
front::ServiceOptions service_options(const config::Model& model,
                                      const config::ListenerOptions& listener) {
  front::ServiceOptions options;
  options.words = memcache::ErrorWords::Proxy;
  options.serves_binary = false;  // Hooks handle only the text protocol.
  options.allows_admin = listener.is_admin.value_or(false);
  options.allows_watch = options.allows_admin;
  options.parser.value_bytes_max =
      std::min<std::uint64_t>(model.process.item_bytes_max, memcache::kValueBytesMax);
  options.parser.stream_bytes_min = memcache::kValueBytesMax;  // Scripts see requests whole.
  options.parser.close_on_long_line = false;
  options.resp.limits = limits_of(config::PoolConfig(), listener);
  options.resp.is_routed = true;
  return options;
}

/// Requires the password `secret` from clients. As in twemproxy, a Redis pool uses the same
/// password for its clients and its servers.
base::Result<void> ask_for_password(const config::Secret& secret, const config::SecretFiles& files,
                                    const std::string& owner, front::ServiceOptions& service) {
  if (!secret.is_set()) {
    return {};
  }
  auto password = config::read_secret(secret, files);
  if (!password) {
    return base::Error(password.error().code(), owner + ": redis_auth: " + password.error().text());
  }
  service.resp.password = acl::PasswordHash::of(*password);
  return {};
}

/// Sets the TLS context of `service`, if `listener` uses TLS.
base::Result<void> secure(const config::ListenerOptions& listener, const ListenerSources& sources,
                          front::ServiceOptions& service) {
  if (!listener.tls) {
    return {};
  }
  const std::string label = "listener " + listener.endpoint.to_string();
  for (const net::TlsContextPtr& preloaded : sources.preloaded_tls) {
    if (preloaded->options() == *listener.tls) {
      service.tls = preloaded->for_place(label, sources.tls_monitor);
      return {};
    }
  }
  auto opened = net::TlsContext::open(*listener.tls, label, sources.tls_monitor);
  if (auto* const problem = std::get_if<net::TlsProblem>(&opened)) {
    return base::Error(base::ErrorCode::InvalidInput, label + ": tls: " + problem->text);
  }
  service.tls = std::get<net::TlsContextPtr>(std::move(opened));
  return {};
}

/// A listener of the configuration, and where its requests go.
struct WantedListener {
  const config::ListenerOptions* options = nullptr;
  std::string pool{};
  std::string routes{};
  bool has_scripts = false;
  front::ServiceOptions service{};
  config::Secret password{};
  std::string owner{};          // Names the pool or the routes in an error about the password.
  net::Address kept_address{};  // Set if it takes over a listener of the running configuration.
};

std::vector<WantedListener> wanted_listeners(const config::Model& model) {
  std::vector<WantedListener> wanted;
  for (const config::PoolConfig& pool : model.pools) {
    for (const config::ListenerOptions& listener : pool.listeners) {
      front::ServiceOptions service = service_options(model, pool, listener);
      const config::Secret password =
          service.resp.passes_logins ? config::Secret() : pool.redis_auth;
      wanted.push_back({.options = &listener,
                        .pool = is_cache(pool) ? std::string{} : pool.name,
                        .has_scripts = is_memcached_proxy(model, listener),
                        .service = std::move(service),
                        .password = password,
                        .owner = "pool '" + pool.name + "'"});
    }
  }
  for (const config::RouteConfig& routes : model.process.routes) {
    for (const config::ListenerOptions& listener : routes.listeners) {
      wanted.push_back({.options = &listener,
                        .routes = routes.name,
                        .service = service_options(model, routes, listener),
                        .password = routes.redis_auth,
                        .owner = "routes '" + routes.name + "'"});
    }
  }
  if (model.process.lua) {
    for (const config::ListenerOptions& listener : model.process.lua->listeners) {
      wanted.push_back({.options = &listener,
                        .routes = std::string(kScriptsName),
                        .has_scripts = true,
                        .service = service_options(model, listener)});
    }
  }
  return wanted;
}

struct EarlierListener {
  const config::Endpoint* endpoint;
  std::string_view owner;
  net::Address address;
};

/// Gives each earlier listener to at most one wanted listener with the same endpoint. Several may
/// have port 0, so those that keep their pool or routes choose first.
void find_kept_addresses(std::vector<WantedListener>& listeners,
                         std::vector<EarlierListener> earlier) {
  for (const bool needs_same_owner : {true, false}) {
    for (WantedListener& wanted : listeners) {
      const config::Endpoint endpoint = wanted.options->endpoint.as_bound();
      const auto found = std::ranges::find_if(earlier, [&](const EarlierListener& other) {
        return *other.endpoint == endpoint && (other.owner == wanted.owner || !needs_same_owner);
      });
      if (!wanted.kept_address.is_set() && found != earlier.end()) {
        wanted.kept_address = found->address;
        earlier.erase(found);
      }
    }
  }
}

}  // namespace

ListenSet::~ListenSet() {
  for (const Entry& entry : entries_) {
    for (const int socket : entry.sockets) {
      if (socket >= 0) {
        close(socket);
      }
    }
  }
}

base::Result<ListenSet> ListenSet::open(const config::Model& model, std::size_t workers,
                                        const ListenSet& before, const ListenerSources& sources) {
  ListenSet made;
  std::vector<WantedListener> listeners = wanted_listeners(model);
  std::vector<EarlierListener> earlier;
  earlier.reserve(before.plans_.size());
  for (std::size_t i = 0; i < before.plans_.size(); ++i) {
    earlier.push_back({.endpoint = &before.entries_[i].endpoint,
                       .owner = before.entries_[i].owner,
                       .address = before.plans_[i].address});
  }
  find_kept_addresses(listeners, std::move(earlier));
  for (WantedListener& wanted : listeners) {
    ListenerPlan plan;
    plan.address = wanted.kept_address;
    if (auto opened = made.take_or_open(*wanted.options, plan, workers, before); !opened) {
      return std::move(opened).error();
    }
    if (!wanted.kept_address.is_set() && sources.has_ring_engine &&
        workers >= kWorkersToSpareEngineMin) {
      plan.rotation = std::make_shared<ClientRotation>();
      plan.rotation->spares_first_worker = true;
    }
    made.entries_.back().owner = wanted.owner;
    made.shares_ports_ = made.shares_ports_ || wanted.options->reuse_port;
    plan.pool = std::move(wanted.pool);
    plan.routes = std::move(wanted.routes);
    plan.has_scripts = wanted.has_scripts;
    plan.tag = wanted.options->tag;
    plan.service = std::move(wanted.service);
    plan.password_file =
        wanted.password.kind == config::Secret::Kind::File ? wanted.password.text : std::string();
    if (auto known = ask_for_password(wanted.password, model.process.secret_files, wanted.owner,
                                      plan.service);
        !known) {
      return std::move(known).error();
    }
    if (auto secured = secure(*wanted.options, sources, plan.service); !secured) {
      return std::move(secured).error();
    }
    made.plans_.push_back(std::move(plan));
  }
  return made;
}

/// On entry, `plan` has the address of the listener to take over, if there is one.
base::Result<void> ListenSet::take_or_open(const config::ListenerOptions& listener,
                                           ListenerPlan& plan, std::size_t workers,
                                           const ListenSet& before) {
  Entry entry{.endpoint = listener.endpoint.as_bound(),
              .max_clients = listener.max_clients,
              .sockets = std::vector<int>(workers, -1)};
  base::Result<void> opened;
  if (plan.address.is_set()) {
    plan = *std::ranges::find(before.plans_, plan.address, &ListenerPlan::address);
  } else {
    opened = open_one(listener, plan, workers, entry);
  }
  // The entry is kept after an error too, so that its open sockets get closed.
  entries_.push_back(std::move(entry));
  return opened;
}

base::Result<void> ListenSet::open_one(const config::ListenerOptions& options, ListenerPlan& plan,
                                       std::size_t workers, Entry& entry) {
  plan.clients = std::make_shared<front::ClientLimit>(options.max_clients);
  auto address = listen_address_of(options.endpoint);
  if (!address) {
    return std::move(address).error();
  }
  plan.address = *address;
  plan.listen.backlog = static_cast<int>(options.backlog);
  if (options.endpoint.mode) {
    plan.listen.unix_mode = *options.endpoint.mode;
  }
  if (!options.reuse_port && !plan.address.is_unix() && plan.address.port() != 0) {
    // Check first that the port is unused. The workers share it with SO_REUSEPORT, so binding would
    // succeed even if another process listened there.
    if (auto unused = net::check_unused(plan.address); !unused) {
      return unused;
    }
  }
  // A predecessor with fewer workers leaves fewer sockets, which the workers then share.
  const std::size_t inherited = net::ListenerRegistry::of_process().inherited_count(plan.address);
  if ((plan.address.is_unix() && workers > 1) || (inherited != 0 && inherited < workers)) {
    plan.rotation = std::make_shared<ClientRotation>();
  }
  for (std::size_t i = 0; i < workers; ++i) {
    if (i > 0 && plan.address.is_unix()) {
      entry.sockets[i] = dup(entry.sockets[0]);
      continue;
    }
    auto socket = net::open_listening_socket(plan.address, plan.listen);
    if (!socket) {
      return std::move(socket).error();
    }
    entry.sockets[i] = *socket;
    if (!plan.address.is_unix()) {
      plan.address = net::local_address(*socket);
    }
  }
  return {};
}

void ListenSet::adopt() {
  for (std::size_t i = 0; i < plans_.size(); ++i) {
    plans_[i].clients->set_max(entries_[i].max_clients);
  }
}

std::vector<int> ListenSet::take_sockets(std::size_t index) {
  std::vector<int> taken;
  taken.reserve(entries_.size());
  for (Entry& entry : entries_) {
    taken.push_back(std::exchange(entry.sockets[index], -1));
  }
  return taken;
}

}  // namespace kvferry::runtime
