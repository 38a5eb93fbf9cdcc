#include "runtime/management/route_paths.h"

#include <cstddef>
#include <cstdint>
#include <fmt/format.h>
#include <optional>
#include <utility>

#include "base/json_text.h"
#include "config/routes/route_reader.h"
#include "protocol/memcache/command.h"
#include "store/key.h"

namespace kvferry::runtime {
namespace {

using route::RouteKind;
using route::RouteSpec;

void follow_route(const RouteSpec& spec, RoutePath path, std::vector<RoutePath>& paths);

RoutePath with_step(RoutePath path, std::string_view step) {
  path.steps.append(path.steps.empty() ? "" : " > ").append(step);
  return path;
}

/// The longest matching prefix wins, as in route::PrefixRoute.
void follow_prefix(const RouteSpec& spec, const RoutePath& path, std::vector<RoutePath>& paths) {
  std::optional<std::size_t> best;
  for (std::size_t at = 0; at < spec.prefixes.size(); ++at) {
    if (path.key.starts_with(spec.prefixes[at]) &&
        (!best || spec.prefixes[at].size() > spec.prefixes[*best].size())) {
      best = at;
    }
  }
  if (best) {
    std::string step = "map ";
    base::append_json_string(step, spec.prefixes[*best]);
    follow_route(spec.children[*best], with_step(path, step), paths);
  } else if (spec.children.size() > spec.prefixes.size()) {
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
    return spec.writes_only ? " copy of writes" : " copy";
  }
  if (at < spec.zones.size()) {
    return " zone " + spec.zones[at];
  }
  return spec.children.size() == 1 ? "" : fmt::format(" child {}", at + 1);
}

/// A split copies the requests for a fixed part of the keys, as in route::SplitRoute.
std::size_t children_reached(const RouteSpec& spec, std::string_view key) {
  constexpr std::uint64_t kHundred = 100;
  const bool is_left_out =
      spec.kind == RouteKind::Split && store::hash_of(key) % kHundred >= spec.percent;
  return is_left_out ? 1 : spec.children.size();
}

void follow_route(const RouteSpec& spec, RoutePath path, std::vector<RoutePath>& paths) {
  if (spec.kind == RouteKind::Pool) {
    path.pool = spec.text;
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
    const std::string from = spec.prefixes.empty() ? std::string() : spec.prefixes.front();
    if (path.key.starts_with(from)) {
      path.key.replace(0, from.size(), spec.text);
    }
  }
  const std::size_t count = children_reached(spec, path.key);
  for (std::size_t at = 0; at < count; ++at) {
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
