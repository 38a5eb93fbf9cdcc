#include "server/runtime/management/topology_report.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "config/choices.h"
#include "core/base/json_writer.h"
#include "server/runtime/pools/layout_text.h"

namespace kvferry::runtime {
namespace {

using admin::field;
using backend::TopologyKind;

std::string_view source_word(const PoolKeeper& keeper) {
  return config::kTopologyWords[static_cast<std::size_t>(keeper.options().topology.kind)];
}

struct TopologyView {
  std::string pool;
  std::string source;
  LayoutStatus status;
  std::uint64_t age_seconds = 0;
  TopologyKind kind = TopologyKind::Fixed;
  std::uint64_t shards = 0;
  std::uint64_t shards_without_primary = 0;
  std::uint64_t shards_without_replica = 0;
  std::uint64_t slots_covered = 0;
  std::uint64_t servers_down = 0;
  std::uint64_t replicas = 0;
  std::uint64_t replicas_unusable = 0;

  admin::MetricValue only_in(TopologyKind wanted, std::uint64_t value) const {
    return kind == wanted ? value : admin::MetricValue();
  }
  admin::MetricValue with_replicas(std::uint64_t value) const {
    return kind != TopologyKind::Dns ? value : admin::MetricValue();
  }
};

constexpr auto kTopologyMetrics = admin::metric_table<TopologyView>(
    {.section = "Topology", .key = "topologies", .labels = "pool"},
    {
        {field<&TopologyView::pool>, "pool"},
        {field<&TopologyView::source>, "source"},
        {field<&TopologyView::shards>, "shards", "kvferry_topology_shards",
         "Shards; 0 until known"},
        {field<&TopologyView::shards_without_primary>, "shards_without_primary",
         "kvferry_topology_shards_without_primary", "Shards with an unknown primary"},
        {[](const TopologyView& t) { return t.with_replicas(t.shards_without_replica); },
         "shards_without_replica", "kvferry_topology_shards_without_replica",
         "Shards without a usable replica"},
        {[](const TopologyView& t) { return t.only_in(TopologyKind::Cluster, t.slots_covered); },
         "slots_covered", "kvferry_topology_slots_covered", "Owned cluster slots, of 16384"},
        {field<&TopologyView::servers_down>, "servers_down", "kvferry_topology_servers_down",
         "Servers that are down, including the former primary after a failover"},
        {[](const TopologyView& t) { return t.with_replicas(t.replicas); }, "replicas",
         "kvferry_topology_replicas", "Replicas, usable or not"},
        {[](const TopologyView& t) { return t.with_replicas(t.replicas_unusable); },
         "replicas_unusable", "kvferry_topology_replicas_unusable",
         "Replicas that are down, loading, cut off from their primary or lagging"},
        {[](const TopologyView& t) {
           return t.only_in(TopologyKind::Sentinel, t.status.sentinels.known);
         },
         "sentinels", "kvferry_topology_sentinels", "Configured and discovered Sentinels"},
        {[](const TopologyView& t) {
           return t.only_in(TopologyKind::Sentinel, t.status.sentinels.down);
         },
         "sentinels_down", "kvferry_topology_sentinels_down", "Sentinels that give no report"},
        {field<&TopologyView::status, &LayoutStatus::refreshes_ok>, "refreshes_ok",
         "kvferry_topology_refreshes_total", "`ok` and `failed` refreshes", "result=ok"},
        {field<&TopologyView::status, &LayoutStatus::refreshes_failed>, "refreshes_failed",
         "kvferry_topology_refreshes_total", "", "result=failed"},
        {field<&TopologyView::status, &LayoutStatus::changes>, "changes",
         "kvferry_topology_changes_total", "New topologies, including the first"},
        {field<&TopologyView::age_seconds>, "age_seconds", "kvferry_topology_age_seconds",
         "Time since the last successful refresh, or the pool's creation"},
        {field<&TopologyView::status, &LayoutStatus::error>, "error"},
        {[](const TopologyView& t) { return !t.status.error.empty(); }, "",
         "kvferry_topology_last_refresh_failed", "1 if the last refresh failed"},
    });

void add_topology(const PoolKeeper& keeper, const LayoutStatus& status, base::SteadyTime now,
                  admin::MetricsModel& model) {
  TopologyView view{
      .pool = keeper.options().name,
      .source = std::string(source_word(keeper)),
      .status = status,
      .age_seconds = static_cast<std::uint64_t>((now - status.fresh_at) / base::Seconds(1)),
      .kind = keeper.options().topology.kind};
  const pool::PoolSnapshot& snapshot = *keeper.snapshot();
  view.shards = snapshot.shards.size();
  for (std::size_t i = 0; i < snapshot.shards.size(); ++i) {
    const topology::Shard& shard = snapshot.layout->shards[i];
    const std::size_t usable = usable_replicas(snapshot, i);
    view.shards_without_primary += shard.primary.host.empty() ? 1 : 0;
    view.shards_without_replica += usable == 0 ? 1 : 0;
    view.slots_covered += slot_count(shard.slots);
    view.replicas += shard.replicas.size();
    view.replicas_unusable += shard.replicas.size() - usable;
  }
  for (std::size_t i = 0; i < snapshot.health.size(); ++i) {
    const bool is_known = !snapshot.options.servers[i].host.empty();
    view.servers_down += is_known && !snapshot.health[i]->is_reported_up() ? 1 : 0;
  }
  model.add(kTopologyMetrics, view, {view.pool});
}

void write_topology_servers(base::JsonWriter& out, const pool::PoolSnapshot& snapshot) {
  const std::vector<LayoutMember> members = members_of(snapshot);
  out.key("servers");
  out.open('[');
  for (std::size_t i = 0; i < members.size(); ++i) {
    const LayoutMember& member = members[i];
    const net::Address& address = snapshot.addresses[i];
    out.open('{');
    out.field("label", member.server->label);
    out.field("address", address.is_set() ? address.to_string() : std::string());
    out.field("state", snapshot.health[i]->is_reported_up() ? "up" : "down");
    out.field("role", member.role);
    out.field("shard", member.shard);
    out.field("zone", member.server->zone);
    out.field("slots", slots_text(member.slots));
    out.field("problem", member.problem);
    out.field("usable_replicas", std::uint64_t{usable_replicas(snapshot, i)});
    out.close('}');
  }
  out.close(']');
}

}  // namespace

void add_topology_metrics(const PoolSet& pools, base::SteadyTime now, admin::MetricsModel& model) {
  for (const PoolKeeper* const keeper : pools.all()) {
    if (const LayoutStatus* const status = keeper->layout_status()) {
      add_topology(*keeper, *status, now, model);
    }
  }
}

void describe_topology_metrics(admin::MetricsModel& model) {
  model.describe(kTopologyMetrics);
}

std::string compose_topology_report(const PoolSet& pools, base::SteadyTime now) {
  base::JsonWriter out;
  out.open('{');
  out.key("pools");
  out.open('[');
  for (const PoolKeeper* const keeper : pools.all()) {
    out.open('{');
    if (const LayoutStatus* const status = keeper->layout_status()) {
      admin::MetricsModel model;
      add_topology(*keeper, *status, now, model);
      admin::write_record(out, model.records().front());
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
