#include "server/cli/explain/model_explainer.h"

#include <cstdint>
#include <fmt/format.h>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/json_text.h"
#include "core/base/number_text.h"
#include "proxy/placement/key_hash.h"
#include "proxy/placement/placement.h"
#include "server/runtime/management/route_paths.h"
#include "server/runtime/pools/layout_text.h"

namespace kvferry::cli {
namespace {

using runtime::follow_routes;
using runtime::RoutePath;
using PlacementPointer = std::shared_ptr<const placement::Placement>;

constexpr std::string_view kLiveAdvice =
    "GET /explain on the admin port of a running kvferry has the answer";

/// Returns what the pool's keys are placed on: its servers, or its named shards.
std::vector<placement::ServerOptions> key_owners(const backend::PoolOptions& pool) {
  std::vector<placement::ServerOptions> owners = pool.servers;
  for (const auto* const shards : {&pool.topology.masters, &pool.topology.groups}) {
    for (const backend::ServerGroup& shard : *shards) {
      owners.push_back(runtime::shard_owner(shard.name, shard.weight));
    }
  }
  return owners;
}

std::string shard_text(const backend::TopologyOptions& topology, std::uint32_t index) {
  if (topology.kind == backend::TopologyKind::Sentinel) {
    return fmt::format("the primary of {}, which only the Sentinels know; {}",
                       topology.masters[index].name, kLiveAdvice);
  }
  const backend::ServerGroup& group = topology.groups[index];
  if (topology.role_source == backend::RoleSource::Probe) {
    return fmt::format("the server of {} that reports itself as primary; {}", group.name,
                       kLiveAdvice);
  }
  return fmt::format("{}, the primary of {}", group.servers.front().label, group.name);
}

std::string backend_text(const config::PoolConfig& pool, std::uint32_t index) {
  if (index == placement::kNoServer) {
    return "a new choice for every request";
  }
  if (pool.has_topology()) {
    return shard_text(pool.options.topology, index);
  }
  const placement::ServerOptions& server = pool.options.servers[index];
  const std::string address =
      server.is_unix ? server.host : fmt::format("{}:{}", server.host, server.port);
  return fmt::format("{} ({}, weight {}; entry {} of the list, line {})", server.label, address,
                     server.weight, index, server.line);
}

/// Explains the keys of one pool of servers, or of the embedded store.
class PoolExplainer final : public KeyExplainer {
 public:
  /// `placement` is null for the embedded store.
  PoolExplainer(const config::PoolConfig& pool, PlacementPointer placement, bool is_tsv,
                std::FILE* out)
      : pool_(pool),
        placement_(std::move(placement)),
        owners_(key_owners(pool.options)),
        counts_(owners_.size()),
        is_tsv_(is_tsv),
        out_(out) {}

  void show(std::string_view key) override {
    if (is_tsv_) {
      print_row(key);
    } else {
      print_for_people(key);
    }
  }

  void count(std::string_view key) override {
    ++key_count_;
    if (placement_ == nullptr || !placement_->is_stable()) {
      return;
    }
    std::uint64_t unused_random_state = 1;
    const std::uint32_t index = placement_->select(key, unused_random_state);
    if (index != placement::kNoServer) {
      ++counts_[index];
    }
  }

  void print_counts() override {
    fmt::print(out_, "{} keys\n", key_count_);
    if (placement_ == nullptr || !placement_->is_stable()) {
      fmt::print(out_, "  {}\n",
                 placement_ == nullptr ? "all of them in the embedded store"
                                       : "each request picks a random backend");
      return;
    }
    const std::vector<placement::Placement::Share> shares = placement_->shares();
    fmt::print(out_, "  {:>10} {:>8} {:>8} {:>8}  backend\n", "keys", "share", "ring", "weight");
    for (std::size_t index = 0; index < shares.size(); ++index) {
      const double part =
          key_count_ == 0 ? 0
                          : static_cast<double>(counts_[index]) / static_cast<double>(key_count_);
      fmt::print(out_, "  {:>10} {:>6.2f} % {:>6.2f} % {:>6.2f} %  {}\n", counts_[index],
                 part * 100, shares[index].actual * 100, shares[index].expected * 100,
                 owners_[index].label);
    }
  }

 private:
  void print_row(std::string_view key) const {
    if (placement_ == nullptr) {
      fmt::print(out_, "{}\t-\t-\t-\t-\n", base::to_hex(key));
      return;
    }
    const placement::Placement::Explained found = placement_->explain(key);
    const bool is_found = found.index != placement::kNoServer;
    fmt::print(out_, "{}\t{}\t{}\t{}\t{}\n", base::to_hex(key), base::to_hex(found.hashed_part),
               found.hash, is_found ? fmt::format("{}", found.index) : "-",
               is_found ? owners_[found.index].label : "-");
  }

