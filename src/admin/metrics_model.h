// MetricsModel: everything that admin shows, as plain numbers. The app fills one for each scrape by
// summing the workers' counters; nothing in it points back into the data plane.
//
// Names of the lists (commands, kinds of errors, store values) are those of the rooms they come
// from; each becomes a label value.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "base/histogram.h"
#include "base/process_usage.h"

namespace kvferry::admin {

class JsonWriter;

struct NamedCount {
  std::string name;
  std::uint64_t value = 0;
};

struct ProcessMetrics {
  std::string version = {};
  std::string io_engine = {};  // "io_uring" or "epoll".
  base::Seconds uptime{0};
  std::uint32_t workers = 0;
  bool is_draining = false;
  base::ProcessUsage usage{};
  std::uint64_t memory_used_bytes = 0;   // Of the memory budget.
  std::uint64_t memory_limit_bytes = 0;  // 0: no limit.
  std::uint64_t config_version = 0;      // Counts applied configurations, the first is 1.
  std::uint64_t reloads_ok = 0;
  std::uint64_t reloads_failed = 0;
  std::string last_reload_error = {};  // Empty when the last reload was fine.
  std::uint64_t slow_requests = 0;     // Of clients of Redis.
  std::uint64_t log_lines_lost = 0;
  std::uint64_t admin_connections_rejected = 0;
};

struct CommandMetrics {
  std::string command = {};
  std::uint64_t requests = 0;
  base::HistogramSum latency{};  // Request parsed to reply queued; empty when not measured.
};

/// One listener with the pool or store behind it.
struct FrontMetrics {
  std::string name = {};
  std::string address = {};
  std::uint64_t connections = 0;
  std::uint64_t connections_total = 0;
  std::uint64_t connections_rejected = 0;
  std::uint64_t bytes_in = 0;
  std::uint64_t bytes_out = 0;
  std::vector<CommandMetrics> commands = {};
  std::vector<NamedCount> errors = {};        // Error replies by kind.
  std::vector<NamedCount> redis_errors = {};  // To clients of Redis, by their first word.

  std::uint64_t connections_ended = 0;    // Closed by the client, or at its request.
  std::uint64_t connections_aborted = 0;  // Closed by an error or a limit.
  std::uint64_t forward_errors = 0;       // Errors that were sent in place of a backend's reply.
};

enum class BackendState : std::uint8_t { Up, Down, Ejected };
/// "up", "down" or "ejected".
std::string_view backend_state_name(BackendState state) noexcept;

struct BackendMetrics {
  std::string pool = {};
  std::string label = {};
  std::string address = {};
  BackendState state = BackendState::Up;
  std::uint64_t links = 0;
  std::uint64_t inflight = 0;
  std::uint64_t queue_bytes = 0;
  std::uint64_t requests = 0;
  std::uint64_t bytes_in = 0;   // Received from the backend.
  std::uint64_t bytes_out = 0;  // Sent to it.
  std::uint64_t connects = 0;
  std::uint64_t ejections = 0;
  std::uint64_t repeats = 0;       // Calls that were sent again.
  std::uint64_t late_replies = 0;  // Replies to calls that had run out of time.
  std::uint64_t pins = 0;          // Connections that belong to one client of Redis each.
  std::uint64_t waiting = 0;       // Clients that wait there for something to come.
  std::uint64_t watch_lost = 0;
  std::vector<NamedCount> errors = {};  // Failed calls by kind.
  base::HistogramSum latency{};         // Queued to answered.

  std::uint64_t hits = 0;           // Keys that get, mg, GET, MGET and similar reads found.
  std::uint64_t misses = 0;         // Keys that they did not find.
  std::uint64_t fragments = 0;      // Requests that were a part of a multi-key request.
  std::uint64_t links_ended = 0;    // Connections that the backend closed.
  std::uint64_t links_failed = 0;   // Connections and attempts that failed otherwise.
  std::uint64_t timeouts = 0;       // Requests that timed out, also while connecting.
  std::uint64_t unsent_calls = 0;   // Those of `inflight` that wait to be sent.
  std::uint64_t awaited_bytes = 0;  // The size of the others.
  std::uint64_t ejected_at_us = 0;  // Unix time of the last ejection, or 0.

