#include "server/runtime/management/route_paths.h"

#include <cstddef>
#include <cstdint>
#include <fmt/format.h>
#include <numeric>
#include <optional>
#include <utility>

#include "config/routes/route_reader.h"
#include "core/base/json_text.h"
#include "core/protocol/memcache/command.h"
#include "proxy/route/keys/child_placement.h"
#include "proxy/route/keys/key_rewrite.h"
#include "proxy/route/keys/region_table.h"
#include "proxy/route/replicas/key_share.h"

namespace kvferry::runtime {
namespace {

using route::RouteKind;
using route::RouteSpec;

void follow_route(const RouteSpec& spec, RoutePath path, std::vector<RoutePath>& paths);

RoutePath with_step(RoutePath path, std::string_view step) {
  path.steps.append(path.steps.empty() ? "" : " > ").append(step);
  return path;
}

void follow_prefix(const RouteSpec& spec, const RoutePath& path, std::vector<RoutePath>& paths) {
  const std::optional<std::size_t> best = route::child_by_prefix(spec, path.key);
  if (best && *best < spec.key_prefixes.size()) {
    std::string step = "map ";
    base::append_json_string(step, spec.key_prefixes[*best]);
    follow_route(spec.children[*best], with_step(path, step), paths);
  } else if (best) {
    follow_route(spec.children.back(), with_step(path, "default"), paths);
  } else {
    paths.push_back(with_step(path, "no prefix matches, and there is no default"));
  }
}

/// Returns the role of child `at`, such as " get" or " child 2".
std::string role_of_child(const RouteSpec& spec, std::size_t at) {
  if (spec.kind == RouteKind::Commands) {
    if (at < spec.commands.size()) {
      return fmt::format(" {}", memcache::command_name(spec.commands[at]));
    }
    return at < spec.redis_commands.size() ? " " + spec.redis_commands[at] : " all";
  }
  if (spec.kind == RouteKind::ReadWrite) {
    return at == 0 ? " reads" : " writes";
  }
  if (spec.kind == RouteKind::Split && at != 0) {
    return spec.split.writes_only ? " copy of writes" : " copy";
  }
  if (spec.kind == RouteKind::WarmUp) {
    return at == 0 ? " cold" : " warm";
  }
  if (spec.kind == RouteKind::Migrate) {
    return at == 0 ? " from" : " to";
  }
  if (at < spec.zones.size()) {
    return " zone " + spec.zones[at];
  }
  return spec.children.size() == 1 ? "" : fmt::format(" child {}", at + 1);
}

std::vector<std::uint32_t> children_reached(const RouteSpec& spec, std::string_view key) {
  std::vector<std::uint32_t> reached(spec.children.size());
  std::iota(reached.begin(), reached.end(), 0U);
  if (spec.kind == RouteKind::Regions) {
    route::RegionTable(spec).match(key, reached);
  } else if (spec.kind == RouteKind::Hash) {
    reached.assign(1, route::place_children(spec).value()->explain(key).index);
  } else if (!route::KeyShare{.percent = spec.split.percent, .sample = spec.split.sample}.covers(
                 key)) {
    reached.resize(1);
  }
  return reached;
}

void follow_route(const RouteSpec& spec, RoutePath path, std::vector<RoutePath>& paths) {
  if (spec.kind == RouteKind::Pool) {
    path.pool = spec.pool_name;
    paths.push_back(std::move(path));
    return;
  }
  if (spec.kind == RouteKind::Prefixes) {
    follow_prefix(spec, path, paths);
    return;
  }
  const std::string word(config::route_kind_word(spec.kind));
  if (spec.children.empty()) {
    paths.push_back(with_step(path, word));
    return;
  }
  if (spec.kind == RouteKind::Rename) {
    route::KeyRewrite(spec).apply(std::string(path.key), path.key);
  }
  const std::vector<std::uint32_t> reached = children_reached(spec, path.key);
  if (reached.empty()) {
    paths.push_back(with_step(path, "no routing prefix matches"));
  }
  for (const std::uint32_t at : reached) {
    follow_route(spec.children[at], with_step(path, word + role_of_child(spec, at)), paths);
  }
}

}  // namespace

std::vector<RoutePath> follow_routes(const RouteSpec& spec, std::string_view key) {
  std::vector<RoutePath> paths;
  follow_route(spec, {.key = std::string(key)}, paths);
  return paths;
}

}  // namespace kvferry::runtime
