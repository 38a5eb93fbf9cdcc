#include "server/stats/metrics.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "core/protocol/redis_commands/command_table.h"
#include "server/stats/counter_sums.h"
#include "server/stats/flash_stats.h"

namespace kvferry::stats {
namespace {

using admin::field;
using admin::kUnpublished;
using admin::metric_table;
using admin::MetricParts;
using admin::MetricValue;
using backend::BackendStats;
using base::ProcessUsage;
using front::ServiceStats;
using pubsub::PubsubStats;

/// A reader that sums a counter over the workers.
template <auto Counter, typename Source>
MetricValue summed(const Source& source) {
  return sum_counter(source.workers, Counter);
}

template <base::Micros ProcessUsage::* Time>
MetricValue cpu_micros(const ProcessState& process) {
  return static_cast<std::uint64_t>((process.usage.*Time).count());
}

MetricValue cpu_seconds(const ProcessState& process) {
  using Seconds = std::chrono::duration<double>;
  return MetricParts{{"user", Seconds(process.usage.cpu_user).count()},
                     {"system", Seconds(process.usage.cpu_system).count()}};
}

constexpr auto kProcessMetrics = metric_table<ProcessState>(
    {.section = "Process", .key = "process"},
    {
        {field<&ProcessState::version>, "version"},
        {field<&ProcessState::io_engine>, "io"},
        {[](const ProcessState& p) { return admin::info_value({p.version, p.io_engine}); }, "",
         "kvferry_build_info", "Always 1; `io` is `io_uring` or `epoll`", "version, io"},
        {field<&ProcessState::uptime_seconds>, "uptime_seconds", "kvferry_uptime_seconds",
         "Time since the process started"},
        {field<&ProcessState::workers>, "workers", "kvferry_workers", "Worker threads"},
        {field<&ProcessState::is_draining>, "draining", "kvferry_draining", "1 while draining"},
        {cpu_micros<&ProcessUsage::cpu_user>, "cpu_user_us"},
        {cpu_micros<&ProcessUsage::cpu_system>, "cpu_system_us"},
        {cpu_seconds, "", "kvferry_cpu_seconds_total", "`user` and `system` CPU time", "mode"},
        {field<&ProcessState::usage, &ProcessUsage::resident_bytes>, "resident_memory_bytes",
         "kvferry_resident_memory_bytes", "Resident memory"},
        {field<&ProcessState::memory_used_bytes>, "memory_budget_used_bytes",
         "kvferry_memory_budget_used_bytes", "Usage of `memory_limit`"},
        {field<&ProcessState::memory_limit_bytes>, "memory_budget_limit_bytes",
         "kvferry_memory_budget_limit_bytes", "`memory_limit`; 0 if unlimited"},
        {field<&ProcessState::usage, &ProcessUsage::open_descriptors>, "open_descriptors",
         "kvferry_open_descriptors", "Open file descriptors"},
        {field<&ProcessState::usage, &ProcessUsage::descriptors_max>, "descriptors_limit",
         "kvferry_descriptors_limit", "Soft limit of file descriptors"},
        {field<&ProcessState::config_version>, "config_version", "kvferry_config_version",
         "Configurations applied since the start"},
        {field<&ProcessState::config_digest>, "config_digest"},
        {[](const ProcessState& p) { return admin::info_value({p.config_digest}); }, "",
         "kvferry_config_info",
         "Always 1; `digest` covers the running configuration, without passwords", "digest"},
        {field<&ProcessState::reloads_ok>, "reloads_ok", "kvferry_reloads_total",
         "`ok` and `failed` reloads", "result=ok"},
        {field<&ProcessState::reloads_failed>, "reloads_failed", "kvferry_reloads_total", "",
         "result=failed"},
        {field<&ProcessState::last_reload_error>, "last_reload_error"},
        {[](const ProcessState& p) { return !p.last_reload_error.empty(); }, "",
         "kvferry_last_reload_failed", "1 if the last reload failed; `/stats.json` has the error"},
        {field<&ProcessState::slow_requests>, "", "kvferry_slow_requests_total",
         "Requests that took `slowlog_us` or longer"},
        {field<&ProcessState::log_lines_lost>, "log_lines_lost", "kvferry_log_lines_lost_total",
         "Dropped log lines"},
        {field<&ProcessState::admin_connections_rejected>, "admin_connections_rejected",
         "kvferry_admin_connections_rejected_total",
         "Connections above the limit of the admin port or a ring's console"},
    });

/// The listeners of one pool, which are reported together under the address of the first.
struct Listener {
  struct Command {
    std::string name;
    std::uint64_t requests = 0;
    std::shared_ptr<base::HistogramSum> latency = std::make_shared<base::HistogramSum>();
  };
  std::string name;
  std::vector<StatsRegistry::ServiceEntry> workers;
  std::vector<Command> commands;  // Only those that were used, because a histogram is large.
};

std::vector<Listener::Command> used_commands(const std::vector<StatsRegistry::ServiceEntry>& all) {
  std::map<std::size_t, Listener::Command> by_index;
  const auto count = [&](std::size_t index, std::string name, std::uint64_t requests,
                         const base::Histogram* latency) {
    Listener::Command& command = by_index[index];
    command.name = std::move(name);
    command.requests += requests;
    if (latency != nullptr) {
      command.latency->add(*latency);
    }
  };
  for (const StatsRegistry::ServiceEntry& entry : all) {
    for (std::size_t i = 0; i < memcache::kCommandCount; ++i) {
      const auto id = static_cast<memcache::Command>(i);
      if (const std::uint64_t requests = entry.stats->requests[i].get(); requests != 0) {
        count(i, std::string(memcache::command_name(id)), requests,
              entry.stats->latencies.find(id));
      }
    }
    for (std::size_t i = 0; i <= redis::command_count(); ++i) {
      const auto id = static_cast<redis::CommandId>(i);
      const auto* const row = entry.stats->resp.find(id);
      const std::uint64_t requests = row == nullptr ? 0 : row->calls.get() + row->rejected.get();
      if (requests != 0) {
        const std::string name(i == redis::command_count() ? "unknown" : redis::command(id).name);
        count(memcache::kCommandCount + i, "redis:" + name, requests, row->latency.find());
      }
    }
  }
  std::vector<Listener::Command> commands;
  commands.reserve(by_index.size());
  for (auto& [index, command] : by_index) {
    commands.push_back(std::move(command));
  }
  return commands;
}

template <MetricValue (*Read)(const Listener::Command&)>
MetricValue by_command(const Listener& listener) {
  MetricParts parts;
  parts.reserve(listener.commands.size());
  for (const Listener::Command& command : listener.commands) {
    parts.push_back({command.name, Read(command)});
  }
  return parts;
}

MetricValue command_state(const Listener::Command& command) {
  return MetricParts{{"requests", command.requests}, {"latency_us", command.latency}};
}

MetricValue command_latency(const Listener::Command& command) {
  return command.latency->total() == 0 ? MetricValue() : command.latency;
}

/// Returns the request count of each non-empty bucket under the bucket's upper bound. A reader gets
/// the quantiles of an interval from the difference of two such objects.
MetricValue latency_buckets(const Listener& listener) {
  base::HistogramSum latency;
  for (const Listener::Command& command : listener.commands) {
    latency.add(*command.latency);
  }
  MetricParts parts;
  for (std::size_t i = 0; i < base::Histogram::kBuckets; ++i) {
    if (latency.count(i) != 0) {
      parts.push_back({std::to_string(base::Histogram::upper_bound_us(i)), latency.count(i)});
    }
  }
  return parts;
}

MetricValue request_errors(const Listener& listener) {
  const auto replies = [&](memcache::ReplyCode code) {
    return sum_counter(listener.workers, &ServiceStats::replies, code);
  };
  return MetricParts{{"error", replies(memcache::ReplyCode::Error)},
                     {"client_error", replies(memcache::ReplyCode::ClientError)},
                     {"server_error", replies(memcache::ReplyCode::ServerError)},
                     {"parse", summed<&ServiceStats::parse_errors>(listener)},
                     {"memory", summed<&ServiceStats::memory_refusals>(listener)},
                     {"stalled_client", summed<&ServiceStats::clients_stalled>(listener)},
                     {"stalled_body", summed<&ServiceStats::bodies_stalled>(listener)},
                     {"login", summed<&ServiceStats::authentications_failed>(listener)},
                     {"late_login", summed<&ServiceStats::logins_late>(listener)},
                     {"denied", summed<&ServiceStats::denials>(listener)},
                     {"output_limit", summed<&ServiceStats::clients_over_limit>(listener)}};
}

MetricParts parts_of(const std::map<std::string, std::uint64_t>& counts) {
  MetricParts parts;
  parts.reserve(counts.size());
  for (const auto& [name, count] : counts) {
    parts.push_back({name, count});
  }
  return parts;
}

MetricValue redis_errors(const Listener& listener) {
  std::map<std::string, std::uint64_t> counts;
  for (const StatsRegistry::ServiceEntry& entry : listener.workers) {
    entry.stats->resp.errors.for_each(
        [&](std::string_view code, std::uint64_t count) { counts[std::string(code)] += count; });
  }
  return parts_of(counts);
}

/// A ring's listener counts the hits and misses of its Redis clients, because the leader's store
/// runs their reads. It reports them from its first read on.
template <base::Counter front::RespStats::* Count>
MetricValue ring_lookups(const Listener& listener) {
  std::uint64_t count = 0;
  std::uint64_t lookups = 0;
  for (const StatsRegistry::ServiceEntry& entry : listener.workers) {
    const front::RespStats& stats = entry.stats->resp;
    count += (stats.*Count).get();
    lookups += stats.hits.get() + stats.misses.get();
  }
  return lookups == 0 ? MetricValue() : count;
}

constexpr auto kListenerMetrics = metric_table<Listener>(
    {.section = "Listeners", .key = "listeners", .labels = "listener"},
    {
        {field<&Listener::name>, "name"},
        {[](const Listener& l) { return l.workers[0].address; }, "address"},
        {[](const Listener& l) { return admin::info_value({l.workers[0].address}); }, "",
         "kvferry_listener_info", "Always 1", "address"},
        {summed<&ServiceStats::connections>, "connections", "kvferry_connections",
         "Open client connections"},
        {summed<&ServiceStats::connections_accepted>, "connections_total",
         "kvferry_connections_total", "Accepted connections"},
        {summed<&ServiceStats::connections_rejected>, "connections_rejected",
         "kvferry_connections_rejected_total", "Connections above a limit"},
        {summed<&ServiceStats::connections_aged>, "connections_aged",
         "kvferry_connections_aged_total", "Connections closed at `client_max_age`"},
        {summed<&ServiceStats::bytes_received>, "received_bytes", "kvferry_received_bytes_total",
         "Bytes from clients"},
        {summed<&ServiceStats::bytes_sent>, "sent_bytes", "kvferry_sent_bytes_total",
         "Bytes to clients"},
        {by_command<command_state>, "commands"},
        {by_command<field<&Listener::Command::requests>>, "", "kvferry_requests_total",
         "Requests; Redis commands appear as `redis:get`, `redis:client|list` or `redis:unknown`",
         "command"},
        {by_command<command_latency>, "", "kvferry_request_duration_seconds",
         "Time from parsing to the queued reply, except for requests that failed without running",
         "command"},
        {request_errors, "errors", "kvferry_request_errors_total",
         "Error replies, including `login` (wrong password), `late_login` (login timeout) and "
         "`denied` (permissions)",
         "kind"},
        {redis_errors, "redis_errors", "kvferry_redis_errors_total",
         "Redis errors by prefix, such as `WRONGTYPE`", "code"},
        {summed<&ServiceStats::redirects>, "redirects", "kvferry_client_redirects_total",
         "Requests that a ring's cluster port has answered with `MOVED`"},
        {latency_buckets, "latency_buckets_us"},
        {ring_lookups<&front::RespStats::hits>, "hits"},
        {ring_lookups<&front::RespStats::misses>, "misses"},
        {summed<&ServiceStats::connections_ended>, "connections_ended", kUnpublished},
        {summed<&ServiceStats::connections_aborted>, "connections_aborted", kUnpublished},
        {summed<&ServiceStats::forward_errors>, "forward_errors", kUnpublished},
    });

struct BackendView {
  const StatsRegistry::BackendEntry& entry() const { return workers.front(); }

