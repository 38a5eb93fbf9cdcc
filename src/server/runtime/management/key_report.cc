#include "server/runtime/management/key_report.h"

#include <cstdint>
#include <fmt/format.h>
#include <optional>

#include "core/base/json_writer.h"
#include "proxy/placement/key_hash.h"
#include "proxy/placement/placement.h"
#include "server/runtime/management/ring_report.h"
#include "server/runtime/management/route_paths.h"
#include "server/runtime/pools/layout_text.h"

namespace kvferry::runtime {
namespace {

void write_placed_backend(base::JsonWriter& out, const pool::PoolSnapshot& pool,
                          std::uint32_t index) {
  const placement::ServerOptions& server = pool.options.servers[index];
  out.key("backend");
  out.open('{');
  out.field("label", server.label);
  out.field("address", server.is_unix || server.host.empty()
                           ? server.host
                           : fmt::format("{}:{}", server.host, server.port));
  out.field("state",
            pool.health[index]->reported_state(pool.options.on_down != backend::OnDown::Keep));
  out.close('}');
}

void write_placed_shard(base::JsonWriter& out, const pool::PoolSnapshot& pool,
                        std::uint32_t index) {
  out.field("shard", shard_name(pool.layout->shards[index]));
  out.key("read_replicas");
  out.open('[');
  for (const std::uint32_t replica : pool.shards[index].replicas) {
    out.value(std::string_view(pool.options.servers[replica].label));
  }
  out.close(']');
}

/// Returns false if no backend of the pool takes the key.
bool write_pool_placement(base::JsonWriter& out, const pool::PoolSnapshot& pool,
                          std::string_view key) {
  const placement::Placement::Explained found = pool.placement->explain(key);
  out.field("hashed", found.hashed_part);
  out.field("hash", std::to_string(found.hash));  // JavaScript's numbers have only 53 bits.
  out.field("hash_function", placement::name_of(pool.options.placement.hash));
  out.field("reason",
            pool.options.servers.empty() ? "the topology is not known yet" : found.reason);
  if (found.index != placement::kNoServer) {
    out.field("target", "backend");
    write_placed_backend(out, pool, found.index);
    if (pool.layout != nullptr) {
      write_placed_shard(out, pool, found.index);
    }
    return true;
  }
  const bool is_random = !pool.placement->is_stable();
  out.field("target", is_random ? "random" : "none");
  return is_random;
}

void write_ring_placement(base::JsonWriter& out, const RingService& service, std::string_view key) {
  const ring::NodePlan& plan = *service.plan();
  const std::optional<convergence::Report> report = service.convergence_report();
  const auto& members = *plan.whole.ring;
  const std::uint64_t place = members.place_of(key);
  out.field("target", "ring");
  out.field("hashed", members.hashed_part(key));
  out.field("hash", std::to_string(place));
  out.key("replicas");
  out.open('[');
  for (const std::uint32_t owner : members.owners(members.group_at(place))) {
    out.open('{');
    write_ring_node(out, plan, report, owner);
    out.close('}');
  }
  out.close(']');
}

/// Writes `path`, and returns the name of the gutter pool if requests continue there.
std::string write_key_path(base::JsonWriter& out, std::string_view listener, const RoutePath& path,
                           const config::Model& model, const PoolSet& pools,
                           const RingService& service) {
  std::string gutter;
  const config::PoolConfig* const configured = model.find_pool(path.pool);
  const auto keeper = pools.configured().find(path.pool);
  out.open('{');
  out.field("listener", listener);
  out.field("steps", path.steps);
  out.field("pool", path.pool);
  out.field("key", path.key);
  if (configured == nullptr) {
    out.field("target", "route");
  } else if (configured->is_ring() && service.plan() != nullptr) {
    write_ring_placement(out, service, path.key);
  } else if (keeper == pools.configured().end()) {
    out.field("target", "store");
  } else if (!write_pool_placement(out, *keeper->second->snapshot(), path.key)) {
    gutter = configured->options.gutter.pool;
    out.field("gutter", gutter);
  }
  out.close('}');
  return gutter;
}

}  // namespace

std::string compose_key_report(std::string_view key, const config::Model& model,
                               const PoolSet& pools, const RingService& service) {
  base::JsonWriter out;
  const auto write = [&](std::string_view listener, RoutePath path) {
    path.pool = write_key_path(out, listener, path, model, pools, service);
    if (!path.pool.empty()) {  // A gutter pool has no gutter of its own.
      path.steps += path.steps.empty() ? "gutter" : " > gutter";
      write_key_path(out, listener, path, model, pools, service);
    }
  };
  const bool has_script = model.process.lua.has_value();
  out.open('{');
  out.field("key", key);
  out.field("script", has_script);
  out.key("paths");
  out.open('[');
  for (const config::PoolConfig& pool : model.pools) {
    if (!pool.listeners.empty() || has_script) {
      write(pool.listeners.empty() ? "lua" : std::string_view(pool.name),
            {.pool = pool.name, .key = std::string(key)});
    }
  }
  for (const config::RouteConfig& entry : model.process.routes) {
    for (const RoutePath& path : follow_routes(entry.spec, key)) {
      write(entry.name, path);
    }
  }
  out.close(']');
  out.close('}');
  return out.take() + "\n";
}

}  // namespace kvferry::runtime
