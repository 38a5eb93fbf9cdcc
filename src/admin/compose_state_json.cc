#include <array>

#include "admin/json_writer.h"
#include "admin/metrics_model.h"

namespace kvferry::admin {

namespace {

void write_counts(JsonWriter& out, std::string_view name, const std::vector<NamedCount>& counts) {
  out.key(name);
  out.open('{');
  for (const NamedCount& count : counts) {
    out.field(count.name, count.value);
  }
  out.close('}');
}

void write_latency(JsonWriter& out, const base::HistogramSum& latency) {
  out.key("latency_us");
  out.open('{');
  out.field("count", latency.total());
  out.field("mean", latency.total() == 0 ? 0 : latency.sum_us() / latency.total());
  out.field("p50", latency.quantile_us(0.5));
  out.field("p99", latency.quantile_us(0.99));
  out.field("p99.9", latency.quantile_us(0.999));
  out.field("sum", latency.sum_us());
  out.close('}');
}

/// Writes the request count of each non-empty bucket under the bucket's upper bound. A reader gets
/// the quantiles of an interval from the difference of two such objects.
void write_latency_buckets(JsonWriter& out, const std::vector<CommandMetrics>& commands) {
  base::HistogramSum latency;
  for (const CommandMetrics& command : commands) {
    latency.add(command.latency);
  }
  out.key("latency_buckets_us");
  out.open('{');
  for (std::size_t bucket = 0; bucket < base::Histogram::kBuckets; ++bucket) {
    if (latency.count(bucket) != 0) {
      out.field(std::to_string(base::Histogram::upper_bound_us(bucket)), latency.count(bucket));
    }
  }
  out.close('}');
}

void write_process_state(JsonWriter& out, const ProcessMetrics& process) {
  out.key("process");
  out.open('{');
  out.field("version", process.version);
  out.field("io", process.io_engine);
  out.field("uptime_seconds", static_cast<std::uint64_t>(process.uptime.count()));
  out.field("workers", std::uint64_t{process.workers});
  out.field("draining", process.is_draining);
  out.field("cpu_user_us", static_cast<std::uint64_t>(process.usage.cpu_user.count()));
  out.field("cpu_system_us", static_cast<std::uint64_t>(process.usage.cpu_system.count()));
  out.field("resident_memory_bytes", process.usage.resident_bytes);
  out.field("memory_budget_used_bytes", process.memory_used_bytes);
  out.field("memory_budget_limit_bytes", process.memory_limit_bytes);
  out.field("open_descriptors", process.usage.open_descriptors);
  out.field("descriptors_limit", process.usage.descriptors_max);
  out.field("config_version", process.config_version);
  out.field("reloads_ok", process.reloads_ok);
  out.field("reloads_failed", process.reloads_failed);
  out.field("last_reload_error", process.last_reload_error);
  out.field("log_lines_lost", process.log_lines_lost);
  out.field("admin_connections_rejected", process.admin_connections_rejected);
  out.close('}');
}

void write_front(JsonWriter& out, const FrontMetrics& front) {
  out.open('{');
  out.field("name", front.name);
  out.field("address", front.address);
  out.field("connections", front.connections);
  out.field("connections_total", front.connections_total);
  out.field("connections_rejected", front.connections_rejected);
  out.field("received_bytes", front.bytes_in);
  out.field("sent_bytes", front.bytes_out);
  out.key("commands");
  out.open('{');
  for (const CommandMetrics& command : front.commands) {
    out.key(command.command);
    out.open('{');
    out.field("requests", command.requests);
    write_latency(out, command.latency);
    out.close('}');
  }
  out.close('}');
  write_counts(out, "errors", front.errors);
  write_latency_buckets(out, front.commands);
  out.close('}');
}

void write_backend(JsonWriter& out, const BackendMetrics& backend) {
  out.open('{');
  out.field("pool", backend.pool);
  out.field("label", backend.label);
  out.field("address", backend.address);
  out.field("state", backend_state_name(backend.state));
  if (!backend.role.empty()) {
    out.field("role", backend.role);
    out.field("shard", backend.shard);
    out.field("zone", backend.zone);
  }
  out.field("links", backend.links);
  out.field("inflight", backend.inflight);
  out.field("queue_bytes", backend.queue_bytes);
  out.field("requests", backend.requests);
  out.field("received_bytes", backend.bytes_in);
  out.field("sent_bytes", backend.bytes_out);
  out.field("connects", backend.connects);
  out.field("ejections", backend.ejections);
  out.field("repeats", backend.repeats);
  out.field("late_replies", backend.late_replies);
  out.field("pins", backend.pins);
  out.field("blocked_clients", backend.waiting);
  out.field("watch_lost", backend.watch_lost);
  if (backend.hits + backend.misses != 0) {
    out.field("hits", backend.hits);
    out.field("misses", backend.misses);
  }
  write_counts(out, "errors", backend.errors);
  write_latency(out, backend.latency);
  out.close('}');
}

void write_script_backends(JsonWriter& out, const std::vector<ScriptBackendMetrics>& backends) {
  if (backends.empty()) {
    return;
  }
  out.key("script_backends");
  out.open('[');
  for (const ScriptBackendMetrics& backend : backends) {
    out.open('{');
    out.field("label", backend.label);
    out.field("hits", backend.hits);
    out.field("misses", backend.misses);
    out.close('}');
  }
  out.close(']');
}

void write_topology_states(JsonWriter& out, const std::vector<TopologyMetrics>& topologies) {
  if (topologies.empty()) {
    return;
  }
  out.key("topologies");
  out.open('[');
  for (const TopologyMetrics& topology : topologies) {
    out.open('{');
    write_topology_fields(out, topology);
    out.close('}');
  }
  out.close(']');
}

void write_pubsub_states(JsonWriter& out, const std::vector<PubsubMetrics>& pubsubs) {
  out.key("pubsub");
  out.open('[');
  for (const PubsubMetrics& pubsub : pubsubs) {
    out.open('{');
    out.field("pool", pubsub.pool);
    out.field("channels", pubsub.channels);
    out.field("patterns", pubsub.patterns);
    out.field("shard_channels", pubsub.shard_channels);
    out.field("subscribers", pubsub.subscribers);
    out.field("messages", pubsub.messages);
    out.field("deliveries", pubsub.deliveries);
    out.field("gaps", pubsub.gaps);
    out.close('}');
  }
  out.close(']');
}

void write_tls_state(JsonWriter& out, const MetricsModel& model) {
  out.key("tls");
  out.open('[');
  for (const TlsMetrics& tls : model.tls) {
    out.open('{');
    out.field("peer", tls.peer);
    out.field("handshakes", tls.handshakes);
    out.field("resumed", tls.resumed);
    write_counts(out, "failures", tls.failures);
    out.close('}');
  }
  out.close(']');
  write_counts(out, "certificates", model.certificates);
}

}  // namespace

std::string_view backend_state_name(BackendState state) noexcept {
  constexpr std::array<std::string_view, 3> kNames = {"up", "down", "ejected"};
  return kNames[static_cast<std::size_t>(state)];
}

void write_topology_fields(JsonWriter& out, const TopologyMetrics& topology) {
  out.field("pool", topology.pool);
  out.field("source", topology.source);
  out.field("shards", topology.shards);
  out.field("shards_without_primary", topology.shards_without_primary);
  if (topology.has_slots) {
    out.field("slots_covered", topology.slots_covered);
  }
  out.field("refreshes_ok", topology.refreshes_ok);
  out.field("refreshes_failed", topology.refreshes_failed);
  out.field("changes", topology.changes);
  out.field("age_seconds", static_cast<std::uint64_t>(topology.age.count()));
  out.field("error", topology.error);
}

std::string compose_state_json(const MetricsModel& model) {
  JsonWriter out;
  out.open('{');
  write_process_state(out, model.process);
  out.key("listeners");
  out.open('[');
  for (const FrontMetrics& front : model.fronts) {
    write_front(out, front);
  }
  out.close(']');
  out.key("backends");
  out.open('[');
  for (const BackendMetrics& backend : model.backends) {
    write_backend(out, backend);
  }
  out.close(']');
  write_script_backends(out, model.script_backends);
  write_topology_states(out, model.topologies);
  write_pubsub_states(out, model.pubsubs);
  write_tls_state(out, model);
  write_counts(out, "store", model.store);
  write_counts(out, "routes", model.routes);
  write_counts(out, "near_caches", model.near_caches);
  if (!model.ring.empty()) {
    write_counts(out, "ring", model.ring);
    write_counts(out, "ring_now", model.ring_now);
  }
  out.close('}');
  return out.take() + "\n";
}

}  // namespace kvferry::admin
