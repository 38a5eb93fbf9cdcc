#include "proxy/front/traffic_stats.h"

#include <cstddef>
#include <fmt/format.h>
#include <iterator>
#include <optional>

#include "core/protocol/memcache/token_walker.h"
#include "proxy/observe/key_tracker.h"

namespace kvferry::front {
namespace {

constexpr std::string_view kTrackingOffLine =
    "SERVER_ERROR kvferry: keys are not tracked; set kvferry: hot_keys: sampling\r\n";

/// Writes the rows of a list, as "STAT <rank>:<field> <value>".
class RankedRows {
 public:
  explicit RankedRows(std::string& out) : out_(out) {}

  void next() { ++rank_; }
  template <typename Value>
  void add(std::string_view field, const Value& value) {
    fmt::format_to(std::back_inserter(out_), "STAT {}:{} {}\r\n", rank_, field, value);
  }

 private:
  std::string& out_;
  std::size_t rank_ = 0;
};

void add_key_rows(const TrafficSources& sources, const std::optional<std::string>& name,
                  std::uint64_t hash, RankedRows& rows) {
  rows.next();
  if (name && sources.is_admin) {
    rows.add("key", observe::escape_key(*name, true));
  }
  rows.add("key_hash", observe::hash_text(hash));
}

void add_hot_key_rows(const TrafficSources& sources, std::size_t count, RankedRows& rows) {
  const observe::Sampler& sampler = *sources.sampler;
  for (const auto& key : sampler.tracker()->hot_keys(sampler.pool(), count, sources.now)) {
    add_key_rows(sources, key.name, key.hash, rows);
    rows.add("requests_per_second", fmt::format("{:.1f}", key.requests_per_second));
    rows.add("share", fmt::format("{:.4f}", key.share));
    rows.add("samples", key.samples);
  }
}

void add_big_key_rows(const TrafficSources& sources, std::size_t count, RankedRows& rows) {
  const observe::Sampler& sampler = *sources.sampler;
  for (const observe::BigKey& key : sampler.tracker()->big_keys(sampler.pool(), count)) {
    add_key_rows(sources, key.name, key.size.hash, rows);
    rows.add("bytes", key.size.bytes);
    rows.add("command", key.size.command);
    rows.add("age_seconds", observe::age_of(key, sources.now).count());
  }
}

/// The requests of Redis clients are left out, because Redis ACLs guard them.
void add_slow_rows(const TrafficSources& sources, std::size_t count, RankedRows& rows) {
  const bool shows_keys =
      sources.is_admin && sources.sampler != nullptr && sources.sampler->exposes_keys();
  for (const SlowRequest& request : sources.slow_log->latest(count, sources.pool_id)) {
    std::string command = request.words.front();
    for (std::size_t i = 1; shows_keys && i < request.words.size(); ++i) {
      command.append(" ").append(observe::escape_key(request.words[i]));
    }
    rows.next();
    rows.add("id", request.id);
    rows.add("time", request.time);
    rows.add("duration_us", request.taken.count());
    rows.add("backend_ms", request.at_server.count());
    rows.add("client", request.address);
    rows.add("command", command);
  }
}

}  // namespace

bool compose_traffic_stats(const TrafficSources& sources, std::string_view words,
                           std::string& out) {
  memcache::TokenWalker walker(words);
  const std::string_view report = walker.next();
  const bool is_slow_log = report == "slowlog" && sources.slow_log != nullptr;
  if (!is_slow_log && report != "hotkeys" && report != "bigkeys") {
    return false;
  }
  const std::string_view count_word = walker.next();
  const std::optional<std::size_t> count =
      count_word.empty() ? observe::kReportedKeysDefault : observe::parse_report_count(count_word);
  if (!count || !walker.next().empty()) {
    out += fmt::format("CLIENT_ERROR usage: stats {} [count from 1 to {}]\r\n", report,
                       observe::kReportedKeysMax);
    return true;
  }
  RankedRows rows(out);
  if (is_slow_log) {
    add_slow_rows(sources, *count, rows);
  } else if (sources.sampler == nullptr || sources.sampler->tracker() == nullptr) {
    out += kTrackingOffLine;
    return true;
  } else if (report == "hotkeys") {
    add_hot_key_rows(sources, *count, rows);
  } else {
    add_big_key_rows(sources, *count, rows);
  }
  out += "END\r\n";
  return true;
}

}  // namespace kvferry::front
