#include "server/stats/mcrouter_stats.h"

#include <algorithm>
#include <fmt/format.h>
#include <memory>
#include <set>
#include <unistd.h>
#include <vector>

#include "core/base/process_usage.h"
#include "proxy/backend/deletes/delete_log.h"
#include "server/stats/counter_sums.h"
#include "server/stats/stat_line.h"
#include "server/stats/version.h"

namespace kvferry::stats {
namespace {

using backend::BackendStats;
using BackendEntries = std::vector<StatsRegistry::BackendEntry>;

/// Unlike the other counts, this one has the bare name, and its rate has a suffix.
constexpr const char* kLoggedDeletesName = "asynclog_requests";

/// Joins the entries of all workers and pools under mcrouter's name for each server.
std::map<std::string, BackendEntries> by_destination(StatsRegistry& registry,
                                                     const config::Model& settings) {
  std::map<std::string, BackendEntries> servers;
  for (StatsRegistry::BackendEntry& entry : registry.backends()) {
    // A pool that a reload has added is not in `settings`, so the first pool's options are used.
    const config::PoolConfig* pool = settings.find_pool(entry.pool);
    pool = pool == nullptr && !settings.pools.empty() ? &settings.pools.front() : pool;
    const std::string name =
        fmt::format("{}:ascii:{}:notcompressed-{}",
                    entry.label.starts_with("repeat-") ? entry.address : entry.label,
                    pool != nullptr && pool->options.tls ? "ssl" : "plain",
                    pool == nullptr ? 0 : pool->options.timeout.value_or(base::Millis(0)).count());
    servers[name].push_back(std::move(entry));
  }
  return servers;
}

std::string_view destination_state(const BackendEntries& entries) {
  if (std::ranges::any_of(entries, [](const auto& entry) { return entry.health->is_down(); })) {
    return "down";
  }
  if (sum_counter(entries, &BackendStats::links_up) != 0) {
    return "up";
  }
  return sum_counter(entries, &BackendStats::connects) == 0 ? "new" : "closed";
}

std::uint64_t failures_of(const BackendEntries& entries, call::FailureKind kind) {
  return sum_counter(entries, &BackendStats::failures, kind);
}

/// Returns the results that have occurred, as in "; found:3 stored:1".
std::string destination_results(const BackendEntries& entries) {
  using enum memcache::Command;
  using enum backend::KeyOutcome;
  const auto count = [&](std::initializer_list<memcache::Command> commands,
                         backend::KeyOutcome outcome) {
    std::uint64_t sum = 0;
    for (const StatsRegistry::BackendEntry& entry : entries) {
      for (const memcache::Command command : commands) {
        sum += entry.stats->outcomes.get(command, outcome);
      }
    }
    return sum;
  };
  const std::pair<std::string_view, std::uint64_t> results[] = {
      {"deleted", count({Delete, Md}, Hit)},
      {"touched", count({Touch}, Hit)},
      {"found", count({Get, Gets, Gat, Gats, Mg}, Hit)},
      {"notfound", count({Get, Gets, Gat, Gats, Mg, Delete, Md, Touch, Cas, Incr, Decr, Ma}, Miss)},
      {"notstored", count({Set, Add, Replace, Append, Prepend, Ms}, Refused)},
      {"stored", count({Set, Add, Replace, Append, Prepend, Cas, Ms, Incr, Decr, Ma}, Hit)},
      {"exists", count({Cas}, Refused)},
      {"timeout", failures_of(entries, call::FailureKind::Timeout)},
      {"connect_timeout", failures_of(entries, call::FailureKind::ConnectTimeout)},
      {"connect_error", failures_of(entries, call::FailureKind::ConnectRefused)},
      {"remote_error", failures_of(entries, call::FailureKind::Closed) +
                           failures_of(entries, call::FailureKind::BadReply)}};
  std::string text;
  for (const auto& [name, value] : results) {
    text += value == 0 ? "" : fmt::format("{} {}:{}", text.empty() ? ";" : "", name, value);
  }
  return text;
}

/// Returns the keys of `command` for which a server has sent a reply that is no error.
std::uint64_t answered_keys(const BackendEntries& entries, memcache::Command command) {
  using enum backend::KeyOutcome;
  std::uint64_t sum = 0;
  for (const StatsRegistry::BackendEntry& entry : entries) {
    for (const backend::KeyOutcome outcome : {Hit, Miss, Refused}) {
      sum += entry.stats->outcomes.get(command, outcome);
    }
  }
  return sum;
}

/// All workers share a server's log, so each log counts once.
std::uint64_t logged_deletes(const BackendEntries& entries) {
  std::set<std::shared_ptr<const backend::DeleteLog>> logs;
  std::uint64_t sum = 0;
  for (const StatsRegistry::BackendEntry& entry : entries) {
    const std::shared_ptr<const backend::DeleteLog> log = entry.delete_log.lock();
    if (log != nullptr && logs.insert(log).second) {
      sum += log->figures().missed;
    }
  }
  return sum;
}

/// mcrouter leaves failover and shadow requests out of the names without _all. A backend here does
/// not know which route has sent a request, so both names count all of them.
void count_failed_requests(const BackendEntries& entries,
                           std::map<std::string, std::uint64_t>& counts) {
  using enum call::FailureKind;
  const std::pair<std::string_view, std::vector<call::FailureKind>> results[] = {
      {"busy", {Overload}},
      {"connect_error", {ConnectRefused, Handshake}},
      {"connect_timeout", {ConnectTimeout}},
      {"data_timeout", {Timeout}},
      {"local_error", {Unresolved, Draining}},
      {"tko", {Down}}};
  for (const auto& [name, kinds] : results) {
    std::uint64_t& count = counts[fmt::format("result_{}", name)];
    for (const call::FailureKind kind : kinds) {
      count += failures_of(entries, kind);
    }
    counts[fmt::format("result_{}_all", name)] = count;
  }
  for (std::size_t kind = 0; kind < backend::kFailureKinds; ++kind) {
    counts["result_error_all"] += sum_counter(entries, &BackendStats::failures, kind);
  }
}

double average_latency_us(const BackendEntries& entries) {
  base::HistogramSum sum;
  for (const StatsRegistry::BackendEntry& entry : entries) {
    sum.add(entry.stats->latency);
  }
  return static_cast<double>(sum.sum_us()) /
         static_cast<double>(std::max<std::uint64_t>(sum.total(), 1));
}

}  // namespace

bool McrouterStats::compose(std::string_view words, std::string& out) {
  const std::vector<config::RouteConfig>& routes = settings_.process.routes;
  if (routes.empty() || (words != "all" && words != "servers")) {
    return false;
  }
  const std::optional<config::McrouterCompat>& compat = routes.front().mcrouter;
  if (!compat) {
    return false;
  }
  const std::lock_guard lock(mutex_);
  if (words == "all") {
    append_process(*compat, out);
    append_server_totals(out);
    append_counts(out);
  } else {
    append_servers(out);
  }
  out += "END\r\n";
  return true;
}

void McrouterStats::on_reload(bool has_succeeded) {
  const std::lock_guard lock(mutex_);
  reload_tried_at_ = std::time(nullptr);
  loaded_at_ = has_succeeded ? reload_tried_at_ : loaded_at_;
  reload_failures_ += has_succeeded ? 0 : 1;
}

void McrouterStats::append_process(const config::McrouterCompat& compat, std::string& out) {
  const std::time_t now = std::time(nullptr);
  const base::ProcessUsage usage = base::read_process_usage();
  const auto seconds = [](base::Micros time) {
    return fmt::format("{:.6f}", std::chrono::duration<double>(time).count());
  };
  const auto services = registry_.services();
  stat_line(out, "version", fmt::format("kvferry {}", kVersion));
  stat_line(out, "commandargs", compat.arguments);
  stat_line(out, "pid", std::to_string(getpid()));
  stat_line(out, "parent_pid", std::to_string(getppid()));
  stat_line(out, "time", std::to_string(now));
  stat_line(out, "start_time", std::to_string(started_at_));
  stat_line(out, "uptime", std::to_string(now - started_at_));
  stat_line(out, "ps_user_time_sec", seconds(usage.cpu_user));
  stat_line(out, "ps_system_time_sec", seconds(usage.cpu_system));
  stat_line(out, "ps_rss", usage.resident_bytes);
  stat_line(out, "ps_vsize", usage.virtual_bytes);
  stat_line(out, "config_age", std::to_string(now - loaded_at_));
  stat_line(out, "config_last_attempt", std::to_string(reload_tried_at_));
  stat_line(out, "config_last_success", std::to_string(loaded_at_));
  stat_line(out, "config_failures", reload_failures_);
  stat_line(out, "num_clients", sum_counter(services, &front::ServiceStats::connections));
  stat_line(out, "num_client_connections",
            sum_counter(services, &front::ServiceStats::connections));
  stat_line(out, "proxy_reqs_processing", sum_counter(services, &front::ServiceStats::inflight));
  // kvferry has no fibers, no DevNullRoute, and no queue in front of its routes.
  for (const char* const name :
       {"fibers_allocated", "fibers_pool_size", "dev_null_requests", "proxy_reqs_waiting"}) {
    stat_line(out, name, "0");
  }
}

void McrouterStats::append_server_totals(std::string& out) {
  const auto servers = by_destination(registry_, settings_);
  std::map<std::string_view, std::uint64_t> states{
      {"new", 0}, {"up", 0}, {"down", 0}, {"closed", 0}};
  for (const auto& [name, entries] : servers) {
    ++states[destination_state(entries)];
  }
  stat_line(out, "num_servers", servers.size());
  for (const auto& [state, count] : states) {
    stat_line(out, fmt::format("num_servers_{}", state), count);
  }
  stat_line(out, "num_suspect_servers", states["down"]);
  stat_line(out, "duration_us", fmt::format("{:.3f}", average_latency_us(registry_.backends())));
}

/// Each count appears as NAME_count, and its rate per second as NAME.
void McrouterStats::append_counts(std::string& out) {
  using enum memcache::Command;
  using front::ServiceStats;
  const auto services = registry_.services();
  const BackendEntries backends = registry_.backends();
  Sample sample{std::time(nullptr)};
  Counts& counts = sample.counts;
  for (const memcache::Command command :
       {Get, Gets, Gat, Gats, Set, Add, Replace, Append, Prepend, Cas, Incr, Decr, Touch, Delete}) {
    const std::string name = fmt::format("cmd_{}", memcache::command_name(command));
    counts[name] = sum_counter(services, &ServiceStats::requests, command);
    counts[name + "_out"] = counts[name + "_out_all"] = answered_keys(backends, command);
  }
  // kvferry refuses these commands, so it routes none.
  for (const std::string name : {"cmd_flushre", "cmd_metaget", "cmd_lease_get", "cmd_lease_set"}) {
    counts[name] = counts[name + "_out"] = counts[name + "_out_all"] = 0;
  }
  counts[kLoggedDeletesName] = logged_deletes(backends);
  counts["cmd_flushall"] = sum_counter(services, &ServiceStats::requests, FlushAll);
  for (std::size_t i = 0; i < memcache::kCommandCount; ++i) {
    counts["request_sent"] += sum_counter(services, &ServiceStats::requests, i);
  }
  for (std::size_t i = 0; i < front::kReplyCodeCount; ++i) {
    const std::uint64_t replies = sum_counter(services, &ServiceStats::replies, i);
    counts["request_replied"] += replies;
    counts[memcache::is_error(static_cast<memcache::ReplyCode>(i)) ? "request_error"
                                                                   : "request_success"] += replies;
  }
  counts["result_error"] = counts["request_error"];
  count_failed_requests(backends, counts);
  if (sample.at - newer_.at >= kMcrouterRateSeconds) {
    older_ = std::exchange(newer_, sample);
  }
  const auto seconds = static_cast<double>(std::max<std::time_t>(sample.at - older_.at, 1));
  for (const auto& [name, count] : counts) {
    const std::uint64_t growth = count - std::min(count, older_.counts[name]);
    const bool is_rate_suffixed = name == kLoggedDeletesName;
    stat_line(out, is_rate_suffixed ? name + "_rate" : name,
              fmt::format("{:.3f}", static_cast<double>(growth) / seconds));
    stat_line(out, is_rate_suffixed ? name : name + "_count", count);
  }
}

void McrouterStats::append_servers(std::string& out) {
  for (const auto& [name, entries] : by_destination(registry_, settings_)) {
    const std::string_view state = destination_state(entries);
    const bool has_timed_out = failures_of(entries, call::FailureKind::Timeout) >
                               failures_of(entries, call::FailureKind::ConnectRefused);
    const std::string_view mark = has_timed_out ? " soft_tko; " : " hard_tko; ";
    stat_line(
        out, name,
        fmt::format("avg_latency_us:{:.3f} pending_reqs:{} inflight_reqs:{}{} {}:{}{}",
                    average_latency_us(entries), sum_counter(entries, &BackendStats::unsent_calls),
                    sum_counter(entries, &BackendStats::inflight), state == "down" ? mark : "",
                    state, entries.size(), destination_results(entries)));
  }
}

}  // namespace kvferry::stats