  std::string role = {};  // primary, replica or spare; empty in a pool with a fixed list.
  std::string shard = {};
  std::string zone = {};
  std::uint64_t cross_zone_reads = 0;
};

/// A pool whose servers come from DNS, a Redis Cluster, Sentinels or groups.
struct TopologyMetrics {
  std::string pool = {};
  std::string source = {};
  bool has_slots = false;  // It is a Redis Cluster.
  std::uint64_t shards = 0;
  std::uint64_t shards_without_primary = 0;
  std::uint64_t slots_covered = 0;
  std::uint64_t refreshes_ok = 0;
  std::uint64_t refreshes_failed = 0;
  std::uint64_t changes = 0;
  base::Seconds age{0};    // Since the last good refresh, or since the pool was created.
  std::string error = {};  // Why the latest refresh failed; empty if it succeeded.
};

/// A memcached backend of the Lua scripts. Their Redis backends have BackendMetrics.
struct ScriptBackendMetrics {
  std::string label = {};
  std::uint64_t hits = 0;
  std::uint64_t misses = 0;
};

/// Publish/subscribe of one pool, or of the embedded store.
struct PubsubMetrics {
  std::string pool = {};
  std::uint64_t channels = 0;  // That clients hear, as the next two.
  std::uint64_t patterns = 0;
  std::uint64_t shard_channels = 0;
  std::uint64_t subscribers = 0;
  std::uint64_t messages = 0;    // On each worker that has subscribers for them.
  std::uint64_t deliveries = 0;  // To clients.
  std::uint64_t gaps = 0;
};

/// TLS connections with one kind of peer.
struct TlsMetrics {
  std::string peer = {};  // "client" or "backend".
  std::uint64_t handshakes = 0;
  std::uint64_t resumed = 0;
  std::vector<NamedCount> failures = {};  // By kind.
};

/// What a pool of Redis servers counts beside its backends and listeners.
struct RedisPoolMetrics {
  std::string pool = {};
  std::vector<NamedCount> events = {};
  std::uint64_t script_bytes = 0;  // Of scripts that are kept.
  std::uint64_t tracked_keys = 0;
  std::vector<NamedCount> invalidations = {};  // By cause.
};

/// The writes that one node of a ring has missed.
struct MissedWriteMetrics {
  struct Count {
    std::string command = {};
    std::string reason = {};
    std::string scope = {};  // "node", or "datacenter" of writes that it was to pass on.
    std::uint64_t value = 0;
  };
  std::string node = {};
  std::uint64_t first_seconds = 0;  // Since 1970.
  std::uint64_t last_seconds = 0;
  std::vector<Count> counts = {};
};

/// A counter or gauge that is named and described by the module that measures it.
struct MetricFamily {
  struct Sample {
    std::vector<std::pair<std::string, std::string>> labels = {};  // Names and values.
    std::variant<std::uint64_t, double> value = {};
  };
  std::string name = {};  // The name of a counter ends in "_total"; any other is a gauge.
  std::string help = {};
  std::vector<Sample> samples = {};
};

struct MetricsModel {
  ProcessMetrics process{};
  std::vector<FrontMetrics> fronts = {};
  std::vector<BackendMetrics> backends = {};
  std::vector<ScriptBackendMetrics> script_backends = {};  // Those that have been read from.
  std::vector<RedisPoolMetrics> redis_pools = {};
  std::vector<TopologyMetrics> topologies = {};
  std::vector<NamedCount> seed_events = {};  // Of a seed provider; empty: there is none.
  std::vector<NamedCount> seed_state = {};
  std::vector<PubsubMetrics> pubsubs = {};
  std::vector<NamedCount> ring = {};      // What a node of a ring counts; empty: there is none.
  std::vector<NamedCount> ring_now = {};  // The same that holds now.
  std::vector<MissedWriteMetrics> ring_missed = {};
  std::vector<MetricFamily> convergence = {};  // Empty with `convergence: off`.
  std::vector<MetricFamily> observation = {};  // Of key tracking and tracing, where they are on.
  base::HistogramSum ring_local_latency{};     // Of requests to other nodes of the datacenter.
  base::HistogramSum ring_remote_latency{};    // Of those to other datacenters.
  std::vector<NamedCount> routes = {};         // What native routes count, by name.
  std::vector<NamedCount> near_caches =
      {};                            // What their copies take, by name; empty: there are none.
  std::vector<TlsMetrics> tls = {};  // Empty when nobody speaks TLS.
  std::vector<NamedCount> certificates = {};  // Their ends, in seconds since 1970, by place.
  std::vector<NamedCount> store = {};         // Empty when no embedded store is served.
  std::vector<MetricFamily> durable = {};     // Empty when no pool has a durable store.
};

/// Text for Prometheus (MetricsWriter's format).
std::string compose_metrics(const MetricsModel& model);

/// The same state as one JSON object, with latency quantiles in microseconds, for people and
/// scripts.
std::string compose_state_json(const MetricsModel& model);
/// Writes the fields of `topology` into the object that is open.
void write_topology_fields(JsonWriter& out, const TopologyMetrics& topology);

}  // namespace kvferry::admin