  std::string label;
  std::vector<StatsRegistry::BackendEntry> workers{};  // Empty for a backend of the scripts.
  Ejections ejections{};
  std::uint64_t hits = 0;
  std::uint64_t misses = 0;
  std::uint64_t bad_links = 0;  // This is set only for a backend of the scripts.
};

void count_lookups(const BackendStats& stats, BackendView& view) {
  using enum memcache::Command;
  for (const memcache::Command command : {Get, Gets, Mg}) {
    view.hits += stats.outcomes.get(command, backend::KeyOutcome::Hit);
    view.misses += stats.outcomes.get(command, backend::KeyOutcome::Miss);
  }
  view.hits += stats.redis_lookups.hits.get();
  view.misses += stats.redis_lookups.misses.get();
}

/// A backend reports hits and misses from its first read on.
template <std::uint64_t BackendView::* Count>
MetricValue lookups(const BackendView& view) {
  return view.hits + view.misses == 0 ? MetricValue() : view.*Count;
}

std::string backend_state(const BackendView& view) {
  return std::string(view.entry().health->reported_state(view.entry().is_ejecting));
}

MetricValue backend_states(const BackendView& view) {
  const std::string state = backend_state(view);
  return MetricParts{
      {"up", state == "up"}, {"down", state == "down"}, {"ejected", state == "ejected"}};
}

/// Returns `value` only for a member of a pool with a topology source.
MetricValue if_has_role(const BackendView& view, MetricValue value) {
  return view.entry().membership.role.empty() ? MetricValue() : std::move(value);
}

MetricValue if_down(const BackendView& view, MetricValue value) {
  return view.ejections.down_since == 0 ? MetricValue() : std::move(value);
}

/// Returns the latest refusal that any worker has received.
std::optional<backend::LastRefusal::Refusal> last_refusal(const BackendView& view) {
  std::optional<backend::LastRefusal::Refusal> last;
  for (const StatsRegistry::BackendEntry& entry : view.workers) {
    const auto refusal = entry.stats->last_refusal.get();
    if (refusal && (!last || refusal->at > last->at)) {
      last = refusal;
    }
  }
  return last;
}

MetricValue refusal_code(const BackendView& view) {
  const auto refusal = last_refusal(view);
  return refusal ? MetricValue(std::string(refusal->code)) : MetricValue();
}

MetricValue refusal_age_seconds(const BackendView& view) {
  const auto refusal = last_refusal(view);
  if (!refusal) {
    return {};
  }
  return static_cast<std::uint64_t>((base::SteadyTime::clock::now() - refusal->at) /
                                    base::Seconds(1));
}

template <auto Member>
MetricValue delete_figure(const BackendView& view) {
  const std::optional<backend::DeleteStats>& figures = view.ejections.deletes;
  return figures ? MetricValue((*figures).*Member) : MetricValue();
}

MetricValue role_info(const BackendView& view) {
  const StatsRegistry::Membership& member = view.entry().membership;
  return if_has_role(view, admin::info_value({member.role, member.shard, member.zone}));
}

MetricValue cross_zone_reads(const BackendView& view) {
  return if_has_role(view, summed<&BackendStats::cross_zone_reads>(view));
}

MetricValue backend_errors(const BackendView& view) {
  MetricParts parts(backend::kFailureKinds);
  for (std::size_t i = 0; i < parts.size(); ++i) {
    parts[i] = {std::string(backend::failure_name(static_cast<call::FailureKind>(i))),
                sum_counter(view.workers, &BackendStats::failures, i)};
  }
  return parts;
}

MetricValue backend_timeouts(const BackendView& view) {
  return sum_counter(view.workers, &BackendStats::failures, call::FailureKind::Timeout) +
         sum_counter(view.workers, &BackendStats::failures, call::FailureKind::ConnectTimeout);
}

MetricValue backend_latency(const BackendView& view) {
  auto sum = std::make_shared<base::HistogramSum>();
  for (const StatsRegistry::BackendEntry& entry : view.workers) {
    sum->add(entry.stats->latency);
  }
  return sum;
}

constexpr admin::MetricRow<BackendView> kHitsRow = {
    lookups<&BackendView::hits>, "hits", "kvferry_backend_lookups_total",
    "Each `hit` and `miss` of `get`, `gets`, `mg` and, outside transactions, `GET`, `GETEX`, "
    "`GETDEL`, `MGET`, `HGET` and `HMGET`, per key or field",
    "result=hit"};
constexpr admin::MetricRow<BackendView> kMissesRow = {
    lookups<&BackendView::misses>, "misses", "kvferry_backend_lookups_total", "", "result=miss"};

constexpr auto kBackendMetrics = metric_table<BackendView>(
    {.section = "Backends", .key = "backends", .labels = "pool, backend"},
    {
        {[](const BackendView& b) { return b.entry().pool; }, "pool"},
        {field<&BackendView::label>, "label"},
        {[](const BackendView& b) { return b.entry().address; }, "address"},
        {[](const BackendView& b) { return admin::info_value({b.entry().address}); }, "",
         "kvferry_backend_info", "Always 1", "address"},
        {[](const BackendView& b) { return backend_state(b); }, "state"},
        {backend_states, "", "kvferry_backend_state", "1 for `up`, `down` or `ejected`", "state"},
        {[](const BackendView& b) { return if_down(b, b.ejections.down_reason); }, "down_reason"},
        {[](const BackendView& b) { return if_down(b, b.ejections.down_since); }, "down_since"},
        {field<&BackendView::ejections, &Ejections::is_checked>, "checked"},
        {refusal_code, "last_refusal"},
        {refusal_age_seconds, "last_refusal_age_seconds"},
        {[](const BackendView& b) { return if_has_role(b, b.entry().membership.role); }, "role"},
        {[](const BackendView& b) { return if_has_role(b, b.entry().membership.shard); }, "shard"},
        {[](const BackendView& b) { return if_has_role(b, b.entry().membership.zone); }, "zone"},
        {role_info, "", "kvferry_backend_role_info",
         "Always 1; `primary`, `replica` or `spare` (a primary without slots)",
         "role, shard, zone"},
        {cross_zone_reads, "", "kvferry_backend_cross_zone_reads_total",
         "Reads sent outside the pool's `zone`"},
        {[](const BackendView& b) { return sum_counter(b.workers, &BackendStats::is_spared) != 0; },
         "circuit_open", "kvferry_backend_circuit_open",
         "1 while a worker's circuit breaker refuses requests"},
        {summed<&BackendStats::links_up>, "links", "kvferry_backend_links",
         "Open connections of all workers"},
        {summed<&BackendStats::inflight>, "inflight", "kvferry_backend_inflight",
         "Outstanding requests"},
        {summed<&BackendStats::queue_bytes>, "queue_bytes", "kvferry_backend_queue_bytes",
         "Unsent bytes"},
        {summed<&BackendStats::requests>, "requests", "kvferry_backend_requests_total",
         "Requests sent"},
        {summed<&BackendStats::bytes_received>, "received_bytes",
         "kvferry_backend_received_bytes_total", "Bytes received"},
        {summed<&BackendStats::bytes_sent>, "sent_bytes", "kvferry_backend_sent_bytes_total",
         "Bytes sent"},
        {summed<&BackendStats::connects>, "connects", "kvferry_backend_connects_total",
         "Connections opened"},
        {field<&BackendView::ejections, &Ejections::count>, "ejections",
         "kvferry_backend_ejections_total", "Ejections"},
        {delete_figure<&backend::DeleteStats::missed>, "deletes_missed",
         "kvferry_backend_deletes_missed_total",
         "Keys whose delete the server has missed; only with `delete_log`, or where keys are "
         "diverted"},
        {delete_figure<&backend::DeleteStats::replayed>, "deletes_replayed",
         "kvferry_backend_deletes_replayed_total", "Missed deletes that were replayed"},
        {delete_figure<&backend::DeleteStats::bytes>, "delete_log_bytes",
         "kvferry_backend_delete_log_bytes", "Size of the deletes that await their replay"},
        {delete_figure<&backend::DeleteStats::losses>, "delete_log_losses",
         "kvferry_backend_delete_log_losses_total",
         "Times that the delete log overflowed, or was damaged or unwritable"},
        {delete_figure<&backend::DeleteStats::is_pending>, "withheld", "kvferry_backend_withheld",
         "1 while missed deletes keep the server from serving"},
        {summed<&BackendStats::repeats>, "repeats", "kvferry_backend_repeats_total",
         "Retries after a lost connection"},
        {summed<&BackendStats::late_replies>, "late_replies", "kvferry_backend_late_replies_total",
         "Replies discarded after `timeout`"},
        {summed<&BackendStats::stray_replies>, "stray_replies",
         "kvferry_backend_stray_replies_total",
         "Connections closed because of a reply to no request"},
        {summed<&BackendStats::stalls>, "stalls", "kvferry_backend_stalls_total",
         "Connections replaced because a slow client blocked them"},
        {summed<&BackendStats::pins>, "pins", "kvferry_backend_pins",
         "Connections reserved for `WATCH` or blocking commands"},
        {summed<&BackendStats::waiting>, "blocked_clients", "kvferry_backend_blocked_clients",
         "Clients in blocking commands"},
        {summed<&BackendStats::watch_lost>, "watch_lost", "kvferry_backend_watch_lost_total",
         "Transactions aborted because their watch was lost"},
        kHitsRow,
        kMissesRow,
        {backend_errors, "errors", "kvferry_backend_errors_total", "Failed requests", "kind"},
        {backend_latency, "latency_us", "kvferry_backend_request_duration_seconds",
         "Time from queueing to the reply"},
        {summed<&BackendStats::fragments>, "fragments", kUnpublished},
        {summed<&BackendStats::links_ended>, "links_ended", kUnpublished},
        {summed<&BackendStats::links_failed>, "links_failed", kUnpublished},
        {summed<&BackendStats::unsent_calls>, "unsent_calls", kUnpublished},
        {summed<&BackendStats::awaited_bytes>, "awaited_bytes", kUnpublished},
        {backend_timeouts, "timeouts", kUnpublished},
        {field<&BackendView::ejections, &Ejections::last_at_us>, "ejected_at_us", kUnpublished},
    });

constexpr auto kScriptBackendMetrics = metric_table<BackendView>(
    {.section = "Backends", .key = "script_backends", .labels = "pool, backend"},
    {{field<&BackendView::label>, "label"}, kHitsRow, kMissesRow});

constexpr auto kScriptLinkMetrics = metric_table<BackendView>(
    {.section = "Backends", .key = "failing_script_backends", .labels = "backend"},
    {{field<&BackendView::label>, "label"},
     {field<&BackendView::bad_links>, "bad_links", "kvferry_script_backend_bad_links",
      "Connections of a script's memcached backend that are marked bad; absent if there are "
      "none"}});

struct PubsubView {
  std::string pool;
  std::vector<StatsRegistry::PubsubEntry> workers;
};

template <call::ChannelKind Kind>
MetricValue channels(const PubsubView& view) {
  return count_channels(view.workers, Kind);
}

constexpr auto kPubsubMetrics = metric_table<PubsubView>(
    {.section = "Redis", .key = "pubsub", .labels = "pool"},
    {
        {field<&PubsubView::pool>, "pool"},
        {channels<call::ChannelKind::Channel>, "channels", "kvferry_pubsub_channels",
         "Subscriptions: `channel`, `pattern` or `shard`", "kind=channel"},
        {channels<call::ChannelKind::Pattern>, "patterns", "kvferry_pubsub_channels", "",
         "kind=pattern"},
        {channels<call::ChannelKind::Shard>, "shard_channels", "kvferry_pubsub_channels", "",
         "kind=shard"},
        {summed<&PubsubStats::subscribers>, "subscribers", "kvferry_pubsub_subscribers",
         "Subscribed clients"},
        {summed<&PubsubStats::messages>, "messages", "kvferry_pubsub_messages_total",
         "Messages received, once per subscribed worker"},
        {summed<&PubsubStats::deliveries>, "deliveries", "kvferry_pubsub_deliveries_total",
         "Messages delivered to clients"},
        {summed<&PubsubStats::gaps>, "gaps", "kvferry_pubsub_gaps_total",
         "Times that a worker's subscriptions lost their server or moved, which may lose messages"},
    });

MetricValue store_values(const MetricSources& sources) {
  MetricParts parts;
  const auto append = [&parts](const std::vector<local::StatLine>& lines) {
    for (const local::StatLine& line : lines) {
      parts.push_back({std::string(line.name), line.value});
    }
  };
  // A ring, a route or a script can use a store that has no listener.
  const store::StoreStats store = sources.store.snapshot();
  if (sources.registry.has_store_listener() || store.total_items != 0 || store.curr_items != 0) {
    append(local::store_stat_lines(sources.registry.store_totals(), store));
  }
  if (const flash::Log* const log = sources.store.config().flash) {
    append(flash_stat_lines(*log, sources.registry.store_totals(), store));
  }
  return parts;
}

constexpr auto kStoreMetrics = metric_table<MetricSources>(
    {.section = "Process", .key = "store"},
    {{store_values, admin::kEachPart, "kvferry_store_value",
      "The embedded store's `stats` values, with `extstore_*` for a flash tier", "name"}});

constexpr auto kRouteMetrics = metric_table<MetricSources>(
    {.section = "Routes", .key = "routes"},
    {{[](const MetricSources& s) { return parts_of(s.registry.route_counts()); }, admin::kEachPart,
      "kvferry_route_events_total",
      "Failover retries and rate-limited requests, by the route's `stats_name`. Near caches append "
      "`_hits` and `_misses` to that name, and coalescing appends `_joined`",
      "name"}});

constexpr auto kNearCacheMetrics = metric_table<MetricSources>(
    {.section = "Routes", .key = "near_caches"},
    {{[](const MetricSources& s) { return near_cache_totals(s.near_caches); }, admin::kEachPart,
      "kvferry_near_caches_value",
      "Totals of all near caches: `bytes`, `limit_bytes`, `items`, `evictions`", "name"}});

/// Groups the workers' entries that have the same key, in the order of their first appearance.
template <typename Entry, typename KeyOf>
std::vector<std::vector<Entry>> group_entries(std::vector<Entry> entries, KeyOf key_of) {
  std::vector<std::vector<Entry>> groups;
  std::map<std::invoke_result_t<KeyOf, const Entry&>, std::size_t> positions;
  for (Entry& entry : entries) {
    const std::size_t at = positions.try_emplace(key_of(entry), groups.size()).first->second;
    groups.resize(positions.size());
    groups[at].push_back(std::move(entry));
  }
  return groups;
}

}  // namespace

void add_metrics(const MetricSources& sources, admin::MetricsModel& model) {
  StatsRegistry& registry = sources.registry;
  const auto pool_of = [](const auto& entry) { return entry.pool.empty() ? "store" : entry.pool; };
  const auto backend_of = [](const auto& entry) { return std::pair(entry.pool, entry.label); };
  model.add(kProcessMetrics, sources.process);
  for (const auto& workers : group_entries(registry.services(), pool_of)) {
    const Listener listener{pool_of(workers[0]), workers, used_commands(workers)};
    model.add(kListenerMetrics, listener, {listener.name});
  }
  for (const auto& workers : group_entries(registry.backends(), backend_of)) {
    BackendView view{workers[0].label, workers, sources.ejections_of(workers[0])};
    for (const StatsRegistry::BackendEntry& entry : workers) {
      count_lookups(*entry.stats, view);
    }
    model.add(kBackendMetrics, view, {workers[0].pool, view.label});
  }
  std::map<std::string, std::vector<StatsRegistry::PubsubEntry>> pubsubs;
  for (const StatsRegistry::PubsubEntry& entry : registry.pubsubs()) {
    pubsubs[entry.pool].push_back(entry);
  }
  for (const auto& [pool, workers] : pubsubs) {
    if (!pool.empty() || registry.has_store_listener()) {
      model.add(kPubsubMetrics, {pool_of(workers[0]), workers}, {pool_of(workers[0])});
    }
  }
  model.add(kStoreMetrics, sources);
  model.add(kRouteMetrics, sources);
  model.add(kNearCacheMetrics, sources);
}

void add_script_backend_metrics(const std::string& label, const ScriptBackend& backend,
                                admin::MetricsModel& model) {
  const BackendView view{.label = label,
                         .hits = backend.hits,
                         .misses = backend.misses,
                         .bad_links = backend.bad_links};
  // Such a backend may be in any number of pools, none of which has a name.
  if (view.hits + view.misses != 0) {
    model.add(kScriptBackendMetrics, view, {"lua:memcached", label});
  }
  if (view.bad_links != 0) {
    model.add(kScriptLinkMetrics, view, {label});
  }
}

void describe_metrics(admin::MetricsModel& model) {
  model.describe(kProcessMetrics, kStoreMetrics, kListenerMetrics, kBackendMetrics,
                 kScriptLinkMetrics, kPubsubMetrics, kRouteMetrics, kNearCacheMetrics);
}

MetricParts near_cache_totals(const local::NearStores::Stats& figures) {
  if (figures.stores == 0) {
    return {};
  }
  return {{"bytes", figures.bytes},
          {"limit_bytes", figures.limit_bytes},
          {"items", figures.items},
          {"evictions", figures.evictions}};
}

}  // namespace kvferry::stats
