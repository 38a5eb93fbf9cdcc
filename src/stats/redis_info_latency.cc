// Sections of INFO about times: latencystats, and the monitors that latency_monitors names.
#include <algorithm>
#include <fmt/format.h>
#include <string>

#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/words.h"
#include "stats/redis_info.h"

namespace kvferry::stats {
namespace {

using backend::LatencyMonitor;

/// The monitor that is always there.
const LatencyMonitor& usual_monitor() {
  static const LatencyMonitor kAll{.name = "all",
                                   .commands = {"all"},
                                   .bounds_us = {100, 200, 500, 1'000, 2'000, 5'000, 10'000, 20'000,
                                                 50'000, 100'000, 1'000'000}};
  return kAll;
}

/// Whether `monitor` counts `command`. Those that wait at their server are counted by name only.
bool counts(const LatencyMonitor& monitor, const redis::Command& command) {
  bool is_in = false;
  for (const std::string_view word : monitor.commands) {
    const bool adds = !word.starts_with('-');
    const std::string_view name = adds ? word : word.substr(1);
    const bool is_meant =
        name == "all" ? command.routing != redis::Routing::Blocked || !adds : name == command.name;
    is_in = is_meant ? adds : is_in;
  }
  return is_in;
}

/// A line for each step: up to how many microseconds, their sum, how many requests, and how many
/// in a hundred up to there; then the total. Sums of steps are about right, that of all is exact.
void write_steps(const base::HistogramSum& latency, const LatencyMonitor& monitor,
                 std::string& out) {
  struct Step {
    std::uint64_t count = 0;
    std::uint64_t sum_us = 0;
  };
  std::vector<Step> steps(monitor.bounds_us.size() + 1);
  std::uint64_t lower = 0;
  for (std::size_t i = 0; i < base::Histogram::kBuckets; ++i) {
    const std::uint64_t upper = base::Histogram::upper_bound_us(i);
    const auto at = std::ranges::lower_bound(monitor.bounds_us, upper - 1);
    Step& step = steps[static_cast<std::size_t>(at - monitor.bounds_us.begin())];
    step.count += latency.count(i);
    step.sum_us += latency.count(i) * ((lower + upper - 1) / 2);
    lower = upper;
  }
  const double total = std::max<double>(1, static_cast<double>(latency.total()));
  std::uint64_t seen = 0;
  for (std::size_t i = 0; i < steps.size(); ++i) {
    seen += steps[i].count;
    const bool is_last = i == monitor.bounds_us.size();
    out += fmt::format("{} {:>12} {:>16} {:>14} {:>7.2f}%\r\n", is_last ? "> " : "<=",
                       is_last ? (i == 0 ? 0U : monitor.bounds_us[i - 1]) : monitor.bounds_us[i],
                       steps[i].sum_us, steps[i].count, static_cast<double>(seen) * 100 / total);
  }
  out += fmt::format("{:<15} {:>16} {:>14}\r\n", "total", latency.sum_us(), latency.total());
}

/// The monitors that `name` names; all for none.
std::vector<LatencyMonitor> find_monitors(const RedisInfoSources& sources, std::string_view name) {
  std::vector<LatencyMonitor> found;
  if (std::ranges::find(sources.monitors, "all", &LatencyMonitor::name) == sources.monitors.end()) {
    found.push_back(usual_monitor());
  }
  found.insert(found.end(), sources.monitors.begin(), sources.monitors.end());
  std::erase_if(found, [name](const LatencyMonitor& monitor) {
    return !name.empty() && monitor.name != name;
  });
  return found;
}

void write_monitor(const RedisInfoSources& sources, const LatencyMonitor& monitor,
                   std::string& out) {
  base::HistogramSum latency;
  for (const auto& [id, command] : sources.figures.fronts().commands) {
    if (counts(monitor, redis::command(id))) {
      latency.add(command.latency);
    }
  }
  out.append("# Latency ").append(monitor.name).append("\r\n");
  write_steps(latency, monitor, out);
}

void write_server_monitor(const RedisInfoSources& sources, std::string_view label,
                          const LatencyMonitor& monitor, std::string& out) {
  base::HistogramSum latency;
  for (const StatsRegistry::BackendEntry& entry : sources.registry.backends()) {
    if (entry.label == label || entry.pool + "/" + entry.label == label) {
      latency.add(sources.figures.backend(entry.stats).latency);
    }
  }
  out.append("# Serverlatency ").append(label).append(" ").append(monitor.name).append("\r\n");
  write_steps(latency, monitor, out);
}

}  // namespace

void info_latency_stats(const RedisInfoSources& sources, std::string& out) {
  for (const auto& [id, command] : sources.figures.fronts().commands) {
    if (command.latency.total() == 0) {
      continue;
    }
    const auto at = [&](double quantile) {
      return static_cast<double>(command.latency.quantile_us(quantile));
    };
    info_line(out, fmt::format("latency_percentiles_usec_{}", redis::command(id).name),
              fmt::format("p50={:.3f},p99={:.3f},p99.9={:.3f}", at(0.5), at(0.99), at(0.999)));
  }
}

bool compose_latency_monitors(const RedisInfoSources& sources,
                              std::span<const std::string_view> names, std::string& out) {
  const bool is_of_server = !names.empty() && resp::is_word(names[0], "serverlatency");
  if (!is_of_server && (names.empty() || !resp::is_word(names[0], "latency"))) {
    return false;
  }
  const std::size_t at = is_of_server ? 2 : 1;
  for (const LatencyMonitor& monitor :
       find_monitors(sources, names.size() > at ? names[at] : std::string_view())) {
    if (!is_of_server) {
      write_monitor(sources, monitor, out);
    } else if (names.size() > 1) {
      write_server_monitor(sources, names[1], monitor, out);
    }
  }
  return true;
}

}  // namespace kvferry::stats
