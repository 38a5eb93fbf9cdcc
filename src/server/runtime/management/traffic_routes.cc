#include "server/runtime/management/traffic_routes.h"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <fmt/format.h>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/json_writer.h"
#include "core/protocol/http/query.h"
#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::runtime {
namespace {

using base::JsonWriter;

struct TrafficQuery {
  std::size_t count = 0;     // The report has at most this many entries.
  bool is_per_pool = false;  // A report of keys has that many for each pool.
};

/// Writes the fields of a report.
using TrafficReport = std::function<void(const TrafficQuery& query, JsonWriter& json)>;

admin::AdminServer::Handler serve_traffic_report(TrafficReport report) {
  return [report = std::move(report)](const http::Request& request) {
    const std::optional<std::string> word = http::query_value(request.query, "count");
    const std::optional<std::size_t> count =
        word ? observe::parse_report_count(*word) : observe::kReportedKeysDefault;
    if (!count) {
      return http::Response{
          .status = 400,
          .body = fmt::format("count must be from 1 to {}\n", observe::kReportedKeysMax)};
    }
    const std::optional<std::string> per = http::query_value(request.query, "per");
    if (per && *per != "pool") {
      return http::Response{.status = 400, .body = "write per=pool, or leave it out\n"};
    }
    JsonWriter json;
    json.open('{');
    report({.count = *count, .is_per_pool = per.has_value()}, json);
    json.close('}');
    return http::Response{.content_type = "application/json", .body = json.take()};
  };
}

void open_key_list(const observe::KeySettings& settings, JsonWriter& json) {
  json.field("enabled", settings.sampling != 0);
  json.literal_field("sampling", fmt::format("{}", settings.sampling));
  json.field("expose_keys", settings.exposes_keys);
  json.key("keys");
  json.open('[');
}

void open_key_object(std::string_view pool, const std::optional<std::string>& name,
                     std::uint64_t hash, JsonWriter& json) {
  json.open('{');
  json.field("pool", pool);
  if (name) {
    json.field("key", observe::escape_key(*name));
  } else {
    json.literal_field("key", "null");
  }
  json.field("key_hash", observe::hash_text(hash));
}

void write_hot_keys(const observe::KeyTracker& tracker, std::string_view pool, std::size_t count,
                    JsonWriter& json) {
  for (const observe::HotKey& key : tracker.hot_keys(pool, count, base::SteadyTime::clock::now())) {
    open_key_object(key.pool, key.name, key.hash, json);
    json.literal_field("requests_per_second", fmt::format("{:.1f}", key.requests_per_second));
    json.literal_field("share", fmt::format("{:.4f}", key.share));
    json.field("samples", key.samples);
    json.close('}');
  }
}

void write_big_keys(const observe::KeyTracker& tracker, std::string_view pool, std::size_t count,
                    JsonWriter& json) {
  for (const observe::BigKey& key : tracker.big_keys(pool, count)) {
    const base::WallTime seen_at =
        base::WallTime::clock::now() - observe::age_of(key, base::SteadyTime::clock::now());
    open_key_object(key.pool, key.name, key.size.hash, json);
    json.field("bytes", key.size.bytes);
    json.field("command", key.size.command);
    json.field("seen_at", static_cast<std::uint64_t>(base::WallTime::clock::to_time_t(seen_at)));
    json.close('}');
  }
}

/// `write_keys` writes the entries of one pool, or of all pools if the name is empty.
admin::AdminServer::Handler serve_key_report(const observe::KeyTracker& tracker,
                                             decltype(&write_hot_keys) write_keys) {
  return serve_traffic_report([&tracker, write_keys](const TrafficQuery& query, JsonWriter& json) {
    open_key_list(tracker.settings(), json);
    if (query.is_per_pool) {
      for (const std::string& pool : tracker.pools()) {
        write_keys(tracker, pool, query.count, json);
      }
    } else {
      write_keys(tracker, {}, query.count, json);
    }
    json.close(']');
  });
}

/// Returns the words of `request` that the admin port may show, which never include a value. A
/// memcached request's line has none, and of a Redis request only the first key is shown.
std::vector<std::string_view> shown_slow_words(const front::SlowRequest& request,
                                               bool exposes_keys) {
  std::vector<std::string_view> words(request.words.begin(), request.words.end());
  if (words.empty() || (exposes_keys && request.is_memcached)) {
    return words;
  }
  const redis::Resolution found = redis::resolve(words);
  const auto key_at = static_cast<std::size_t>(found.command->first_key);
  const bool has_key = found.state == redis::Resolution::State::Known &&
                       found.command->first_key > 0 && key_at < words.size();
  if (exposes_keys && has_key) {
    return {words.front(), words[key_at]};
  }
  return {words.front()};
}

void write_slow_request(const front::SlowRequest& request, bool exposes_keys, JsonWriter& json) {
  json.open('{');
  json.field("id", request.id);
  json.field("time", static_cast<std::uint64_t>(request.time));
  json.field("duration_us", static_cast<std::uint64_t>(request.taken.count()));
  json.field("backend_ms", static_cast<std::uint64_t>(request.at_server.count()));
  json.field("protocol", request.is_memcached ? "memcached" : "redis");
  json.key("command");
  json.open('[');
  for (const std::string_view word : shown_slow_words(request, exposes_keys)) {
    json.value(std::string_view(observe::escape_key(word)));
  }
  json.close(']');
  json.field("client", request.address);
  json.field("client_name", request.client_name);
  json.field("pool", request.pool);
  json.field("backend", request.backend);
  json.close('}');
}

void write_slow_log(const front::SlowLog& log, bool exposes_keys, std::size_t count,
                    JsonWriter& json) {
  json.literal_field("threshold_us", std::to_string(log.threshold_us()));
  json.field("total", log.total());
  json.field("expose_keys", exposes_keys);
  json.key("entries");
  json.open('[');
  for (const front::SlowRequest& request : log.latest(count)) {
    write_slow_request(request, exposes_keys, json);
  }
  json.close(']');
}

}  // namespace

void add_traffic_routes(admin::AdminServer& server, const observe::KeyTracker& keys,
                        const front::SlowLog& slow_log) {
  server.add_route("GET", "/hotkeys", serve_key_report(keys, write_hot_keys),
                   "the most requested keys, as JSON");
  server.add_route("GET", "/bigkeys", serve_key_report(keys, write_big_keys),
                   "the keys with the largest requests or replies, as JSON");
  server.add_route(
      "GET", "/slowlog",
      serve_traffic_report([&keys, &slow_log](const TrafficQuery& query, JsonWriter& json) {
        write_slow_log(slow_log, keys.settings().exposes_keys, query.count, json);
      }),
      "the latest slow requests, as JSON");
}

}  // namespace kvferry::runtime
