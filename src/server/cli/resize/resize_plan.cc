#include "server/cli/resize/resize_plan.h"

#include <algorithm>
#include <array>
#include <climits>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <thread>
#include <unistd.h>
#include <utility>
#include <vector>

#include "config/server_loader.h"
#include "config/syntax/secret.h"
#include "core/acl/password.h"
#include "proxy/placement/hash_md5.h"
#include "proxy/placement/server_match.h"

namespace kvferry::cli {
namespace {

using config::PoolConfig;

constexpr std::string_view kOldMoverPoolName = "resize-mover-old";
constexpr std::string_view kNewMoverPoolName = "resize-mover-new";
constexpr std::string_view kChannelPoolName = "resize-channels";

/// The pool's timeouts are meant for its clients, and a large key needs seconds to move.
constexpr base::Millis kMoveTimeoutMin{60'000};
/// The files' limits are those of one proxy. The command's apply to the requests of all of them.
constexpr std::uint32_t kFleetRequestsMin = 1U << 20U;
constexpr std::uint64_t kFleetQueueBytesMin = std::uint64_t{1} << 30;
/// The command may use this part of the host's memory, or the files' `memory_limit` if that is
/// more.
constexpr std::uint64_t kHostMemoryDivisor = 4;

base::Error resize_refusal(std::string text) {
  return {base::ErrorCode::InvalidInput, std::move(text)};
}

base::Result<config::Model> load_resized_file(const std::string& path) {
  config::LoadedServer server = config::load_server({path});
  if (!server.loaded.model) {
    return resize_refusal(path + " cannot be used:\n" + server.loaded.text());
  }
  if (server.node) {
    return resize_refusal(path + " is the file of a ring node; see `kvferry ring --help`");
  }
  return *std::move(server.loaded.model);
}

std::string placement_digest_of(const PoolConfig& pool) {
  const placement::PlacementOptions& rule = pool.options.placement;
  std::string text =
      fmt::format("{} {} {} {} {} {} {} {} {} {} {} {}", fmt::underlying(rule.hash),
                  fmt::underlying(rule.distribution), fmt::underlying(rule.naming), rule.hash_tag,
                  rule.weights_given, fmt::underlying(rule.filter), rule.hash_seed,
                  fmt::underlying(rule.ring_naming), rule.ring_points, rule.salt,
                  rule.hashes_routing_prefix, fmt::join(rule.ch3_weights, ","));
  const auto add_servers = [&text](const std::vector<placement::ServerOptions>& servers) {
    for (const placement::ServerOptions& one : servers) {
      text += fmt::format("\n{} {} {} {}", one.host, one.port, one.weight, one.name);
    }
  };
  add_servers(pool.options.servers);
  for (const auto* const groups : {&pool.options.topology.masters, &pool.options.topology.groups}) {
    for (const backend::ServerGroup& group : *groups) {
      text += fmt::format("\n{} {}", group.name, group.weight);
      add_servers(group.servers);
    }
  }
  return fmt::format("{:08x}", fmt::join(placement::md5_words(text), ""));
}

/// Returns the only pool with servers, or else the only one that the files place differently.
base::Result<std::string> choose_resized_pool(const config::Model& before,
                                              const config::Model& after) {
  std::vector<std::string> all;
  std::vector<std::string> changed;
  for (const PoolConfig& pool : before.pools) {
    const PoolConfig* const other = after.find_pool(pool.name);
    if (other != nullptr && pool.has_servers()) {
      all.push_back(pool.name);
      if (placement_digest_of(pool) != placement_digest_of(*other)) {
        changed.push_back(pool.name);
      }
    }
  }
  if (all.size() == 1 || changed.size() == 1) {
    return all.size() == 1 ? all.front() : changed.front();
  }
  return resize_refusal(
      all.empty() ? "the files have no pool of servers in common"
                  : fmt::format("choose one of the pools {} with --pool", fmt::join(all, ", ")));
}

bool share_a_database(const PoolConfig& one, const PoolConfig& other) {
  const backend::RedisOptions& first = one.options.redis;
  const backend::RedisOptions& second = other.options.redis;
  return !one.is_redis() || !other.is_redis() ||
         (first.db_base < second.db_base + second.databases &&
          second.db_base < first.db_base + first.databases);
}

/// A resize deletes keys from the servers, so no other pool may have keys there.
std::string find_neighbour(const config::Model& model, const PoolConfig& pool) {
  const auto is_same = [](const placement::ServerOptions& one,
                          const placement::ServerOptions& other) {
    return one.host == other.host && one.port == other.port;
  };
  for (const PoolConfig& other : model.pools) {
    const auto server =
        std::ranges::find_first_of(pool.options.servers, other.options.servers, is_same);
    if (server == pool.options.servers.end() || other.name == pool.name ||
        !share_a_database(pool, other)) {
      continue;
    }
    const bool can_part =
        pool.is_redis() && pool.options.redis.db_base != other.options.redis.db_base;
    return fmt::format(
        "it shares the server {}{} with pool '{}', whose keys the move would take; {}",
        server->label, pool.is_redis() ? " and a database" : "", other.name,
        can_part ? "limit each of these pools to its own databases, as with "
                   "databases: 1"
                 : "give that pool servers or a database of its own first");
  }
  return {};
}

std::string find_resize_obstacle(const config::Model& model, const PoolConfig* pool) {
  if (pool == nullptr) {
    return "the file has no such pool";
  }
  if (!pool->has_servers()) {
    return "it is not a pool of servers";
  }
  if (pool->options.topology.kind == backend::TopologyKind::Cluster) {
    return "a Redis Cluster moves its own slots, and `kvferry copy` moves keys into or out of one";
  }
  if (pool->options.placement.distribution == placement::DistributionKind::Random) {
    return "'distribution: random' gives a key no fixed server";
  }
  if (pool->options.redis.auth_mode == backend::AuthMode::Passthrough) {
    return "with 'auth_mode: passthrough', the resize would have no login of its own, and could "
           "not check those of the clients; use `kvferry copy`";
  }
  return find_neighbour(model, *pool);
}

/// Returns `pool` with each key on its one server at all times, and the servers' database numbers.
PoolConfig as_resized(PoolConfig pool, std::string_view name) {
  pool.name = pool.options.name = name;
  pool.listeners.clear();
  backend::PoolOptions& options = pool.options;
  options.on_down = backend::OnDown::Keep;
  options.on_return = backend::OnReturn::Serve;
  options.return_hold = {};
  options.gutter = {};
  options.delete_log = {};
  options.reads = {};
  options.diversion = {};
  options.max_inflight = std::max(options.max_inflight, kFleetRequestsMin);
  options.max_queue_bytes = std::max(options.max_queue_bytes, kFleetQueueBytesMin);
  options.redis.max_pins = std::max(options.redis.max_pins, kFleetRequestsMin);
  options.redis.max_blocked = 0;
  options.redis.databases += std::exchange(options.redis.db_base, 0);
  return pool;
}

/// The mover has connections of its own, so that no client waits for its timeouts.
PoolConfig as_moved(const PoolConfig& pool, std::string_view name) {
  PoolConfig moved = as_resized(pool, name);
  backend::PoolOptions& options = moved.options;
  options.timeout = std::max(options.timeout.value_or(kMoveTimeoutMin), kMoveTimeoutMin);
  options.queue_timeout.reset();
  options.stall_timeout.reset();
  options.check_interval = {};
  options.has_breaker = false;
  options.redis.syncs_functions = false;
  return moved;
}

/// Returns the new pool with the servers that only the old one has. A subscriber listens at all.
PoolConfig as_subscribed(const PoolConfig& before, const PoolConfig& after) {
  PoolConfig all = as_resized(after, kChannelPoolName);
  backend::PoolOptions& options = all.options;
  options.redis.subscribe_on = backend::SubscribeOn::All;
  options.redis.syncs_functions = false;
  if (options.topology.kind != before.options.topology.kind) {
    return all;
  }
  options.placement = {};
  all.credentials.append_range(before.credentials);
  for (placement::ServerOptions server : before.options.servers) {
    if (std::ranges::none_of(after.options.servers, [&](const placement::ServerOptions& other) {
          return server.host == other.host && server.port == other.port;
        })) {
      server.name = server.label = server.point_label = "old-" + server.label;
      all.credentials.push_back({.match = server.name,
                                 .user = before.options.redis.user,
                                 .password = before.server_password(),
                                 .tls = before.options.tls});
      options.servers.push_back(std::move(server));
    }
  }
  for (const backend::ServerGroup& master : before.options.topology.masters) {
    if (!std::ranges::contains(options.topology.masters, master.name,
                               &backend::ServerGroup::name)) {
      options.topology.masters.push_back(master);
    }
  }
  for (const backend::ServerGroup& group : before.options.topology.groups) {
    if (!std::ranges::contains(options.topology.groups, group.name, &backend::ServerGroup::name)) {
      options.topology.groups.push_back(group);
    }
  }
  return all;
}

/// The files describe one proxy, which may be a sidecar, and the command serves all of them. The
/// rest, such as the admin port and the log file, belongs to a proxy that may run beside it.
config::ProcessOptions process_of_resize(const config::ProcessOptions& proxy) {
  config::ProcessOptions process;
  process.workers = proxy.workers > std::thread::hardware_concurrency() ? proxy.workers : 0;
  const auto host_bytes = static_cast<std::uint64_t>(sysconf(_SC_PHYS_PAGES)) *
                          static_cast<std::uint64_t>(getpagesize());
  process.memory_limit_bytes = std::max(
      {process.memory_limit_bytes, proxy.memory_limit_bytes, host_bytes / kHostMemoryDivisor});
  process.io = proxy.io;
  process.batching = proxy.batching;
  process.item_bytes_max = proxy.item_bytes_max;
  process.exposes_keys = proxy.exposes_keys;
  process.drain_timeout = proxy.drain_timeout;
  process.takeover_timeout = proxy.takeover_timeout;
  process.log.level = base::LogLevel::Warning;
  return process;
}

route::RouteSpec route_to(std::string_view pool) {
  route::RouteSpec spec;
  spec.pool_name = pool;
  return spec;
}

route::RouteSpec moving_route(std::string_view from, std::string_view to) {
  route::RouteSpec spec;
  spec.kind = route::RouteKind::WarmUp;
  spec.children = {route_to(to), route_to(from)};
  spec.fill.moves = true;
  return spec;
}

}  // namespace

base::Result<ResizePlan> ResizePlan::load(const ResizeFiles& files) {
  const auto before = load_resized_file(files.old_path);
  const auto after = load_resized_file(files.new_path);
  if (!before || !after) {
    return before ? after.error() : before.error();
  }
  const auto name = files.pool.empty() ? choose_resized_pool(*before, *after)
                                       : base::Result<std::string>(files.pool);
  if (!name) {
    return name.error();
  }
  for (const auto& [model, path] :
       {std::pair(&*before, files.old_path), std::pair(&*after, files.new_path)}) {
    if (const auto why = find_resize_obstacle(*model, model->find_pool(*name)); !why.empty()) {
      return resize_refusal(fmt::format("cannot resize pool '{}' of {}: {}", *name, path, why));
    }
  }
  ResizePlan plan;
  plan.files_ = {.old_path = files.old_path, .new_path = files.new_path, .pool = *name};
  plan.old_ = *before->find_pool(*name);
  plan.new_ = *after->find_pool(*name);
  const auto layout_of = [](const PoolConfig& pool) {
    return std::tuple(pool.protocol, pool.options.redis.db_base, pool.options.redis.databases);
  };
  if (layout_of(plan.old_) != layout_of(plan.new_)) {
    return resize_refusal(
        "the pool must have the same protocol, redis_db and databases in both files");
  }
  if (plan.old_digest() == plan.new_digest()) {
    return resize_refusal(
        fmt::format("both files give pool '{}' the same servers and hash", *name));
  }
  plan.process_ = process_of_resize(before->process);
  plan.clients_.name = *name;
  plan.clients_.is_redis = plan.old_.is_redis();
  return plan;
}

/// The proxies keep the pool's settings, so they treat the listener as they would treat a server
/// with its address.
base::Result<void> ResizePlan::listen_at(const config::Endpoint& endpoint,
                                         const net::TlsOptions& tls) {
  config::ListenerOptions& listener = clients_.listeners.emplace_back();
  listener.endpoint = endpoint;
  if (old_.is_redis()) {
    listener.allow = {"client|unblock"};  // A proxy takes its blocked commands back with it.
  }
  const config::Endpoint reached = entrance(endpoint.port);
  placement::ServerOptions server;
  server.host = reached.is_unix() ? reached.path : reached.host;
  server.port = reached.port;
  const auto own = std::ranges::find_if(old_.credentials, [&](const auto& entry) {
    return placement::matches_server(entry.match, server);
  });
  const config::CredentialsConfig entry =
      own == old_.credentials.end() ? config::CredentialsConfig() : *own;
  const config::Secret& password =
      entry.password.is_set() ? entry.password : old_.server_password();
  const std::optional<net::TlsOptions>& proxy_tls = entry.tls ? entry.tls : old_.options.tls;
  if (std::ranges::any_of(old_.credentials, [&](const config::CredentialsConfig& other) {
        return (other.password.is_set() && !password.is_set()) || (other.tls && !proxy_tls);
      })) {
    return resize_refusal(fmt::format(
        "some servers need a password or TLS, but {} would need neither; add an entry for it to "
        "server_credentials in {}",
        reached.to_string(), files_.old_path));
  }
  if (proxy_tls.has_value() == tls.cert.empty()) {
    return resize_refusal(proxy_tls ? "the proxies reach this pool's servers with TLS, so name a "
                                      "certificate that they accept with --tls-cert"
                                    : "--tls-cert needs a pool that reaches its servers with TLS");
  }
  if (proxy_tls) {
    net::TlsOptions& served = listener.tls.emplace(tls);
    if (!proxy_tls->cert.empty()) {
      served.verify = net::TlsVerify::Require;
      served.ca = proxy_tls->ca;
    }
  }
  return ask_for_login(entry.user.empty() ? old_.options.redis.user : entry.user, password);
}

base::Result<void> ResizePlan::ask_for_login(const std::string& user,
                                             const config::Secret& password) {
  if (!password.is_set()) {
    return {};
  }
  const auto text = config::read_secret(password);
  if (!text) {
    return resize_refusal("the password of the pool's servers: " + text.error().text());
  }
  if (!old_.is_redis()) {
    process_.memcached_login = user + ":" + *text;
  } else if (user.empty() || user == "default") {
    clients_.redis_auth = password;
  } else {
    process_.users = {{.text = "user default off"},
                      {.text = fmt::format("user {} on #{} ~* &* +@all", user,
                                           acl::PasswordHash::of(*text).text())}};
  }
  return {};
}

config::Model ResizePlan::model_of(ResizeStep step,
                                   const std::shared_ptr<route::MoveControl>& mover) const {
  config::Model model{
      .process = process_,
      .pools = {as_resized(old_, kOldPoolName), as_resized(new_, kNewPoolName),
                as_moved(old_, kOldMoverPoolName), as_moved(new_, kNewMoverPoolName)}};
  if (clients_.is_redis) {
    model.pools.push_back(as_subscribed(old_, new_));
  }
  // The mover has an entry of its own, which no step changes, so that it outlasts the reloads.
  config::RouteConfig& moves = model.process.routes.emplace_back();
  moves.name = clients_.name + " mover";
  moves.is_redis = clients_.is_redis;
  moves.spec = moving_route(kOldMoverPoolName, kNewMoverPoolName);
  moves.spec.fill.mover = mover;
  if (step == ResizeStep::Checking || clients_.listeners.empty()) {
    return model;
  }
  route::RouteSpec usual = step == ResizeStep::Moving
                               ? moving_route(kOldPoolName, kNewPoolName)
                               : route_to(step == ResizeStep::Moved ? kNewPoolName : kOldPoolName);
  route::RouteSpec& root = model.process.routes.emplace_back(clients_).spec;
  if (clients_.is_redis) {
    root.kind = route::RouteKind::Resize;
    root.children = {std::move(usual), route_to(kOldPoolName), route_to(kNewPoolName),
                     route_to(kChannelPoolName)};
  } else {
    root = std::move(usual);
  }
  return model;
}

config::Endpoint ResizePlan::entrance(std::uint16_t port) const {
  config::Endpoint endpoint = clients_.listeners.front().endpoint;
  endpoint.port = port;
  std::array<char, HOST_NAME_MAX + 1> name{};
  const bool is_everywhere = endpoint.host == "0.0.0.0" || endpoint.host == "::";
  if (is_everywhere && gethostname(name.data(), name.size() - 1) == 0) {
    endpoint.host = name.data();
  }
  return endpoint;
}

std::string ResizePlan::old_digest() const {
  return placement_digest_of(old_);
}

std::string ResizePlan::new_digest() const {
  return placement_digest_of(new_);
}

}  // namespace kvferry::cli