  void print_for_people(std::string_view key) const {
    if (placement_ == nullptr) {
      fmt::print(out_, "  backend  the embedded store\n");
      return;
    }
    const placement::PlacementOptions& options = pool_.options.placement;
    const placement::Placement::Explained found = placement_->explain(key);
    const bool is_whole = found.hashed_part.size() == key.size();
    if (placement::is_mcrouter_distribution(options.distribution)) {
      fmt::print(out_, "  hashed   {}{}\n", base::json_string(found.hashed_part),
                 options.salt.empty() ? "" : ", with the salt " + base::json_string(options.salt));
    } else {
      fmt::print(out_, "  hashed   {}{}\n", base::json_string(found.hashed_part),
                 is_whole
                     ? ", the whole key"
                     : fmt::format(", the part inside {}", base::json_string(options.hash_tag)));
      fmt::print(out_, "  hash     {} ({})\n", found.hash, placement::name_of(options.hash));
    }
    if (found.ring_point) {
      fmt::print(out_, "  point    {}\n", *found.ring_point);
    }
    fmt::print(out_, "  backend  {}\n", backend_text(pool_, found.index));
    fmt::print(out_, "  why      {}\n", found.reason);
  }

  const config::PoolConfig& pool_;
  PlacementPointer placement_;
  std::vector<placement::ServerOptions> owners_;
  std::vector<std::uint64_t> counts_;  // By server.
  std::uint64_t key_count_ = 0;
  bool is_tsv_;
  std::FILE* out_;
};

/// Explains the keys of a Redis Cluster or a DNS pool, whose servers the configuration does not
/// list.
class DiscoveredPoolExplainer final : public KeyExplainer {
 public:
  DiscoveredPoolExplainer(const backend::PoolOptions& pool, bool is_tsv, std::FILE* out)
      : options_(pool.placement),
        is_cluster_(pool.topology.kind == backend::TopologyKind::Cluster),
        is_tsv_(is_tsv),
        out_(out) {}

  void show(std::string_view key) override {
    const std::string_view part = placement::hashed_part(key, options_.hash_tag);
    const std::uint64_t hash = placement::hash_key(options_.hash, part);
    if (is_tsv_) {
      fmt::print(out_, "{}\t{}\t{}\t-\t-\n", base::to_hex(key), base::to_hex(part), hash);
      return;
    }
    fmt::print(out_, "  hashed   {}\n", base::json_string(part));
    if (is_cluster_) {
      fmt::print(out_, "  slot     {}\n", hash);
    } else {
      fmt::print(out_, "  hash     {} ({})\n", hash, placement::name_of(options_.hash));
    }
    fmt::print(out_, "  backend  unknown, because {}; {}\n", reason(), kLiveAdvice);
  }
  void count(std::string_view /*key*/) override { ++key_count_; }
  void print_counts() override {
    fmt::print(out_, "{} keys\n  their spread is unknown, because {}\n", key_count_, reason());
  }

 private:
  std::string_view reason() const {
    return is_cluster_ ? "the cluster assigns the slots" : "the servers come from DNS";
  }

  const placement::PlacementOptions& options_;
  bool is_cluster_;
  bool is_tsv_;
  std::FILE* out_;
  std::uint64_t key_count_ = 0;
};

using PoolExplainers = std::map<std::string, std::unique_ptr<KeyExplainer>>;

/// Passes each key to the explainers of the pools that it can reach.
class ModelExplainer final : public KeyExplainer {
 public:
  /// `follows_listeners` is false if `pools` has just the one pool that the user chose.
  ModelExplainer(const config::Model& model, PoolExplainers pools, bool follows_listeners,
                 std::FILE* out)
      : model_(model), pools_(std::move(pools)), follows_listeners_(follows_listeners), out_(out) {}

  void show(std::string_view key) override {
    if (follows_listeners_ && model_.process.lua) {
      fmt::print(out_, "  lua      the script decides for its listeners, and may use any pool\n");
    }
    for (const config::PoolConfig& pool : model_.pools) {
      if (gets_every_key(pool)) {
        show_in_pool(pool.name, key);
      }
    }
    if (!follows_listeners_) {
      return;
    }
    for (const config::RouteConfig& entry : model_.process.routes) {
      for (const RoutePath& path : follow_routes(entry.spec, key)) {
        show_path(entry, path, key);
      }
    }
  }

  void count(std::string_view key) override {
    std::set<std::pair<std::string, std::string>> reached;  // Pools, and the key in each.
    for (const config::RouteConfig& entry : model_.process.routes) {
      for (const RoutePath& path : follow_routes(entry.spec, key)) {
        if (follows_listeners_ && !path.pool.empty()) {
          reached.emplace(path.pool, path.key);
        }
      }
    }
    for (const config::PoolConfig& pool : model_.pools) {
      if (gets_every_key(pool)) {
        reached.emplace(pool.name, key);
      }
    }
    for (const auto& [pool, key_in_pool] : reached) {
      pools_.at(pool)->count(key_in_pool);
    }
  }

