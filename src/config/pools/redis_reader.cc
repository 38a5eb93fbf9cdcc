#include "config/pools/redis_reader.h"

#include <algorithm>
#include <cstdint>
#include <fmt/format.h>
#include <limits>
#include <string_view>
#include <utility>

#include "config/syntax/address_text.h"
#include "config/syntax/scalar.h"
#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::config {
namespace {

constexpr std::string_view kAnnounce = "cluster_announce";
constexpr std::string_view kMonitors = "latency_monitors";

constexpr KeyInfo kLatencyKeys[] = {
    {.name = "commands",
     .type = ValueType::List,
     .doc = "Commands to measure, or `all`. A leading `-` excludes one. Required."},
    {.name = "buckets_us",
     .type = ValueType::List,
     .doc = "Upper bounds of the buckets in microseconds, in increasing order. Required."},
};

void read_address(const Node& node, Reader& reader, std::vector<std::string>& announced) {
  if (!node.is_scalar()) {
    reader.fail(
        node, "E-type", kAnnounce,
        fmt::format("an entry of '{}' must be an address, found {}", kAnnounce, node.kind_text()));
    return;
  }
  Endpoint endpoint;
  if (!reader.check_address(node, kAnnounce, parse_endpoint(node.text, {}, endpoint))) {
    return;
  }
  if (endpoint.is_unix()) {
    reader.fail(
        node, "E-addr", kAnnounce,
        fmt::format("'{}' must be host:port: clients of clusters use no Unix sockets", kAnnounce));
  } else {
    announced.push_back(endpoint.to_string());
  }
}

/// Reads a command name such as "get", or "all". A minus sign may precede either.
void read_command(const Node& node, Reader& reader, backend::LatencyMonitor& monitor) {
  const std::string_view text = node.text;
  const std::string_view name = text.starts_with('-') ? text.substr(1) : text;
  const redis::Command* const command = redis::find_full_name(name);
  if (!node.is_scalar() || (name != "all" && command == nullptr)) {
    reader.fail(node, "E-enum", kMonitors,
                fmt::format("'commands' of a latency monitor must list commands or 'all', each "
                            "with an optional '-' in front, found '{}'",
                            text));
    return;
  }
  std::string word(text.starts_with('-') ? "-" : "");
  monitor.commands.push_back(word.append(command == nullptr ? name : command->name));
}

void read_bound(const Node& node, Reader& reader, backend::LatencyMonitor& monitor) {
  const WholeNumber number = parse_whole(node.text);
  const std::int64_t least =
      monitor.bounds_us.empty() ? 1 : std::int64_t{monitor.bounds_us.back()} + 1;
  if (!node.is_scalar() || number.state != WholeNumber::State::Good || number.value < least ||
      number.value > std::numeric_limits<std::uint32_t>::max()) {
    reader.fail(
        node, "E-range", kMonitors,
        fmt::format(
            "'buckets_us' of a latency monitor must list increasing numbers of microseconds, "
            "found '{}'",
            node.text));
    return;
  }
  monitor.bounds_us.push_back(static_cast<std::uint32_t>(number.value));
}

/// Calls `read` for each item of the list `key` of `monitor`.
template <typename Read>
void read_list(const Node& monitor, std::string_view key, std::size_t count_max, Reader& reader,
               Read read) {
  const Node::Entry* const entry = monitor.find(key);
  if (entry == nullptr || !entry->value->is_sequence() || entry->value->items.empty() ||
      entry->value->items.size() > count_max) {
    reader.fail(entry == nullptr ? monitor : *entry->value, "E-list", kMonitors,
                fmt::format("a latency monitor needs '{}', a list of 1 to {}", key, count_max));
    return;
  }
  for (const Node* const item : entry->value->items) {
    read(*item);
  }
}

}  // namespace

void read_announced(const Value& value, Reader& reader, std::vector<std::string>& announced) {
  const Node& node = *value.node;
  if (!node.is_sequence()) {
    read_address(node, reader, announced);
    return;
  }
  if (!reader.check_count(node, kAnnounce, kAnnouncedMax)) {
    return;
  }
  for (const Node* const item : node.items) {
    read_address(*item, reader, announced);
  }
}

std::span<const KeyInfo> latency_keys() {
  return kLatencyKeys;
}

void read_latency_monitors(const Value& value, Reader& reader,
                           std::vector<backend::LatencyMonitor>& monitors) {
  const Node& node = *value.node;
  if (node.entries.size() > kLatencyMonitorsMax) {
    reader.fail(node, "E-range", kMonitors,
                fmt::format("'{}' may have {} entries, found {}", kMonitors, kLatencyMonitorsMax,
                            node.entries.size()));
    return;
  }
  for (const Node::Entry& entry : node.entries) {
    if (!entry.value->is_mapping()) {
      reader.fail(*entry.value, "E-type", kMonitors,
                  fmt::format("latency monitor '{}' must be a mapping, found {}", entry.key->text,
                              entry.value->kind_text()),
                  "such as {commands: [all, -keys], buckets_us: [100, 1000]}");
      continue;
    }
    reader.check_keys(*entry.value, kLatencyKeys, "a latency monitor");
    backend::LatencyMonitor monitor{.name = entry.key->text, .commands = {}, .bounds_us = {}};
    read_list(*entry.value, "commands", redis::command_count(), reader,
              [&](const Node& item) { read_command(item, reader, monitor); });
    read_list(*entry.value, "buckets_us", kLatencyBoundsMax, reader,
              [&](const Node& item) { read_bound(item, reader, monitor); });
    monitors.push_back(std::move(monitor));
  }
}

}  // namespace kvferry::config
