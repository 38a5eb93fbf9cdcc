#include "config/routes/route_reader.h"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <set>

#include "config/advice/idle_keys.h"
#include "config/cache_needs.h"
#include "config/routes/route_rules.h"
#include "config/syntax/suggest.h"
#include "proxy/route/command_choice.h"
#include "proxy/route/tracking/varying_routes.h"

namespace kvferry::config {
namespace {

using route::RouteKind;
using route::RouteSpec;

constexpr std::string_view kShapeHint =
    "such as pool_a, or {failover: {children: [pool_a, pool_b]}}";
constexpr std::string_view kOthers = "all";

std::vector<std::string_view> kind_words() {
  std::vector<std::string_view> words;
  for (const RouteKindInfo& info : route_kinds()) {
    words.push_back(info.word);
  }
  return words;
}

const RouteKindInfo* find_kind(const Node& node, Reader& reader) {
  for (const RouteKindInfo& info : route_kinds()) {
    if (info.word == node.text) {
      return &info;
    }
  }
  if (node.text == "mirror") {
    reader.fail(node, "E-unsupported", "routes", "there is no route 'mirror'",
                "write {split: {child_a: POOL, child_b: MIRROR}}");
    return nullptr;
  }
  const std::string_view near = suggest(node.text, kind_words());
  reader.fail(node, "E-enum", "routes",
              fmt::format("there is no route '{}'{}", printable(node.text, kRoutePrefixBytesMax),
                          near.empty() ? "; there are " + join(kind_words())
                                       : fmt::format("; did you mean '{}'?", near)));
  return nullptr;
}

/// Puts the child of the local zone first.
void put_zone_first(RouteDraft& draft, Reader& reader) {
  if (draft.zone_node == nullptr) {
    return;
  }
  const auto found = std::find(draft.spec.zones.begin(), draft.spec.zones.end(), draft.zone);
  if (found == draft.spec.zones.end()) {
    std::vector<std::string_view> zones(draft.spec.zones.begin(), draft.spec.zones.end());
    reader.fail(*draft.zone_node, "E-range", "local_zone",
                draft.spec.zones.empty()
                    ? "'local_zone' needs children that are named by zone"
                    : fmt::format("'local_zone' must be one of {}, found '{}'", join(zones),
                                  printable(draft.zone, kRoutePrefixBytesMax)),
                draft.spec.zones.empty() ? "such as children: {east: pool_a, west: pool_b}" : "");
    return;
  }
  if (draft.spec.children.size() != draft.spec.zones.size()) {
    return;  // The error in a child has already been reported.
  }
  const auto child = draft.spec.children.begin() + (found - draft.spec.zones.begin());
  std::rotate(draft.spec.children.begin(), child, child + 1);
  std::rotate(draft.spec.zones.begin(), found, found + 1);
  draft.spec.failover.fixed_children = draft.spec.kind == RouteKind::Failover ? 1 : 0;
}

void settle(RouteDraft& draft, Reader& reader) {
  if (draft.child_a && draft.child_b) {
    draft.spec.children = {*std::move(draft.child_a), *std::move(draft.child_b)};
  }
  put_zone_first(draft, reader);
  if (draft.is_below_bridge &&
      (draft.spec.kind == RouteKind::Rename || draft.spec.kind == RouteKind::WarmUp)) {
    draft.spec.trusts_scripts = draft.is_redis;  // Only the bridge's own scripts arrive here.
  }
  if (reader.is_mcrouter() && draft.spec.fill.miss_refresh != 0) {
    // Only mcrouter caches misses without a limit, so `miss_ttl` has no value for that.
    draft.spec.fill.miss_ttl = draft.spec.fill.miss_ttl.value_or(0);
  }
  const bool has_counter =
      draft.spec.kind == RouteKind::Failover || draft.spec.kind == RouteKind::ZoneFailover ||
      draft.spec.kind == RouteKind::RateLimit || draft.spec.kind == RouteKind::NearCache ||
      draft.spec.kind == RouteKind::Coalesce || draft.spec.kind == RouteKind::WarmUp ||
      draft.spec.kind == RouteKind::Levels;
  if (!has_counter || !draft.counts) {
    draft.spec.counter.clear();
  } else if (draft.spec.counter.empty()) {
    draft.spec.counter = *draft.label;
  }
}

/// Returns whether `node` names commands that can have a route, and reports an error if not.
bool check_command(const Node& node, bool is_redis, Reader& reader) {
  const std::string_view word = node.text;
  if (is_redis ? route::read_command_word(word).is_known()
               : memcache::has_key(memcache::find_command(word))) {
    return true;
  }
  reader.fail(node, "E-enum", "commands",
              fmt::format("'{}' is not a command{}", printable(word, 80),
                          is_redis ? " or category of Redis" : " with a key"),
              is_redis ? R"(such as get, object, "@read", "@hash"; 'all' is for the others)"
                       : "such as get, gets, set, add, delete, mg, ms, md, ma; 'all' is for the "
                         "others");
  return false;
}

void read_commands(const Node& arguments, RouteDraft& draft, Reader& reader) {
  std::set<std::string_view> seen;
  std::optional<RouteSpec> others;
  for (const Node::Entry& entry : arguments.entries) {
    const std::string_view word = entry.key->text;
    if (!seen.insert(word).second) {
      reader.fail(*entry.key, "E-dup", "commands", fmt::format("'{}' is given twice", word));
    } else if (word != kOthers && !check_command(*entry.key, draft.is_redis, reader)) {
      continue;
    } else if (auto child = read_route(*entry.value, draft, reader)) {
      if (word == kOthers) {
        others = std::move(child);
        continue;
      }
      if (draft.is_redis) {
        draft.spec.redis_commands.emplace_back(word);
      } else {
        draft.spec.commands.push_back(memcache::find_command(word));
      }
      draft.spec.children.push_back(*std::move(child));
    }
  }
  if (arguments.entries.empty()) {
    reader.fail(arguments, "E-missing", "commands", "'commands' names no command");
  }
  if (others) {
    draft.spec.children.push_back(*std::move(others));
  }
}

void check_required_of_route(const RouteKindInfo& kind, const Node& kind_node,
                             const Node& arguments, Reader& reader) {
  for (const std::string_view key : kind.required) {
    if (arguments.find(key) == nullptr) {
      reader.fail(kind_node, "E-missing", key,
                  fmt::format("'{}' is missing in '{}'", key, kind.word));
    }
  }
}

/// Returns whether a route of this kind suits the entry's protocol, and reports an error if not.
bool check_clients(const RouteKindInfo& kind, const Node& node, bool is_redis, Reader& reader) {
  const RouteClients unfit = is_redis ? RouteClients::Memcached : RouteClients::Redis;
  if (kind.clients != unfit) {
    return true;
  }
  reader.fail(node, "E-range", kind.word,
              fmt::format("route '{}' is for entries with protocol: {}", kind.word,
                          is_redis ? "memcache" : "redis"));
  return false;
}

void warn_of_pattern(const Node& prefix, std::string_view key, Reader& reader) {
  const std::string& text = prefix.text;
  if (text.find('*') == std::string::npos && !text.starts_with('^')) {
    return;
  }
  reader.note(Severity::Warning, prefix, "W33", key,
              fmt::format("'{}' is a prefix and not a pattern, so it matches only keys that begin "
                          "with these very characters",
                          printable(text, kRoutePrefixBytesMax)),
              text == "*" ? "the route for all other keys is called default, beside 'map'"
                          : "write only the text with which the keys begin, such as \"user:\"");
}

void settle_rename(RouteDraft& draft, const Node& node, Reader& reader) {
  if (draft.spec.kind != RouteKind::Rename) {
    return;
  }
  if (const Node::Entry* const from = draft.node->find("from")) {
    warn_of_pattern(*from->value, "from", reader);
    draft.spec.rename.is_selected_by_prefix =
        !draft.prefix.empty() && draft.prefix.starts_with(draft.spec.rename.old_prefix);
    return;
  }
  if (draft.prefix.empty()) {
    reader.fail(node, "E-missing", "from", "'from' is missing in 'rename'",
                "the old prefix has a default only below an entry of 'map'");
  }
  draft.spec.rename.old_prefix = draft.prefix;
  draft.spec.rename.is_selected_by_prefix = true;
}

void check_near_mode(const RouteDraft& draft, const Node& node, Reader& reader) {
  if (!draft.spec.near.is_tracked) {
    return;
  }
  bool is_all_redis = draft.is_redis;
  route::for_each_route(draft.spec, [&is_all_redis](const RouteSpec& below) {
    is_all_redis = is_all_redis && below.kind != RouteKind::Bridge;
  });
  if (!is_all_redis) {
    reader.fail(node, "E-range", "mode",
                "'mode: tracked' needs Redis clients and Redis servers, without a bridge below it",
                "only Redis servers report changed keys; use mode: ttl");
  } else if (route::has_varying_route(draft.spec)) {
    reader.fail(node, "E-range", "mode",
                "'mode: tracked' does not work above failover, zfailover, allfastest, allmajority, "
                "random, warmup, levels or migrate, "
                "because no server reports that another child answers",
                "put a near cache around each child of that route, or use mode: ttl");
  }
}

/// Marks those of the `references` below `spec` whose pools must be caches for its sake.
void note_cache_needs(const RouteSpec& spec, bool is_redis,
                      std::span<LoadState::PoolReference> references) {
  std::map<std::string_view, const CacheNeed*> needs;
  for (std::size_t i = 0; i < spec.children.size(); ++i) {
    if (const CacheNeed* need =
            find_cache_need({.route = &spec, .child = i, .is_redis = is_redis})) {
      route::for_each_route(spec.children[i],
                            [&](const RouteSpec& below) { needs.emplace(below.pool_name, need); });
    }
  }
  for (LoadState::PoolReference& reference : references) {
    if (const auto found = needs.find(reference.name); found != needs.end()) {
      reference.need = found->second;
    }
  }
}

std::optional<RouteSpec> read_map(const RouteEntryDraft& entry, RouteDraft& draft, Reader& reader);

/// Reads the children of a `prefixes` route, whose arguments have passed their checks.
void read_nested_map(RouteDraft& draft, Reader& reader) {
  RouteEntryDraft entry;
  entry.map = draft.node->find("map")->value;
  if (const Node::Entry* const fallback = draft.node->find("default")) {
    entry.fallback = fallback->value;
  }
  const std::string label = *draft.label;
  if (auto spec = read_map(entry, draft, reader)) {
    draft.spec.key_prefixes = std::move(spec->key_prefixes);
    draft.spec.children = std::move(spec->children);
  }
  *draft.label = label;
}

std::optional<RouteSpec> read_kind(const Node::Entry& entry, const RouteDraft& outer,
                                   Reader& reader) {
  const RouteKindInfo* kind = find_kind(*entry.key, reader);
  if (kind == nullptr || !check_clients(*kind, *entry.key, outer.is_redis, reader)) {
    return std::nullopt;
  }
  const Node& arguments = *entry.value;
  if (!arguments.is_mapping() &&
      !(arguments.is_absent() && kind->required.empty() && kind->kind != RouteKind::Commands)) {
    reader.fail(arguments.is_absent() ? *entry.key : arguments, "E-type", kind->word,
                fmt::format("'{}' must be a mapping of its arguments, found {}", kind->word,
                            arguments.is_absent() ? "nothing" : arguments.kind_text()));
    return std::nullopt;
  }
  RouteDraft draft{.is_redis = outer.is_redis,
                   .is_below_bridge = outer.is_below_bridge,
                   .prefix = outer.prefix,
                   .node = &arguments,
                   .label = outer.label,
                   .nodes_left = outer.nodes_left};
  draft.spec.kind = kind->kind;
  draft.spec.rate_limit.bucket.tick = base::Millis(1000);
  const std::size_t errors_before = reader.error_count();
  const std::size_t references_before = reader.references().size();
  if (kind->kind == RouteKind::Commands) {
    read_commands(arguments, draft, reader);
  } else if (arguments.is_mapping()) {
    const std::string noun = fmt::format("'{}'", kind->word);
    // The keys below a rename route no longer have the prefix of their entry in `map`.
    draft.prefix = kind->kind == RouteKind::Rename ? std::string_view() : outer.prefix;
    reader.read_mapping(arguments, kind->keys, {.noun = noun}, draft);
    draft.prefix = outer.prefix;
    check_required_of_route(*kind, *entry.key, arguments, reader);
  }
  if (kind->kind != RouteKind::RateLimit) {
    draft.spec.rate_limit.bucket = {};
  }
  settle(draft, reader);
  settle_rename(draft, *entry.key, reader);
  check_near_mode(draft, *entry.key, reader);
  if (reader.error_count() == errors_before) {
    if (kind->kind == RouteKind::Prefixes) {
      read_nested_map(draft, reader);
    }
    check_route_rules(draft, reader);
  }
  if (reader.error_count() != errors_before) {
    return std::nullopt;
  }
  note_cache_needs(draft.spec, outer.is_redis, reader.references().subspan(references_before));
  const std::string_view warning =
      route::route_warning(kind->kind, draft.spec.children.size(), route::RouteLanguage::Yaml);
  if (!warning.empty()) {
    reader.note(Severity::Warning, *entry.key, "W12", kind->word,
                fmt::format("{}: {}", kind->word, warning));
  }
  return std::move(draft.spec);
}

std::optional<RouteSpec> read_map(const RouteEntryDraft& entry, RouteDraft& draft, Reader& reader) {
  RouteSpec spec;
  spec.kind = RouteKind::Prefixes;
  const std::string name = *draft.label;
  if (entry.map != nullptr) {
    if (!reader.check_count(*entry.map, "map", kRouteChildrenMax)) {
      reader.leave_routes_unread();
      return std::nullopt;
    }
    std::set<std::string_view> seen;
    for (const Node::Entry& each : entry.map->entries) {
      const std::string& prefix = each.key->text;
      if (prefix.empty() || prefix.size() > kRoutePrefixBytesMax) {
        reader.fail(*each.key, "E-range", "map",
                    fmt::format("a key prefix must have 1 to {} bytes, found {}",
                                kRoutePrefixBytesMax, prefix.size()),
                    "the route for all other keys is called default, beside 'map'");
        continue;
      }
      if (!seen.insert(prefix).second) {
        reader.fail(*each.key, "E-dup", "map", fmt::format("'{}' is given twice", prefix));
        continue;
      }
      warn_of_pattern(*each.key, "map", reader);
      if (prefix == "default" && entry.fallback == nullptr) {
        reader.note(Severity::Warning, *each.key, "W33", "map",
                    "'default' inside 'map' is only the route for keys that begin with \"default\"",
                    "indent it like 'map' to make it the route for all other keys");
      }
      *draft.label = fmt::format("{}/{}", name, prefix);
      draft.prefix = prefix;
      if (auto child = read_route(*each.value, draft, reader)) {
        spec.key_prefixes.push_back(prefix);
        spec.children.push_back(*std::move(child));
      }
    }
  }
  if (entry.fallback != nullptr) {
    *draft.label = name + "/default";
    draft.prefix = {};
    auto child = read_route(*entry.fallback, draft, reader);
    if (!child) {
      return std::nullopt;
    }
    spec.children.push_back(*std::move(child));
  }
  return spec;
}

/// Takes the entry's routes and pool names from `nodes_left`, which must be kRouteNodesMax.
void read_entry(const Node& node, Reader& reader, TakenNames& taken, std::size_t& nodes_left,
                std::vector<RouteConfig>& out) {
  if (!node.is_mapping()) {
    reader.fail(node, "E-type", "routes",
                fmt::format("an entry of 'routes' must be a mapping, found {}", node.kind_text()),
                "with keys such as listen, map and default");
    return;
  }
  const std::size_t errors_before = reader.error_count();
  RouteEntryDraft entry;
  entry.config.name = "routes";
  entry.config.where = reader.position(node);
  reader.read_mapping(node, route_entry_keys(), {.noun = "an entry of 'routes'"}, entry);
  if (node.find("listen") == nullptr) {
    reader.fail(node, "E-missing", "listen", "'listen' is missing in an entry of 'routes'",
                "add the address for clients, such as listen: 127.0.0.1:11211");
  }
  if (entry.map == nullptr && entry.fallback == nullptr) {
    reader.fail(node, "E-missing", "default",
                "an entry of 'routes' needs 'map', 'default' or both");
  }
  const auto same_name = [&](const RouteConfig& other) { return other.name == entry.config.name; };
  if (const auto first = std::find_if(out.begin(), out.end(), same_name); first != out.end()) {
    reader.fail(node, "E-dup", "name",
                fmt::format("two entries of 'routes' are called '{}'; first at {}",
                            printable(entry.config.name, 80), first->where.to_string()),
                "give them different names: name: front");
  }
  check_addresses(entry.listeners, fmt::format("routes '{}'", entry.config.name), reader, taken);
  const bool is_redis = entry.config.is_redis;
  check_protocols(entry.listeners, is_redis ? PoolProtocol::Redis : PoolProtocol::Memcache, reader);
  if (!is_redis && entry.config.redis_auth.is_set()) {
    reader.fail(*node.find("redis_auth")->key, "E-missing", "redis_auth",
                "'redis_auth' needs 'protocol: redis', which is missing");
  }
  for (const ListenerDraft& listener : entry.listeners) {
    if (listener.config.is_admin.value_or(false)) {
      reader.note(Severity::Warning, *listener.node, kIdleCode, "admin",
                  "'admin' has no effect on a listener of 'routes'",
                  "give the pool a listener of its own with admin: true");
    }
  }
  std::string label = entry.config.name;
  RouteDraft draft{.is_redis = is_redis, .label = &label, .nodes_left = &nodes_left};
  auto spec = read_map(entry, draft, reader);
  if (!spec || reader.error_count() != errors_before) {
    return;
  }
  entry.config.spec = *std::move(spec);
  entry.config.listeners = settle_listeners(entry.listeners, entry, reader);
  out.push_back(std::move(entry.config));
}

}  // namespace

std::optional<RouteSpec> read_route(const Node& node, const RouteDraft& draft, Reader& reader) {
  if (*draft.nodes_left == 0) {
    return std::nullopt;  // The limit has already been reported.
  }
  if (--*draft.nodes_left == 0) {
    reader.leave_routes_unread();
    reader.fail(node, "E-range", "routes",
                fmt::format("an entry of 'routes' may have up to {} routes and names of pools",
                            kRouteNodesMax - 1));
    return std::nullopt;
  }
  if (node.is_scalar() && !node.text.empty()) {
    reader.refer_to_pool(node, draft.is_redis);
    RouteSpec spec;
    spec.pool_name = node.text;
    return spec;
  }
  if (!node.is_mapping() || node.entries.size() != 1) {
    reader.fail(node, node.is_absent() ? "E-empty" : "E-type", "routes",
                fmt::format("a route must be the name of a pool, or a mapping with one key, the "
                            "kind of the route; found {}",
                            node.is_absent()    ? "nothing"
                            : node.is_mapping() ? fmt::format("{} keys", node.entries.size())
                                                : std::string(node.kind_text())),
                kShapeHint);
    return std::nullopt;
  }
  return read_kind(node.entries.front(), draft, reader);
}

void read_routes(const Node& list, Reader& reader, TakenNames& taken,
                 std::vector<RouteConfig>& out) {
  if (!reader.check_count(list, "routes", kRouteEntriesMax)) {
    return;
  }
  std::size_t nodes = 0;
  for (const Node* item : list.items) {
    if (reader.is_full()) {
      return;
    }
    std::size_t nodes_left = kRouteNodesMax;
    read_entry(*item, reader, taken, nodes_left, out);
    nodes += kRouteNodesMax - nodes_left;
    if (nodes > kAllRouteNodesMax) {
      reader.leave_routes_unread();
      reader.fail(*item, "E-range", "routes",
                  fmt::format("all entries of 'routes' together may have up to {} routes and names "
                              "of pools",
                              kAllRouteNodesMax),
                  "give one entry several addresses in 'listen', instead of repeating its routes");
      return;
    }
  }
}

}  // namespace kvferry::config
