#include "config/routes/route_writer.h"

#include <algorithm>
#include <string_view>

#include "config/routes/route_reader.h"
#include "core/base/check.h"

namespace kvferry::config {
namespace {

/// A longer route gets lines of its own, and so do the routes above it.
constexpr std::size_t kRouteLineBytesMax = 160;

// These keys are written ahead of their place in the tables.
constexpr std::string_view kEntryKeyOrder[] = {
    "name",           "protocol",  "listen", "reuseport", "client_idle_timeout",
    "client_max_age", "redis_auth"};
constexpr std::string_view kArgumentOrder[] = {"child", "from"};

/// The keys of a `commands` route are names of commands, so it has no table.
YamlValue write_command_routes(const route::RouteSpec& spec, const Writer& writer) {
  YamlEntries entries;
  for (std::size_t i = 0; i < spec.children.size(); ++i) {
    std::string_view name = "all";
    if (i < spec.commands.size()) {
      name = memcache::command_name(spec.commands[i]);
    } else if (i < spec.redis_commands.size()) {
      name = spec.redis_commands[i];
    }
    entries.emplace_back(name, write_route(spec.children[i], writer));
  }
  return yaml_flow_mapping(entries);
}

}  // namespace

YamlValue write_routes(const std::vector<RouteConfig>& routes, const Writer& writer) {
  const auto keys = reorder(route_entry_keys(), kEntryKeyOrder);
  std::vector<YamlValue> items;
  items.reserve(routes.size());
  for (const RouteConfig& entry : routes) {
    items.push_back(writer.block_mapping<RouteEntryDraft>(keys, entry));
  }
  return yaml_block_list(items);
}

YamlValue write_route(const route::RouteSpec& spec, const Writer& writer) {
  if (spec.kind == route::RouteKind::Pool) {
    return yaml_scalar(spec.pool_name);
  }
  const std::span<const RouteKindInfo> kinds = route_kinds();
  const auto kind = std::ranges::find(kinds, spec.kind, &RouteKindInfo::kind);
  KVF_CHECK(kind != kinds.end());
  YamlEntries route;
  route.emplace_back(
      route_kind_word(spec.kind),
      spec.kind == route::RouteKind::Commands
          ? write_command_routes(spec, writer)
          : writer.flow_mapping<RouteDraft>(reorder(kind->keys, kArgumentOrder), spec));
  const bool is_long = route.front().second.text.size() > kRouteLineBytesMax;
  return is_long ? yaml_block_mapping(route) : yaml_flow_mapping(route);
}

YamlValue write_map(const RouteConfig& entry, const Writer& writer) {
  YamlEntries entries;
  for (std::size_t i = 0; i < entry.spec.key_prefixes.size(); ++i) {
    entries.emplace_back(entry.spec.key_prefixes[i], write_route(entry.spec.children[i], writer));
  }
  return yaml_block_mapping(entries);
}

YamlValue write_children(const route::RouteSpec& spec, const Writer& writer) {
  std::vector<YamlValue> children;
  children.reserve(spec.children.size());
  for (const route::RouteSpec& child : spec.children) {
    children.push_back(write_route(child, writer));
  }
  if (spec.zones.empty()) {
    return yaml_flow_list(children);
  }
  YamlEntries by_zone;
  for (std::size_t i = 0; i < children.size(); ++i) {
    by_zone.emplace_back(spec.zones[i], std::move(children[i]));
  }
  return yaml_flow_mapping(by_zone);
}

}  // namespace kvferry::config
