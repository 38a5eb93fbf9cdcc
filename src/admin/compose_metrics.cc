#include "admin/metrics_model.h"
#include "admin/metrics_writer.h"

namespace kvferry::admin {

namespace {

using enum MetricType;

/// The samples of one family, one for each of `items`.
template <typename Item, typename LabelsOf, typename ValueOf>
void write_each(MetricsWriter& out, const std::vector<Item>& items, LabelsOf labels_of,
                ValueOf value_of) {
  for (const Item& item : items) {
    out.sample(labels_of(item), value_of(item));
  }
}

template <typename Number>
void write_one(MetricsWriter& out, std::string_view name, std::string_view help, MetricType type,
               Number value) {
  out.family(name, help, type);
  out.sample({}, value);
}

double seconds_of(base::Micros time) noexcept {
  return std::chrono::duration<double>(time).count();
}

void write_process(MetricsWriter& out, const ProcessMetrics& process) {
  out.family("kvferry_build_info", "Version of the program and the I/O engine in use; always 1.",
             Gauge);
  out.sample({{"version", process.version}, {"io", process.io_engine}}, std::uint64_t{1});
  write_one(out, "kvferry_uptime_seconds", "Time since the start of the process.", Gauge,
            static_cast<std::uint64_t>(process.uptime.count()));
  write_one(out, "kvferry_workers", "Worker threads.", Gauge, std::uint64_t{process.workers});
  write_one(out, "kvferry_draining", "1 while the process drains before it exits.", Gauge,
            std::uint64_t{process.is_draining ? 1U : 0U});
  out.family("kvferry_cpu_seconds_total", "CPU time of the process.", Counter);
  out.sample({{"mode", "user"}}, seconds_of(process.usage.cpu_user));
  out.sample({{"mode", "system"}}, seconds_of(process.usage.cpu_system));
  write_one(out, "kvferry_resident_memory_bytes", "Resident memory of the process.", Gauge,
            process.usage.resident_bytes);
  write_one(out, "kvferry_memory_budget_used_bytes", "Bytes charged to memory_limit.", Gauge,
            process.memory_used_bytes);
  write_one(out, "kvferry_memory_budget_limit_bytes", "memory_limit; 0 means no limit.", Gauge,
            process.memory_limit_bytes);
  write_one(out, "kvferry_open_descriptors", "Open file descriptors.", Gauge,
            process.usage.open_descriptors);
  write_one(out, "kvferry_descriptors_limit", "Most descriptors that the process may open.", Gauge,
            process.usage.descriptors_max);
  write_one(out, "kvferry_config_version", "Configurations applied since the start.", Gauge,
            process.config_version);
  out.family("kvferry_reloads_total", "Reloads by result.", Counter);
  out.sample({{"result", "ok"}}, process.reloads_ok);
  out.sample({{"result", "failed"}}, process.reloads_failed);
  write_one(out, "kvferry_last_reload_failed", "1 when the last reload was refused.", Gauge,
            std::uint64_t{process.last_reload_error.empty() ? 0U : 1U});
  write_one(out, "kvferry_slow_requests_total",
            "Requests of Redis clients that took slowlog_us or more.", Counter,
            process.slow_requests);
  write_one(out, "kvferry_log_lines_lost_total", "Log lines that were dropped.", Counter,
            process.log_lines_lost);
  write_one(out, "kvferry_admin_connections_rejected_total",
            "Admin connections closed at once because there were too many.", Counter,
            process.admin_connections_rejected);
}

Labels front_labels(const FrontMetrics& front) {
  return {{"listener", front.name}};
}

void write_front_commands(MetricsWriter& out, const std::vector<FrontMetrics>& fronts) {
  const auto labels_of = [](const FrontMetrics& front, const CommandMetrics& command) {
    return Labels{{"listener", front.name}, {"command", command.command}};
  };
  out.family("kvferry_requests_total", "Requests of clients by command.", Counter);
  for (const FrontMetrics& front : fronts) {
    for (const CommandMetrics& command : front.commands) {
      out.sample(labels_of(front, command), command.requests);
    }
  }
  out.family("kvferry_request_duration_seconds", "Request parsed to reply queued, by command.",
             Histogram);
  for (const FrontMetrics& front : fronts) {
    for (const CommandMetrics& command : front.commands) {
      // Commands that nobody has sent would be most of the page.
      if (command.latency.total() != 0) {
        out.histogram(labels_of(front, command), command.latency);
      }
    }
  }
  out.family("kvferry_request_errors_total", "Error replies to clients by kind.", Counter);
  for (const FrontMetrics& front : fronts) {
    for (const NamedCount& error : front.errors) {
      out.sample({{"listener", front.name}, {"kind", error.name}}, error.value);
    }
  }
  out.family("kvferry_redis_errors_total", "Error replies to clients of Redis by their first word.",
             Counter);
  for (const FrontMetrics& front : fronts) {
    for (const NamedCount& error : front.redis_errors) {
      out.sample({{"listener", front.name}, {"code", error.name}}, error.value);
    }
  }
}

void write_fronts(MetricsWriter& out, const std::vector<FrontMetrics>& fronts) {
  out.family("kvferry_listener_info", "Address of each listener; always 1.", Gauge);
  for (const FrontMetrics& front : fronts) {
    out.sample({{"listener", front.name}, {"address", front.address}}, std::uint64_t{1});
  }
  const auto write = [&](std::string_view name, std::string_view help, MetricType type,
                         std::uint64_t FrontMetrics::* member) {
    out.family(name, help, type);
    write_each(out, fronts, front_labels,
               [member](const FrontMetrics& front) { return front.*member; });
  };
  write("kvferry_connections", "Client connections now.", Gauge, &FrontMetrics::connections);
  write("kvferry_connections_total", "Client connections accepted.", Counter,
        &FrontMetrics::connections_total);
  write("kvferry_connections_rejected_total", "Client connections closed at once by a limit.",
        Counter, &FrontMetrics::connections_rejected);
  write("kvferry_received_bytes_total", "Bytes received from clients.", Counter,
        &FrontMetrics::bytes_in);
  write("kvferry_sent_bytes_total", "Bytes sent to clients.", Counter, &FrontMetrics::bytes_out);
  write_front_commands(out, fronts);
}

Labels backend_labels(const BackendMetrics& backend) {
  return {{"pool", backend.pool}, {"backend", backend.label}};
}

void write_backend_states(MetricsWriter& out, const std::vector<BackendMetrics>& backends) {
  out.family("kvferry_backend_info", "Address of each backend; always 1.", Gauge);
  for (const BackendMetrics& backend : backends) {
    Labels labels = backend_labels(backend);
    labels.emplace_back("address", backend.address);
    out.sample(labels, std::uint64_t{1});
  }
  out.family("kvferry_backend_state", "1 for the state that a backend is in.", Gauge);
  for (const BackendMetrics& backend : backends) {
    for (const BackendState state : {BackendState::Up, BackendState::Down, BackendState::Ejected}) {
      Labels labels = backend_labels(backend);
      labels.emplace_back("state", backend_state_name(state));
      out.sample(labels, std::uint64_t{backend.state == state ? 1U : 0U});
    }
  }
}

/// A backend has samples from its first read on.
void write_lookups(MetricsWriter& out, const MetricsModel& model) {
  // A memcached backend of a script may be in any number of pools, none of which has a name.
  const std::string script_pool = "lua:memcached";
  out.family("kvferry_backend_lookups_total", "Keys read from a backend, by result.", Counter);
  const auto write = [&out](const std::string& pool, const auto& backend) {
    if (backend.hits + backend.misses != 0) {
      out.sample({{"pool", pool}, {"backend", backend.label}, {"result", "hit"}}, backend.hits);
      out.sample({{"pool", pool}, {"backend", backend.label}, {"result", "miss"}}, backend.misses);
    }
  };
  for (const BackendMetrics& backend : model.backends) {
    write(backend.pool, backend);
  }
  for (const ScriptBackendMetrics& backend : model.script_backends) {
    write(script_pool, backend);
  }
}

void write_backends(MetricsWriter& out, const std::vector<BackendMetrics>& backends) {
  write_backend_states(out, backends);
  const auto write = [&](std::string_view name, std::string_view help, MetricType type,
                         std::uint64_t BackendMetrics::* member) {
    out.family(name, help, type);
    write_each(out, backends, backend_labels,
               [member](const BackendMetrics& backend) { return backend.*member; });
  };
  write("kvferry_backend_links", "Connections to the backend that are up.", Gauge,
        &BackendMetrics::links);
  write("kvferry_backend_inflight", "Requests that wait for their reply.", Gauge,
        &BackendMetrics::inflight);
  write("kvferry_backend_queue_bytes", "Bytes that wait to be sent.", Gauge,
        &BackendMetrics::queue_bytes);
  write("kvferry_backend_requests_total", "Requests sent to the backend.", Counter,
        &BackendMetrics::requests);
  write("kvferry_backend_received_bytes_total", "Bytes received from the backend.", Counter,
        &BackendMetrics::bytes_in);
  write("kvferry_backend_sent_bytes_total", "Bytes sent to the backend.", Counter,
        &BackendMetrics::bytes_out);
  write("kvferry_backend_connects_total", "Connections opened to the backend.", Counter,
        &BackendMetrics::connects);
  write("kvferry_backend_ejections_total", "Times the backend was taken out of use.", Counter,
        &BackendMetrics::ejections);
  write("kvferry_backend_repeats_total", "Requests sent again after their connection was lost.",
        Counter, &BackendMetrics::repeats);
  write("kvferry_backend_late_replies_total", "Replies that came after the timeout; dropped.",
        Counter, &BackendMetrics::late_replies);
  write("kvferry_backend_pins", "Connections that belong to one client of Redis each.", Gauge,
        &BackendMetrics::pins);
  write("kvferry_backend_blocked_clients", "Clients of Redis that wait for something to come.",
        Gauge, &BackendMetrics::waiting);
  write("kvferry_backend_watch_lost_total",
        "Transactions that could not run since the connection that watched their keys was lost.",
        Counter, &BackendMetrics::watch_lost);
  out.family("kvferry_backend_errors_total", "Failed requests by kind.", Counter);
  for (const BackendMetrics& backend : backends) {
    for (const NamedCount& error : backend.errors) {
      Labels labels = backend_labels(backend);
      labels.emplace_back("kind", error.name);
      out.sample(labels, error.value);
    }
  }
  out.family("kvferry_backend_request_duration_seconds", "Request queued to reply received.",
             Histogram);
  for (const BackendMetrics& backend : backends) {
    out.histogram(backend_labels(backend), backend.latency);
  }
}

void write_backend_roles(MetricsWriter& out, const std::vector<BackendMetrics>& backends) {
  out.family("kvferry_backend_role_info", "Role, shard and zone of each backend; always 1.", Gauge);
  for (const BackendMetrics& backend : backends) {
    if (!backend.role.empty()) {
      out.sample({{"pool", backend.pool},
                  {"backend", backend.label},
                  {"role", backend.role},
                  {"shard", backend.shard},
                  {"zone", backend.zone}},
                 std::uint64_t{1});
    }
  }
  out.family("kvferry_backend_cross_zone_reads_total",
             "Reads sent to a backend outside the zone of this process.", Counter);
  for (const BackendMetrics& backend : backends) {
    if (!backend.role.empty()) {
      out.sample(backend_labels(backend), backend.cross_zone_reads);
    }
  }
}

void write_topologies(MetricsWriter& out, const std::vector<TopologyMetrics>& topologies) {
  const auto write = [&](std::string_view name, std::string_view help, auto value_of) {
    out.family(name, help, name.ends_with("_total") ? Counter : Gauge);
    for (const TopologyMetrics& topology : topologies) {
      out.sample({{"pool", topology.pool}}, static_cast<std::uint64_t>(value_of(topology)));
    }
  };
  write("kvferry_topology_shards", "Shards of the pool.",
        [](const TopologyMetrics& topology) { return topology.shards; });
  write("kvferry_topology_shards_without_primary", "Shards whose primary is unknown.",
        [](const TopologyMetrics& topology) { return topology.shards_without_primary; });
  write("kvferry_topology_changes_total", "Refreshes that found a new topology.",
        [](const TopologyMetrics& topology) { return topology.changes; });
  write("kvferry_topology_age_seconds", "Time since the last successful refresh.",
        [](const TopologyMetrics& topology) { return topology.age.count(); });
  write("kvferry_topology_last_refresh_failed", "1 if the latest refresh failed.",
        [](const TopologyMetrics& topology) { return !topology.error.empty(); });
  out.family("kvferry_topology_refreshes_total", "Topology refreshes by result.", Counter);
  for (const TopologyMetrics& topology : topologies) {
    out.sample({{"pool", topology.pool}, {"result", "ok"}}, topology.refreshes_ok);
    out.sample({{"pool", topology.pool}, {"result", "failed"}}, topology.refreshes_failed);
  }
  out.family("kvferry_topology_slots_covered", "Slots of a Redis Cluster that have an owner.",
             Gauge);
  for (const TopologyMetrics& topology : topologies) {
    if (topology.has_slots) {
      out.sample({{"pool", topology.pool}}, topology.slots_covered);
    }
  }
}

void write_missed_writes(MetricsWriter& out, const std::vector<MissedWriteMetrics>& nodes) {
  out.family("kvferry_ring_missed_writes_total", "Writes that a node has not acknowledged.",
             Counter);
  for (const MissedWriteMetrics& missed : nodes) {
    for (const MissedWriteMetrics::Count& count : missed.counts) {
      out.sample({{"node", missed.node},
                  {"command", count.command},
                  {"reason", count.reason},
                  {"scope", count.scope}},
                 count.value);
    }
  }
  out.family("kvferry_ring_missed_write_timestamp_seconds",
             "When the first and the last write came that a node has missed.", Gauge);
  for (const MissedWriteMetrics& missed : nodes) {
    out.sample({{"node", missed.node}, {"which", "first"}}, missed.first_seconds);
    out.sample({{"node", missed.node}, {"which", "last"}}, missed.last_seconds);
  }
}

void write_ring(MetricsWriter& out, const MetricsModel& model) {
  if (model.ring.empty()) {
    return;
  }
  out.family("kvferry_ring_events_total",
             "What a node of a ring counts: requests for copies, copies that did not agree or have "
             "missed a write, what passes between nodes.",
             Counter);
  for (const NamedCount& event : model.ring) {
    out.sample({{"event", event.name}}, event.value);
  }
  write_missed_writes(out, model.ring_missed);
  out.family("kvferry_ring_peer_duration_seconds", "From a request to another node to its reply.",
             Histogram);
  out.histogram({{"datacenter", "local"}}, model.ring_local_latency);
  out.histogram({{"datacenter", "remote"}}, model.ring_remote_latency);
  out.family("kvferry_ring_connections", "Connections between nodes of the ring.", Gauge);
  for (const NamedCount& count : model.ring_now) {
    out.sample({{"kind", count.name}}, count.value);
  }
}

void write_family(MetricsWriter& out, const MetricFamily& family) {
  out.family(family.name, family.help, family.name.ends_with("_total") ? Counter : Gauge);
  for (const MetricFamily::Sample& sample : family.samples) {
    Labels labels;
    for (const auto& [name, value] : sample.labels) {
      labels.emplace_back(name, value);
    }
    std::visit([&](auto number) { out.sample(labels, number); }, sample.value);
  }
}

void write_seeds(MetricsWriter& out, const MetricsModel& model) {
  if (model.seed_events.empty()) {
    return;
  }
  out.family("kvferry_seed_events_total", "What the seed provider of a node has done.", Counter);
  for (const NamedCount& event : model.seed_events) {
    out.sample({{"event", event.name}}, event.value);
  }
  out.family("kvferry_seed_state", "Whether the seed provider answers, and what it says.", Gauge);
  for (const NamedCount& count : model.seed_state) {
    out.sample({{"kind", count.name}}, count.value);
  }
}

void write_redis_pools(MetricsWriter& out, const std::vector<RedisPoolMetrics>& pools) {
  if (pools.empty()) {
    return;
  }
  out.family("kvferry_redis_events_total",
             "What pools of Redis servers count: scripts that servers were given, cursors of other "
             "servers, answers with parts missing.",
             Counter);
  for (const RedisPoolMetrics& pool : pools) {
    for (const NamedCount& event : pool.events) {
      out.sample({{"pool", pool.pool}, {"event", event.name}}, event.value);
    }
  }
  out.family("kvferry_redis_script_bytes", "Memory of scripts that are kept for EVALSHA.", Gauge);
  for (const RedisPoolMetrics& pool : pools) {
    out.sample({{"pool", pool.pool}}, pool.script_bytes);
  }
  out.family("kvferry_redis_tracked_keys", "Keys watched for tracking clients and near caches.",
             Gauge);
  for (const RedisPoolMetrics& pool : pools) {
    out.sample({{"pool", pool.pool}}, pool.tracked_keys);
  }
  out.family("kvferry_redis_invalidations_total",
             "Invalidations reported to tracking clients and near caches.", Counter);
  for (const RedisPoolMetrics& pool : pools) {
    for (const NamedCount& cause : pool.invalidations) {
      out.sample({{"pool", pool.pool}, {"cause", cause.name}}, cause.value);
    }
  }
}

void write_pubsubs(MetricsWriter& out, const std::vector<PubsubMetrics>& pubsubs) {
  if (pubsubs.empty()) {
    return;
  }
  out.family("kvferry_pubsub_channels", "Channels, patterns and shard channels that clients hear.",
             Gauge);
  for (const PubsubMetrics& pubsub : pubsubs) {
    out.sample({{"pool", pubsub.pool}, {"kind", "channel"}}, pubsub.channels);
    out.sample({{"pool", pubsub.pool}, {"kind", "pattern"}}, pubsub.patterns);
    out.sample({{"pool", pubsub.pool}, {"kind", "shard"}}, pubsub.shard_channels);
  }
  const auto write = [&](std::string_view name, std::string_view help, MetricType type,
                         std::uint64_t PubsubMetrics::* member) {
    out.family(name, help, type);
    for (const PubsubMetrics& pubsub : pubsubs) {
      out.sample({{"pool", pubsub.pool}}, pubsub.*member);
    }
  };
  write("kvferry_pubsub_subscribers", "Clients that hear something.", Gauge,
        &PubsubMetrics::subscribers);
  write("kvferry_pubsub_messages_total",
        "Messages that came; each worker with subscribers for one counts it.", Counter,
        &PubsubMetrics::messages);
  write("kvferry_pubsub_deliveries_total", "Messages passed to clients.", Counter,
        &PubsubMetrics::deliveries);
  write("kvferry_pubsub_gaps_total",
        "Times that subscribed channels were without their server, or moved to another one.",
        Counter, &PubsubMetrics::gaps);
}

void write_tls(MetricsWriter& out, const MetricsModel& model) {
  if (model.tls.empty()) {
    return;
  }
  out.family("kvferry_tls_handshakes_total", "TLS handshakes that were done.", Counter);
  for (const TlsMetrics& tls : model.tls) {
    out.sample({{"peer", tls.peer}}, tls.handshakes);
  }
  out.family("kvferry_tls_resumptions_total", "Those that went on with an earlier session.",
             Counter);
  for (const TlsMetrics& tls : model.tls) {
    out.sample({{"peer", tls.peer}}, tls.resumed);
  }
  out.family("kvferry_tls_failures_total", "TLS connections that failed, by kind.", Counter);
  for (const TlsMetrics& tls : model.tls) {
    for (const NamedCount& failure : tls.failures) {
      out.sample({{"peer", tls.peer}, {"kind", failure.name}}, failure.value);
    }
  }
  out.family("kvferry_tls_certificate_expires_seconds",
             "When a certificate of ours ends to be valid, in seconds since 1970.", Gauge);
  for (const NamedCount& certificate : model.certificates) {
    out.sample({{"at", certificate.name}}, certificate.value);
  }
}

/// Returns a generous estimate of the size of the text that grows with the configuration.
std::size_t estimate_metrics_bytes(const MetricsModel& model) {
  constexpr std::size_t kFixedBytes = std::size_t{64} * 1024;
  constexpr std::size_t kLineBytes = 128;  // Without the names of pools and backends.
  constexpr std::size_t kLinesPerItem = 32;
  std::size_t bytes = kFixedBytes;
  for (const FrontMetrics& front : model.fronts) {
    bytes += (1 + front.commands.size()) * kLinesPerItem * (kLineBytes + front.name.size());
  }
  for (const BackendMetrics& backend : model.backends) {
    bytes += 2 * kLinesPerItem * (kLineBytes + backend.pool.size() + backend.label.size());
  }
  return bytes;
}

}  // namespace

std::string compose_metrics(const MetricsModel& model) {
  MetricsWriter out;
  out.reserve(estimate_metrics_bytes(model));
  write_process(out, model.process);
  write_fronts(out, model.fronts);
  write_backends(out, model.backends);
  write_lookups(out, model);
  write_backend_roles(out, model.backends);
  write_topologies(out, model.topologies);
  write_redis_pools(out, model.redis_pools);
  write_pubsubs(out, model.pubsubs);
  write_ring(out, model);
  for (const MetricFamily& family : model.convergence) {
    write_family(out, family);
  }
  for (const MetricFamily& family : model.observation) {
    write_family(out, family);
  }
  for (const MetricFamily& family : model.durable) {
    write_family(out, family);
  }
  write_seeds(out, model);
  write_tls(out, model);
  out.family("kvferry_store_value", "Values of the embedded store, under the names of its stats.",
             Gauge);
  for (const NamedCount& value : model.store) {
    out.sample({{"name", value.name}}, value.value);
  }
  out.family("kvferry_route_events_total",
             "What native routes count: further tries, refused requests, hits and misses of near "
             "caches, joined reads.",
             Counter);
  for (const NamedCount& value : model.routes) {
    out.sample({{"name", value.name}}, value.value);
  }
  if (!model.near_caches.empty()) {
    out.family("kvferry_near_caches_value", "What the copies of all near caches take.", Gauge);
  }
  for (const NamedCount& value : model.near_caches) {
    out.sample({{"name", value.name}}, value.value);
  }
  return out.take_text();
}

}  // namespace kvferry::admin
