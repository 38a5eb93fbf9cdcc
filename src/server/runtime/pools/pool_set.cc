#include "server/runtime/pools/pool_set.h"

#include <algorithm>
#include <utility>

#include "config/pools/diversion_rules.h"
#include "config/syntax/secret.h"
#include "server/runtime/pools/delete_keeper.h"
#include "server/runtime/pools/state_directory.h"

namespace kvferry::runtime {
namespace {

base::Result<void> read_pool_secrets(const config::PoolConfig& pool,
                                     const config::SecretFiles& files, PasswordFiles& followed,
                                     backend::PoolOptions& options) {
  base::Result<void> result;
  const auto read = [&](const config::Secret& secret, const std::string& key) {
    auto text = config::read_secret(secret, files);
    if (!text) {
      result = base::Error(text.error().code(),
                           "pool '" + pool.name + "': " + key + ": " + text.error().text());
      return backend::Password();
    }
    return secret.kind == config::Secret::Kind::File ? followed.follow(secret.text, *text)
                                                     : backend::Password(*text);
  };
  options.redis.password =
      read(pool.server_password(), pool.server_auth.is_set() ? "server_auth" : "redis_auth");
  options.topology.sentinel_password = read(pool.sentinel_auth, "sentinel_auth");
  for (const config::CredentialsConfig& entry : pool.credentials) {
    options.credentials.push_back({.match = entry.match,
                                   .user = entry.user,
                                   .password = read(entry.password, "server_credentials"),
                                   .tls = entry.tls});
  }
  return result;
}

}  // namespace

PoolSet::PoolSet(const ControlContext& control, std::function<void()> publish)
    : batcher_(*control.loop, std::move(publish)),
      context_{.loop = *control.loop,
               .resolver = *control.resolver,
               .log = *control.log,
               .publish = [this] { batcher_.publish_now(); },
               .publish_soon = [this] { batcher_.publish_soon(); },
               .tls_monitor = control.tls.get(),
               .delete_logs = std::make_shared<DeleteLogs>(*control.loop)},
      script_pools_(context_),
      password_files_(*control.log) {}

base::Result<PoolSet::Keepers> PoolSet::prepare(const config::Model& model) {
  Keepers keepers;
  for (const config::PoolConfig& pool : model.pools) {
    if (!pool.has_servers()) {
      continue;
    }
    backend::PoolOptions options = pool.options;
    options.diversion = config::diversion_of(model, pool);
    if (auto settled = settle_delete_log(options); !settled) {
      return base::Error(settled.error().code(),
                         "pool '" + pool.name + "': delete_log: " + settled.error().text());
    }
    if (auto read = read_pool_secrets(pool, model.process.secret_files, password_files_, options);
        !read) {
      return std::move(read).error();
    }
    const auto before = keepers_.find(pool.name);
    auto keeper = PoolKeeper::make(context_, options,
                                   before == keepers_.end() ? nullptr : before->second.get());
    if (!keeper) {
      return base::Error(keeper.error().code(),
                         "pool '" + pool.name + "': " + keeper.error().text());
    }
    keepers[pool.name] = std::move(keeper).value();
  }
  return keepers;
}

void PoolSet::commit(Keepers keepers, const config::Model& model) {
  keepers_ = std::move(keepers);
  password_files_.follow_for_clients(model);
  auto before = std::exchange(server_infos_, {});
  for (const config::PoolConfig& pool : model.pools) {
    if (!pool.is_redis() || !pool.has_servers()) {
      continue;
    }
    std::unique_ptr<RedisServerInfo> info = std::move(before[pool.name]);
    if (info == nullptr) {
      const auto on_mode = [this, name = pool.name](const std::string& label,
                                                    std::string_view mode) {
        keepers_.at(name)->on_server_mode(label, mode);
      };
      info = std::make_unique<RedisServerInfo>(
          RedisServerInfo::Context{.loop = context_.loop,
                                   .log = context_.log,
                                   .extra_table = commands_,
                                   .on_news = context_.publish_soon,
                                   .on_mode = on_mode});
    }
    info->configure(pool.redis_clients);
    server_infos_[pool.name] = std::move(info);
  }
}

void PoolSet::start() {
  for (const auto& [name, keeper] : keepers_) {
    keeper->start();
  }
  if (batcher_.is_pending()) {
    batcher_.publish_now();  // The first requests need the addresses from the hosts file.
  }
}

bool PoolSet::is_resolving() const {
  return std::ranges::any_of(all(), &PoolKeeper::is_resolving);
}

bool PoolSet::awaits_first_layout() const {
  return std::ranges::any_of(all(), &PoolKeeper::awaits_first_layout);
}

base::Result<void> PoolSet::open_script_pools(const ScriptPools::RequestedPools& pools) {
  auto opened = script_pools_.open(pools);
  if (opened) {
    context_.publish();
  }
  return opened;
}

void PoolSet::sweep_script_pools() {
  if (script_pools_.sweep()) {
    context_.publish();
  }
}

void PoolSet::poll_password_files() {
  if (password_files_.poll()) {
    context_.publish();
  }
}

void PoolSet::on_backend_down(const std::string& pool, const std::string& label) {
  if (PoolKeeper* const keeper = find(pool)) {
    keeper->on_down(label);
  }
}

void PoolSet::on_backend_failed(const std::string& pool, const std::string& label,
                                const backend::Failure& failure) {
  if (PoolKeeper* const keeper = find(pool)) {
    keeper->on_failed(label, failure);
  }
  on_connection_lost(pool, label);
}

void PoolSet::on_connection_lost(const std::string& pool, const std::string& label) {
  if (const auto found = server_infos_.find(pool); found != server_infos_.end()) {
    found->second->on_failed(label);
  }
}

void PoolSet::on_layout_outdated(const std::string& pool, const std::string& label,
                                 const std::string& error) {
  if (PoolKeeper* const keeper = find(pool)) {
    keeper->on_layout_outdated(label, error);
  }
}

void PoolSet::query_redis_servers() {
  for (const auto& [name, info] : server_infos_) {
    info->follow(keepers_.at(name)->snapshot());
  }
}

void PoolSet::describe_redis_servers(const std::string& pool, front::RespOptions& options) const {
  if (const auto found = server_infos_.find(pool); found != server_infos_.end()) {
    found->second->describe(options);
  }
}

void PoolSet::describe_routed_servers(const std::set<std::string>& pools,
                                      front::RespOptions& options) {
  std::vector<redis::CommandDefinition> commands;
  std::vector<std::string> versions;
  for (const std::string& pool : pools) {
    front::RespOptions own;
    if (const auto found = server_infos_.find(pool); found != server_infos_.end()) {
      found->second->describe(own);
      commands.append_range(found->second->definitions());
    }
    versions.push_back(own.server_version);
  }
  options.extra_commands = std::make_shared<const redis::ExtraCommands>(commands_, commands);
  if (!versions.empty()) {
    options.server_version = std::ranges::min(versions, {}, parse_server_version);
  }
}

std::vector<std::shared_ptr<const pool::PoolSnapshot>> PoolSet::snapshots() const {
  const std::vector<const PoolKeeper*> keepers = all();
  std::vector<std::shared_ptr<const pool::PoolSnapshot>> snapshots;
  snapshots.reserve(keepers.size());
  for (const PoolKeeper* const keeper : keepers) {
    snapshots.push_back(keeper->snapshot());
  }
  return snapshots;
}

std::vector<const PoolKeeper*> PoolSet::all() const {
  std::vector<const PoolKeeper*> keepers;
  keepers.reserve(keepers_.size());
  for (const auto& [name, keeper] : keepers_) {
    keepers.push_back(keeper.get());
  }
  script_pools_.append_to(keepers);
  return keepers;
}

PoolKeeper* PoolSet::find(const std::string& pool) const {
  const auto found = keepers_.find(pool);
  return found == keepers_.end() ? script_pools_.find(pool) : found->second.get();
}

}  // namespace kvferry::runtime
