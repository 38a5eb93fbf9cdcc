// Sections of INFO about pools and their servers, and about slow requests.
#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <string>
#include <utility>

#include "stats/redis_info.h"

namespace kvferry::stats {
namespace {

/// A server, or all of a pool, summed over the workers.
struct Sum {
  std::string address;
  std::string state;
  bool is_replica = false;
  std::uint64_t links = 0;
  std::uint64_t inflight = 0;
  std::uint64_t queue_bytes = 0;
  BackendFigures figures;
};

/// By pool and label.
std::map<std::pair<std::string, std::string>, Sum> sum_backends(const RedisInfoSources& sources) {
  std::map<std::pair<std::string, std::string>, Sum> sums;
  for (const StatsRegistry::BackendEntry& entry : sources.registry.backends()) {
    Sum& sum = sums[{entry.pool, entry.label}];
    sum.address = entry.address;
    sum.is_replica = entry.membership.role == "replica";
    sum.state = StatsRegistry::state_of(entry, sum.state);
    sum.links += entry.stats->links_up.get();
    sum.inflight += entry.stats->inflight.get();
    sum.queue_bytes += entry.stats->queue_bytes.get();
    sum.figures.add(sources.figures.backend(entry.stats));
  }
  return sums;
}

std::uint64_t count_errors(const BackendFigures& figures) {
  std::uint64_t count = 0;
  for (const std::uint64_t failures : figures.failures) {
    count += failures;
  }
  return count;
}

/// What servers and pools have in common, and the kinds of errors that there were.
std::string figures_text(const Sum& sum) {
  const BackendFigures& figures = sum.figures;
  std::string text = fmt::format(
      "connections={},inflight={},queue_bytes={},requests={},bytes_sent={},bytes_received={},"
      "p50_usec={},p99_usec={},errors={}",
      sum.links, sum.inflight, sum.queue_bytes, figures.requests, figures.bytes_sent,
      figures.bytes_received, figures.latency.quantile_us(0.5), figures.latency.quantile_us(0.99),
      count_errors(figures));
  for (std::size_t i = 0; i < figures.failures.size(); ++i) {
    if (figures.failures[i] != 0) {
      text += fmt::format(",errors_{}={}", backend::failure_name(static_cast<call::FailureKind>(i)),
                          figures.failures[i]);
    }
  }
  return text;
}

}  // namespace

void info_backends(const RedisInfoSources& sources, std::string& out) {
  for (const auto& [name, sum] : sum_backends(sources)) {
    info_line(out, "backend_" + name.first + "/" + name.second,
              fmt::format("address={},state={},role={},{}", sum.address, sum.state,
                          sum.is_replica ? "replica" : "master", figures_text(sum)));
  }
}

void info_pools(const RedisInfoSources& sources, std::string& out) {
  struct Pool {
    std::size_t backends = 0;
    std::size_t up = 0;
    Sum sum;
  };
  std::map<std::string, Pool> pools;
  for (const auto& [name, backend] : sum_backends(sources)) {
    Pool& pool = pools[name.first];
    ++pool.backends;
    pool.up += backend.state == "up" ? 1 : 0;
    pool.sum.links += backend.links;
    pool.sum.inflight += backend.inflight;
    pool.sum.queue_bytes += backend.queue_bytes;
    pool.sum.figures.add(backend.figures);
  }
  for (const auto& [name, pool] : pools) {
    info_line(out, "pool_" + name,
              fmt::format("backends={},up={},{}", pool.backends, pool.up, figures_text(pool.sum)));
  }
}

void info_slow_log(const RedisInfoSources& sources, std::string& out) {
  const front::SlowLog& log = sources.console.slow_log;
  info_line(out, "slowlog_total", std::to_string(log.total()));
  for (const front::SlowRequest& request : log.latest(front::kSlowLogLengthMax)) {
    info_line(out, fmt::format("slowlog_{}", request.id),
              fmt::format("time={},usec={},backend_msec={},command={}", request.time,
                          request.taken.count(), request.at_server.count(),
                          request.words.empty() ? std::string("-") : request.words.front()));
  }
}

}  // namespace kvferry::stats
