#include "proxy/route/tracking/route_sources.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include "proxy/route/tracking/varying_routes.h"

namespace kvferry::route {

namespace {

constexpr std::string_view kVaryingRouteError =
    "ERR kvferry: CLIENT TRACKING does not work through failover, zfailover, allfastest, "
    "allmajority, random, warmup, levels and migrate "
    "routes, because no server reports that another child answers; use a listener without them";
constexpr std::string_view kMovingKeysError =
    "ERR kvferry: the resize refuses CLIENT TRACKING while it moves keys; wait until it has ended";

/// Adds the step by which a route of kind Prefixes, where the longest prefix wins, selects `child`.
void add_prefix_step(const RouteSpec& spec, std::size_t child, call::KeyPath& path) {
  std::string prefix = child < spec.key_prefixes.size() ? spec.key_prefixes[child] : std::string();
  std::vector<std::string> longer;
  for (const std::string& other : spec.key_prefixes) {
    if (other.size() > prefix.size() && other.starts_with(prefix)) {
      longer.push_back(other);
    }
  }
  path.add_selection(std::move(prefix), std::move(longer));
}

}  // namespace

RouteSources::RouteSources(const RouteSpec& spec, const FindPool& find_pool) {
  if (has_varying_route(spec)) {
    refusal_ = spec.kind == RouteKind::Resize ? kMovingKeysError : kVaryingRouteError;
  }
  add(spec, call::KeyPath(), find_pool);
}

void RouteSources::add(const RouteSpec& spec, const call::KeyPath& path,
                       const FindPool& find_pool) {
  if (spec.kind == RouteKind::Pool) {
    add_leaf(dynamic_cast<call::Trackable*>(&find_pool(spec.pool_name)), path);
    return;
  }
  if (spec.kind == RouteKind::Bridge) {
    add_leaf(nullptr, path);
    return;
  }
  for (std::size_t i = 0; i < spec.children.size(); ++i) {
    call::KeyPath child_path = path;
    if (spec.kind == RouteKind::Prefixes) {
      add_prefix_step(spec, i, child_path);
    } else if (spec.kind == RouteKind::Rename) {
      child_path.add_renaming(spec.rename.old_prefix, spec.rename.new_prefix);
    }
    add(spec.children[i], child_path, find_pool);
  }
}

void RouteSources::add_leaf(call::Trackable* pool, const call::KeyPath& path) {
  const auto is_same = [&](const Leaf& leaf) { return leaf.pool == pool && *leaf.path == path; };
  if (std::ranges::none_of(leaves_, is_same)) {
    leaves_.push_back({.pool = pool, .path = std::make_shared<const call::KeyPath>(path)});
  }
}

std::string_view RouteSources::list_sources(std::vector<call::ReachedSource>& sources) {
  if (!refusal_.empty()) {
    return refusal_;
  }
  for (const Leaf& leaf : leaves_) {
    const std::size_t first = sources.size();
    const std::string_view error =
        leaf.pool == nullptr ? call::kNotTrackableError : leaf.pool->list_sources(sources);
    if (!error.empty()) {
      return error;
    }
    for (std::size_t i = first; i < sources.size(); ++i) {
      sources[i].path = leaf.path;
    }
  }
  return {};
}

}  // namespace kvferry::route
