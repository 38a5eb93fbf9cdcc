#include "server/stats/redis_settings.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <fmt/format.h>
#include <limits>
#include <optional>
#include <string_view>

#include "config/syntax/scalar.h"
#include "proxy/front/redis/server_settings.h"

namespace kvferry::stats {
namespace {

using config::WholeNumber;
using Place = SettingsPlace;

/// Validates `value`, and applies it if `applies` is set. Returns the error, or an empty text.
using Change = std::string (*)(const Place& place, std::string_view value, bool applies);

struct Setting {
  std::string_view name;
  std::string (*value)(const Place& place);
  Change change = nullptr;  // Null if the setting cannot change at run time.
};

/// Maps Redis's log levels to ours, with the most verbose first.
struct LevelWord {
  std::string_view word;
  base::LogLevel level;
};
constexpr std::array kLevelWords = {
    LevelWord{"debug", base::LogLevel::Debug}, LevelWord{"verbose", base::LogLevel::Info},
    LevelWord{"notice", base::LogLevel::Notice}, LevelWord{"warning", base::LogLevel::Warning}};

std::string text(std::string_view value) {
  return std::string(value);
}

std::string text(std::uint64_t value) {
  return std::to_string(value);
}

/// Reads a whole number from `least` to `most`. Returns the error, or an empty text.
std::string read_number(std::string_view value, std::int64_t least, std::int64_t most,
                        std::int64_t& number) {
  const WholeNumber read = config::parse_whole(value);
  if (read.state != WholeNumber::State::Good) {
    return "argument couldn't be parsed into an integer";
  }
  number = read.value;
  return number >= least && number <= most
             ? std::string()
             : fmt::format("argument must be between {} and {} inclusive", least, most);
}

/// Implements a Change of a number from `Least` to `Most`, which `Take(place, number)` applies.
template <std::int64_t Least, std::int64_t Most, void (*Take)(const Place&, std::int64_t)>
std::string change_number(const Place& place, std::string_view value, bool applies) {
  std::int64_t number = 0;
  std::string error = read_number(value, Least, Most, number);
  if (error.empty() && applies) {
    Take(place, number);
  }
  return error;
}

constexpr std::int64_t kInt64Max = std::numeric_limits<std::int64_t>::max();
constexpr std::int64_t kInt32Max = std::numeric_limits<std::int32_t>::max();

std::string change_clients(const Place& place, std::string_view value, bool applies) {
  std::int64_t number = 0;
  std::string error = read_number(value, 1, std::numeric_limits<std::uint32_t>::max(), number);
  if (error.empty() && static_cast<std::uint64_t>(number) > place.clients_max) {
    error = fmt::format("the open files limit allows at most {} clients", place.clients_max);
  } else if (error.empty() && applies) {
    place.clients.set_max(static_cast<std::size_t>(number));
  }
  return error;
}

/// A durable store keeps its data on disk, so no amount of memory limits it.
std::string memory_limit(const Place& place) {
  return text(place.asker.is_durable ? 0 : place.store.snapshot().limit_maxbytes);
}

std::string change_memory(const Place& place, std::string_view value, bool applies) {
  constexpr std::int64_t kLeast = 1 << 20;
  if (place.asker.is_durable) {
    return value == "0" ? ""
                        : "kvferry: a durable store evicts nothing; durable_memory in its "
                          "configuration sizes its cache";
  }
  const WholeNumber bytes = config::parse_redis_bytes(value);
  if (bytes.state != WholeNumber::State::Good || bytes.value < kLeast) {
    return "argument must be a memory value of 1mb or more";
  }
  if (applies) {
    place.store.set_memory_limit(static_cast<std::size_t>(bytes.value));
  }
  return {};
}

std::string log_level(const Place& place) {
  const auto is_on = [&](const LevelWord& word) { return place.log.is_on(word.level); };
  const auto* const found = std::ranges::find_if(kLevelWords, is_on);
  return text(found == kLevelWords.end() ? kLevelWords.back().word : found->word);
}

std::string change_log_level(const Place& place, std::string_view value, bool applies) {
  const auto* const found = std::ranges::find(kLevelWords, value, &LevelWord::word);
  if (found == kLevelWords.end()) {
    return "argument(s) must be one of the following: debug, verbose, notice, warning";
  }
  if (applies) {
    place.log.set_level(found->level);
  }
  return {};
}

void take_latency_threshold(const Place& place, std::int64_t millis) {
  place.console.latency_events.set_threshold(base::Millis(millis));
}

void take_monitor_rate(const Place& place, std::int64_t rate) {
  place.console.set_monitor_rate(static_cast<std::uint32_t>(rate));
}

void take_slow_threshold(const Place& place, std::int64_t micros) {
  place.console.slow_log.set_threshold_us(micros);
}

void take_slow_length(const Place& place, std::int64_t length) {
  place.console.slow_log.set_length_max(static_cast<std::size_t>(length));
}

/// The settings are sorted by name.
constexpr Setting kSettings[] = {
    {"appendonly", [](const Place& place) { return text(place.asker.is_durable ? "yes" : "no"); }},
    {"cluster-enabled",
     [](const Place& place) { return text(place.asker.cluster == nullptr ? "no" : "yes"); }},
    {"databases", [](const Place& place) { return text(std::uint64_t{place.asker.databases}); }},
    {"latency-monitor-threshold",
     [](const Place& place) {
       return std::to_string(place.console.latency_events.threshold().count());
     },
     change_number<0, kInt32Max, take_latency_threshold>},
    {"loglevel", log_level, change_log_level},
    {"maxclients", [](const Place& place) { return text(place.clients.max()); }, change_clients},
    {"maxmemory", memory_limit, change_memory},
    {"maxmemory-policy",
     [](const Place& place) {
       return text(place.asker.is_durable ? "noeviction" : "allkeys-lru");
     }},
    {"monitor-rate",
     [](const Place& place) { return text(std::uint64_t{place.console.monitor_rate()}); },
     change_number<1, kInt32Max, take_monitor_rate>},
    {"notify-keyspace-events", [](const Place&) { return std::string(); }},
    {"proto-max-bulk-len",
     [](const Place& place) { return text(place.asker.parser.bulk_bytes_max); }},
    {"save", [](const Place&) { return std::string(); }},
    {"slowlog-log-slower-than",
     [](const Place& place) { return std::to_string(place.console.slow_log.threshold_us()); },
     change_number<-1, kInt64Max, take_slow_threshold>},
    {"slowlog-max-len",
     [](const Place& place) { return text(place.console.slow_log.length_max()); },
     change_number<0, front::kSlowLogLengthMax, take_slow_length>},
    {"timeout",
     [](const Place& place) { return std::to_string(place.asker.idle_timeout.count()); }},
};

/// Returns why a change is refused, or an empty text. A fixed setting accepts its current value.
std::string try_change(const Place& place, const Setting& setting, std::string_view value,
                       bool applies) {
  const front::RespOptions& asker = place.asker;
  if (!asker.pool.empty() && !asker.is_durable && front::is_server_setting(setting.name)) {
    return asker.is_ring
               ? "kvferry: this is a setting of the servers; change it in every node's "
                 "managed_config or redis.conf"
               : "kvferry: this is a setting of the servers; use KVFERRY BACKEND <label> CONFIG "
                 "SET";
  }
  if (setting.change != nullptr) {
    return setting.change(place, value, applies);
  }
  return setting.value(place) == value ? std::string() : "can't set immutable config";
}

}  // namespace

RedisSettings redis_settings(const SettingsPlace& place) {
  RedisSettings all;
  for (const Setting& setting : kSettings) {
    if (place.asker.serves_store() || place.asker.is_durable ||
        !front::is_server_setting(setting.name)) {
      all.emplace_back(setting.name, setting.value(place));
    }
  }
  return all;
}

std::string change_redis_settings(const SettingsPlace& place, const RedisSettings& changes) {
  for (const bool applies : {false, true}) {
    for (const auto& [name, value] : changes) {
      const auto* const setting = std::ranges::find(kSettings, name, &Setting::name);
      if (setting == std::end(kSettings)) {
        return fmt::format("ERR Unknown option or number of arguments for CONFIG SET - '{}'", name);
      }
      const std::string error = try_change(place, *setting, value, applies);
      if (!error.empty()) {
        return fmt::format("ERR CONFIG SET failed (possibly related to argument '{}') - {}", name,
                           error);
      }
    }
  }
  return {};
}

}  // namespace kvferry::stats
