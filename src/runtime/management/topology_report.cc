#include "runtime/management/topology_report.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "admin/json_writer.h"
#include "config/choices.h"
#include "runtime/pools/layout_text.h"

namespace kvferry::runtime {
namespace {

std::string_view source_word(const PoolKeeper& keeper) {
  return config::kTopologyWords[static_cast<std::size_t>(keeper.options().topology.kind)];
}

admin::TopologyMetrics measure_topology(const PoolKeeper& keeper, const LayoutStatus& status,
                                        base::SteadyTime now) {
  admin::TopologyMetrics metrics{
      .pool = keeper.options().name,
      .source = std::string(source_word(keeper)),
      .has_slots = keeper.options().topology.kind == backend::TopologyKind::Cluster,
      .refreshes_ok = status.refreshes_ok,
      .refreshes_failed = status.refreshes_failed,
      .changes = status.changes,
      .age = std::chrono::duration_cast<base::Seconds>(now - status.fresh_at),
      .error = status.error};
  if (const auto& layout = keeper.snapshot()->layout; layout != nullptr) {
    metrics.shards = layout->shards.size();
    for (const topology::Shard& shard : layout->shards) {
      metrics.shards_without_primary += shard.primary.host.empty() ? 1 : 0;
      metrics.slots_covered += slot_count(shard.slots);
    }
  }
  return metrics;
}

void write_topology_servers(admin::JsonWriter& out, const pool::PoolSnapshot& snapshot) {
  const std::vector<LayoutMember> members = members_of(snapshot);
  out.key("servers");
  out.open('[');
  for (std::size_t i = 0; i < members.size(); ++i) {
    const LayoutMember& member = members[i];
    const net::Address& address = snapshot.addresses[i];
    out.open('{');
    out.field("label", member.server->label);
    out.field("address", address.is_set() ? address.to_string() : std::string());
    out.field("state", snapshot.health[i]->is_down() ? "down" : "up");
    out.field("role", member.role);
    out.field("shard", member.shard);
    out.field("zone", member.server->zone);
    out.field("slots", slots_text(member.slots));
    out.field("problem", member.problem);
    out.close('}');
  }
  out.close(']');
}

}  // namespace

std::vector<admin::TopologyMetrics> measure_topologies(const PoolSet& pools, base::SteadyTime now) {
  std::vector<admin::TopologyMetrics> all;
  for (const PoolKeeper* const keeper : pools.all()) {
    if (const LayoutStatus* const status = keeper->layout_status()) {
      all.push_back(measure_topology(*keeper, *status, now));
    }
  }
  return all;
}

std::string compose_topology_report(const PoolSet& pools, base::SteadyTime now) {
  admin::JsonWriter out;
  out.open('{');
  out.key("pools");
  out.open('[');
  for (const PoolKeeper* const keeper : pools.all()) {
    out.open('{');
    if (const LayoutStatus* const status = keeper->layout_status()) {
      admin::write_topology_fields(out, measure_topology(*keeper, *status, now));
    } else {
      out.field("pool", keeper->options().name);
      out.field("source", source_word(*keeper));
      out.field("shards", std::uint64_t{keeper->snapshot()->shard_count()});
    }
    write_topology_servers(out, *keeper->snapshot());
    out.close('}');
  }
  out.close(']');
  out.close('}');
  return out.take() + "\n";
}

}  // namespace kvferry::runtime
