#include "proxy/route/keys/region_table.h"

#include <algorithm>

#include "proxy/route/keys/key_rewrite.h"
#include "proxy/route/keys/routing_prefix.h"

namespace kvferry::route {

namespace {

/// Both texts have three slashes, so no '*' can match one.
bool matches_region(std::string_view pattern, std::string_view name) {
  std::size_t star = pattern.find('*');
  if (star == std::string_view::npos || !name.starts_with(pattern.substr(0, star))) {
    return pattern == name;
  }
  for (; star != std::string_view::npos; star = pattern.find('*')) {
    const std::size_t at = name.find(pattern.substr(0, star));
    if (at == std::string_view::npos) {
      return false;
    }
    name.remove_prefix(at + star);
    pattern.remove_prefix(star + 1);
  }
  return name.ends_with(pattern);
}

/// Clears the names of counters, which would make equal routes in different places compare unequal.
void drop_counter_names(RouteSpec& spec) {
  spec.counter.clear();
  std::ranges::for_each(spec.children, drop_counter_names);
}

const RouteSpec* below_prefixes(const RouteSpec* spec, std::string_view key) {
  const auto child = spec->kind == RouteKind::Prefixes ? child_by_prefix(*spec, key) : std::nullopt;
  return child ? below_prefixes(&spec->children[*child], key) : spec;
}

bool have_one_destination(const RouteSpec* a, const RouteSpec* b, std::string_view key) {
  a = below_prefixes(a, key);
  b = below_prefixes(b, key);
  if (a->kind != RouteKind::Rename || b->kind != RouteKind::Rename) {
    return *a == *b;
  }
  const KeyRewrite rewrite(*a);
  std::string renamed;
  rewrite.apply(key, renamed);
  return rewrite == KeyRewrite(*b) &&
         have_one_destination(a->children.data(), b->children.data(), renamed);
}

}  // namespace

std::optional<std::size_t> child_by_prefix(const RouteSpec& spec, std::string_view key) {
  key.remove_prefix(spec.knows_routing_prefix ? placement::routing_prefix_of(key).size() : 0);
  std::optional<std::size_t> best;
  for (std::size_t at = 0; at < spec.key_prefixes.size(); ++at) {
    if (key.starts_with(spec.key_prefixes[at]) &&
        (!best || spec.key_prefixes[at].size() > spec.key_prefixes[*best].size())) {
      best = at;
    }
  }
  return !best && spec.children.size() > spec.key_prefixes.size() ? spec.key_prefixes.size() : best;
}

RegionTable::RegionTable(const RouteSpec& spec)
    : children_(spec.children), is_unknown_local_(spec.regions.is_unknown_local) {
  std::ranges::for_each(children_, drop_counter_names);
  for (std::uint32_t child = 0; child < spec.regions.routing_prefixes.size(); ++child) {
    for (const std::string_view name : split_aliases(spec.regions.routing_prefixes[child])) {
      names_.insert(name == spec.regions.local_prefix ? names_.begin() : names_.end(),
                    Name{.prefix = std::string(name), .child = child});
    }
  }
  local_ = names_.front().child;
}

std::optional<std::uint32_t> RegionTable::find(std::string_view prefix) const noexcept {
  if (prefix.empty()) {
    return local_;
  }
  const auto name = std::ranges::find(names_, prefix, &Name::prefix);
  return name == names_.end() ? std::nullopt : std::optional(name->child);
}

void RegionTable::match(std::string_view key, std::vector<std::uint32_t>& found) const {
  found.clear();
  const std::string_view pattern = placement::routing_prefix_of(key);
  for (const Name& name : names_) {
    const auto is_same = [&](std::uint32_t other) {
      return other == name.child ||
             have_one_destination(&children_[other], &children_[name.child], key);
    };
    if (matches_region(pattern, name.prefix) && std::ranges::none_of(found, is_same)) {
      found.push_back(name.child);
    }
  }
  if (found.empty() && !pattern.empty() && pattern.find('*') == std::string_view::npos) {
    // An unknown cluster of a region goes to /region/fallback/.
    const std::string_view region = pattern.substr(0, pattern.find('/', 1) + 1);
    for (const Name& name : names_) {
      if (name.prefix.starts_with(region) && name.prefix.ends_with("/fallback/")) {
        found.push_back(name.child);
      }
    }
  }
  if (found.empty() && (pattern.empty() || is_unknown_local_)) {
    found.push_back(local_);
  }
}

}  // namespace kvferry::route
