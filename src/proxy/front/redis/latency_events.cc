#include "proxy/front/redis/latency_events.h"

#include <algorithm>
#include <fmt/format.h>

namespace kvferry::front {
namespace {

/// Rows of a graph, and the length of its longest bar.
constexpr std::size_t kGraphRows = 40;
constexpr std::int64_t kGraphBar = 60;

}  // namespace

void LatencyEvents::add(std::string_view name, std::int64_t time, base::Millis taken) {
  const std::lock_guard lock(mutex_);
  auto found = events_.find(name);
  if (found == events_.end()) {
    found = events_.emplace(name, LatencyEvent{.name = std::string(name), .samples = {}}).first;
  }
  LatencyEvent& event = found->second;
  event.longest = std::max(event.longest, taken);
  if (!event.samples.empty() && event.samples.back().time == time) {
    event.samples.back().taken = std::max(event.samples.back().taken, taken);
    return;
  }
  event.samples.push_back({.time = time, .taken = taken});
  if (event.samples.size() > kLatencySamplesMax) {
    event.samples.pop_front();
  }
}

std::vector<LatencyEvent> LatencyEvents::all() const {
  const std::lock_guard lock(mutex_);
  std::vector<LatencyEvent> events;
  events.reserve(events_.size());
  for (const auto& [name, event] : events_) {
    events.push_back(event);
  }
  return events;
}

std::size_t LatencyEvents::forget(std::span<const std::string_view> names) {
  const std::lock_guard lock(mutex_);
  const std::size_t before = events_.size();
  if (names.empty()) {
    events_.clear();
  }
  for (const std::string_view name : names) {
    if (const auto found = events_.find(name); found != events_.end()) {
      events_.erase(found);
    }
  }
  return before - events_.size();
}

std::string latency_graph(const LatencyEvent& event, std::int64_t now) {
  const auto longer = [](const LatencySample& left, const LatencySample& right) {
    return left.taken < right.taken;
  };
  const auto [least, most] = std::ranges::minmax_element(event.samples, longer);
  std::string text = fmt::format("{}: {} to {} ms, {} ms all-time maximum\n", event.name,
                                 least->taken.count(), most->taken.count(), event.longest.count());
  const std::size_t shown = std::min(event.samples.size(), kGraphRows);
  for (std::size_t i = event.samples.size() - shown; i < event.samples.size(); ++i) {
    const LatencySample& sample = event.samples[i];
    const std::int64_t bar = std::max<std::int64_t>(
        1, sample.taken.count() * kGraphBar / std::max<std::int64_t>(most->taken.count(), 1));
    text += fmt::format("{:>8} s ago {:>8} ms {}\n", now - sample.time, sample.taken.count(),
                        std::string(static_cast<std::size_t>(bar), '#'));
  }
  return text;
}

std::string latency_report(const std::vector<LatencyEvent>& events, base::Millis threshold) {
  if (threshold.count() == 0) {
    return "Latency spikes are not recorded. Use CONFIG SET latency-monitor-threshold <ms> to "
           "record the requests that take at least that long.\n";
  }
  if (events.empty()) {
    return fmt::format("No request has taken {} ms or more.\n", threshold.count());
  }
  std::string text;
  for (const LatencyEvent& event : events) {
    std::int64_t sum = 0;
    for (const LatencySample& sample : event.samples) {
      sum += sample.taken.count();
    }
    text += fmt::format(
        "{}: {} seconds with latency spikes, {} ms average peak, {} ms all-time maximum.\n",
        event.name, event.samples.size(), sum / static_cast<std::int64_t>(event.samples.size()),
        event.longest.count());
  }
  return text +
         "\nSLOWLOG GET lists the requests, and INFO slowlog shows how much of their time was "
         "spent "
         "at a backend. INFO backends shows the p50 and p99 of each backend.\n";
}

}  // namespace kvferry::front