  void print_counts() override {
    for (const config::PoolConfig& pool : model_.pools) {
      if (pools_.contains(pool.name)) {
        fmt::print(out_, "pool {}: ", pool.name);
        pools_.at(pool.name)->print_counts();
      }
    }
  }

 private:
  bool gets_every_key(const config::PoolConfig& pool) const {
    return follows_listeners_ ? !pool.listeners.empty() || model_.process.lua.has_value()
                              : pools_.contains(pool.name);
  }

  void show_in_pool(const std::string& pool, std::string_view key) {
    fmt::print(out_, "  pool     {}\n", pool);
    pools_.at(pool)->show(key);
  }

  void show_path(const config::RouteConfig& entry, const RoutePath& path, std::string_view key) {
    fmt::print(out_, "  routes   {}: {}\n", entry.name, path.steps);
    if (path.pool.empty()) {
      fmt::print(out_, "  backend  none; the route answers\n");
      return;
    }
    if (path.key != key) {
      fmt::print(out_, "  renamed  {}\n", base::json_string(path.key));
    }
    show_in_pool(path.pool, path.key);
  }

  const config::Model& model_;
  PoolExplainers pools_;
  bool follows_listeners_;
  std::FILE* out_;
};

/// Builds the placements of pools. Equal pools share one, because a large ring is slow to build.
class PlacementCache {
 public:
  /// Returns null for a pool without servers.
  base::Result<PlacementPointer> of(const config::PoolConfig& pool) {
    if (!pool.has_servers()) {
      return PlacementPointer();
    }
    const backend::PoolOptions& options = pool.options;
    for (const auto& [other, placement] : built_) {
      if (other->placement == options.placement && other->servers == options.servers &&
          other->topology == options.topology) {
        return placement;
      }
    }
    const std::vector<placement::ServerOptions> owners = key_owners(options);
    auto made = placement::Placement::make(options.placement, owners,
                                           std::vector<bool>(owners.size(), true));
    if (!made) {
      return base::Error(made.error().code(),
                         fmt::format("pool '{}': {}", pool.name, made.error().text()));
    }
    built_.emplace_back(&options, *made);
    return made;
  }

 private:
  std::vector<std::pair<const backend::PoolOptions*, PlacementPointer>> built_;
};

base::Result<void> check_pool_choice(const config::Model& model, const ExplainOptions& options) {
  std::string names;
  for (const config::PoolConfig& pool : model.pools) {
    names.append(names.empty() ? "" : ", ").append(pool.name);
  }
  std::string error;
  if (model.pools.empty() && (options.tsv || model.process.routes.empty())) {
    error = "the configuration has no pools; the pools that a script makes cannot be explained";
  } else if (!options.pool.empty() && model.find_pool(options.pool) == nullptr) {
    error = fmt::format("pool '{}' is not defined; pools are: {}", options.pool, names);
  } else if (options.tsv && options.pool.empty() && model.pools.size() > 1) {
    error = "--tsv shows one pool; choose it with --pool: " + names;
  } else {
    return {};
  }
  return base::Error(base::ErrorCode::InvalidInput, error);
}

}  // namespace

base::Result<std::unique_ptr<KeyExplainer>> explain_model(const config::Model& model,
                                                          const ExplainOptions& options,
                                                          std::unique_ptr<KeyExplainer> ring,
                                                          std::FILE* out) {
  if (auto chosen = check_pool_choice(model, options); !chosen) {
    return std::move(chosen).error();
  }
  PoolExplainers pools;
  if (ring != nullptr && options.pool.empty()) {
    pools.emplace(model.pools.front().name, std::move(ring));
  }
  PlacementCache placements;
  for (const config::PoolConfig& pool : model.pools) {
    if (pool.is_ring() || (!options.pool.empty() && pool.name != options.pool)) {
      continue;
    }
    const backend::TopologyKind kind = pool.options.topology.kind;
    if (kind == backend::TopologyKind::Cluster || kind == backend::TopologyKind::Dns) {
      pools.emplace(pool.name,
                    std::make_unique<DiscoveredPoolExplainer>(pool.options, options.tsv, out));
      continue;
    }
    auto placement = placements.of(pool);
    if (!placement) {
      return std::move(placement).error();
    }
    pools.emplace(pool.name, std::make_unique<PoolExplainer>(pool, *placement, options.tsv, out));
  }
  if (options.tsv && options.spread_file.empty()) {
    return std::move(pools.begin()->second);
  }
  return {std::make_unique<ModelExplainer>(model, std::move(pools), options.pool.empty(), out)};
}

}  // namespace kvferry::cli
