// The tables of the routes that decide where an item lives, and under which key.
#include <array>

#include "config/choices.h"
#include "config/routes/route_arguments.h"
#include "core/base/instant.h"
#include "proxy/placement/mcrouter_hash.h"

namespace kvferry::config {
namespace {

using route::RouteKind;
using route::RouteSpec;

constexpr std::array<std::string_view, 3> kOtherKeysWords = {"keep", "prepend", "overwrite"};
constexpr Key<RouteDraft> kRenameKeys[] = {
    kChild,
    {{.name = "to",
      .type = ValueType::Text,
      .most = static_cast<std::int64_t>(kRoutePrefixBytesMax),
      .doc = "New prefix, which may be `\"\"`. Required."},
     kRequiredText<&RouteSpec::rename, &route::RenameSpec::new_prefix>},
    {{.name = "from",
      .type = ValueType::Text,
      .most = static_cast<std::int64_t>(kRoutePrefixBytesMax),
      .doc = "Old prefix; by default that of the `map` entry."},
     kRequiredText<&RouteSpec::rename, &route::RenameSpec::old_prefix>},
    {{.name = "otherwise",
      .type = ValueType::Enum,
      .default_text = "keep",
      .doc = "For a memcached key with neither prefix, `prepend` puts `to` before it, and "
             "`overwrite` over its first bytes.",
      .choices = kOtherKeysWords},
     kRareField<&RouteSpec::rename, &route::RenameSpec::other_keys>},
    {{.name = "suffix", .type = ValueType::Text, .doc = "Appended to every memcached key."},
     kRareField<&RouteSpec::rename, &route::RenameSpec::suffix>},
    {{.name = "routing_prefix",
      .type = ValueType::Text,
      .most = static_cast<std::int64_t>(kRoutePrefixBytesMax),
      .doc = "New [routing prefix](../routes.md#routing-prefixes), `\"\"` for none, or `keep`. The "
             "other arguments then apply to the rest of the key."},
     {[](RouteDraft& draft, const Value& value, Reader&) {
        draft.spec.knows_routing_prefix = true;
        draft.spec.rename.routing_prefix = value.text;
      },
      [](const RouteSpec& spec, const Writer&) {
        return spec.knows_routing_prefix ? yaml_scalar(spec.rename.routing_prefix) : YamlValue();
      }}},
    kScripts,
};
// read_nested_map() reads the routes of `map` and `default`, in the same way as for an entry.
constexpr Key<RouteDraft> kPrefixesKeys[] = {
    {{.name = "map", .type = ValueType::Mapping, .doc = "Routes by key prefix. Required."},
     {kNotStored, write_children_by_key_prefix}},
    {{.name = "default", .type = ValueType::Route, .doc = "Route for other keys."},
     {kNotStored,
      [](const RouteSpec& spec, const Writer& writer) {
        const bool has_default = spec.children.size() > spec.key_prefixes.size();
        return has_default ? write_route(spec.children.back(), writer) : YamlValue();
      }}},
    {{.name = "skip_routing_prefix",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether the match starts after a routing prefix."},
     kRareField<&RouteSpec::knows_routing_prefix>},
};
constexpr std::array<std::string_view, 2> kUnknownRegionWords = {"error", "local"};
constexpr Key<RouteDraft> kRegionsKeys[] = {
    {{.name = "children",
      .type = ValueType::Mapping,
      .doc = "Routes by routing prefix; spaces separate aliases. Required."},
     {set_regions, write_regions}},
    {{.name = "local",
      .type = ValueType::Text,
      .doc = "Routing prefix of keys that have none. Required."},
     kRareField<&RouteSpec::regions, &route::RegionsSpec::local_prefix>},
    {{.name = "unknown",
      .type = ValueType::Enum,
      .default_text = "error",
      .doc = "What a routing prefix gets that matches no child.",
      .choices = kUnknownRegionWords},
     kRareField<&RouteSpec::regions, &route::RegionsSpec::is_unknown_local>},
};
constexpr Key<RouteDraft> kHashRouteKeys[] = {
    kChildren,
    kWeights,
    {{.name = "hash",
      .type = ValueType::Enum,
      .default_text = "fnv1a_64",
      .doc = "As in a pool.",
      .choices = kHashWords},
     kRareField<&RouteSpec::placement, &placement::PlacementOptions::hash>},
    {{.name = "distribution",
      .type = ValueType::Enum,
      .default_text = "ketama",
      .doc = "As in a pool.",
      .choices = kDistributionWords},
     kRareField<&RouteSpec::placement, &placement::PlacementOptions::distribution>},
    {{.name = "hash_tag", .type = ValueType::TwoBytes, .doc = "As in a pool."},
     kRareField<&RouteSpec::placement, &placement::PlacementOptions::hash_tag>},
    {{.name = "hash_salt",
      .type = ValueType::Text,
      .least = 1,
      .most = static_cast<std::int64_t>(placement::kSaltBytesMax),
      .doc = "As in a pool."},
     kRareField<&RouteSpec::placement, &placement::PlacementOptions::salt>},
    {{.name = "hash_routing_prefix",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "As in a pool."},
     kRareField<&RouteSpec::placement, &placement::PlacementOptions::hashes_routing_prefix>},
};
constexpr Key<RouteDraft> kWarmUpKeys[] = {
    {{.name = "cold", .type = ValueType::Route, .doc = "The new cache. Required."},
     {set_named_child<&RouteDraft::child_a>, write_child<0>}},
    {{.name = "warm", .type = ValueType::Route, .doc = "The old cache. Required."},
     {set_named_child<&RouteDraft::child_b>, write_child<1>}},
    {{.name = "ttl",
      .type = ValueType::Int,
      .most = base::kRelativeSecondsMax,
      .doc = "Most seconds for which `cold` keeps a copied or written key, and so hides a write "
             "that has not passed this route; 0 is no limit. Required."},
     kField<RouteDraft, &RouteSpec::fill, &route::FillOptions::ttl_max>},
    kScripts,
    {{.name = "invalidate",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "Whether a write deletes its key from `warm`."},
     kRareField<&RouteSpec::fill, &route::FillOptions::invalidates>},
    kStats,
    kStatsName,
};
constexpr Key<RouteDraft> kLevelsKeys[] = {
    {{.name = "l1", .type = ValueType::Route, .doc = "The cache that is read first. Required."},
     {set_named_child<&RouteDraft::child_a>, write_child<0>}},
    {{.name = "l2", .type = ValueType::Route, .doc = "The cache behind it. Required."},
     {set_named_child<&RouteDraft::child_b>, write_child<1>}},
    {{.name = "ttl",
      .type = ValueType::Int,
      .least = 1,
      .most = base::kRelativeSecondsMax,
      .hint = kLevelsTtlHint,
      .doc = "Most seconds for which `l1` keeps a copy, and so hides a write that has not passed "
             "this route. Required."},
     kRareField<&RouteSpec::fill, &route::FillOptions::ttl_max>},
    {{.name = "invalidate",
      .type = ValueType::Bool,
      .default_text = "true",
      .doc = "Whether a write goes to `l2` and deletes its key from `l1`. With `false` it goes "
             "only to `l1`."},
     kRareField<&RouteSpec::fill, &route::FillOptions::invalidates>},
    {{.name = "miss_ttl",
      .type = ValueType::Int,
      .least = 1,
      .most = base::kRelativeSecondsMax,
      .hint = "write the seconds for which 'l1' may hide a new item, such as miss_ttl: 5",
      .doc = "Seconds for which `l1` caches a memcached miss."},
     kRareField<&RouteSpec::fill, &route::FillOptions::miss_ttl>},
    {{.name = "miss_refresh",
      .type = ValueType::Int,
      .most = kInt32Max,
      .default_text = "0",
      .doc = "One in so many cached misses is looked up in `l2` again; 0 is never."},
     kRareField<&RouteSpec::fill, &route::FillOptions::miss_refresh>},
    kStats,
    kStatsName,
};
constexpr Key<RouteDraft> kMigrateKeys[] = {
    {{.name = "from", .type = ValueType::Route, .doc = "The old destination. Required."},
     {set_named_child<&RouteDraft::child_a>, write_child<0>}},
    {{.name = "to", .type = ValueType::Route, .doc = "The new destination. Required."},
     {set_named_child<&RouteDraft::child_b>, write_child<1>}},
    {{.name = "start",
      .type = ValueType::Int,
      .most = 4 * kInt32Max,
      .doc = "Unix time at which the migration starts. Required."},
     kField<RouteDraft, &RouteSpec::migrate, &route::MigrateSpec::start>},
    {{.name = "interval",
      .type = ValueType::Duration,
      .most = 365 * kDayMillis,
      .default_text = "1h",
      .doc = "Length of each of its two phases."},
     kField<RouteDraft, &RouteSpec::migrate, &route::MigrateSpec::interval>},
};

constexpr std::string_view kRenameNeeds[] = {"child", "to"};
constexpr std::string_view kPrefixesNeeds[] = {"map"};
constexpr std::string_view kRegionsNeeds[] = {"children", "local"};
constexpr std::string_view kHashRouteNeeds[] = {"children"};
constexpr std::string_view kWarmUpNeeds[] = {"cold", "warm"};
constexpr std::string_view kLevelsNeeds[] = {"l1", "l2"};
constexpr std::string_view kMigrateNeeds[] = {"from", "to", "start"};

constexpr RouteKindInfo kDataKinds[] = {
    {"rename", RouteKind::Rename, kRenameKeys, kRenameNeeds,
     "The route [replaces the key prefix](../routes.md#key-prefixes)."},
    {"prefixes", RouteKind::Prefixes, kPrefixesKeys, kPrefixesNeeds,
     "The route selects by key prefix, as an entry's `map` does.", RouteClients::Memcached},
    {"regions", RouteKind::Regions, kRegionsKeys, kRegionsNeeds,
     "The route selects by [routing prefix](../routes.md#routing-prefixes).",
     RouteClients::Memcached},
    {"hash", RouteKind::Hash, kHashRouteKeys, kHashRouteNeeds,
     "The route places keys on its children as a pool does on servers.", RouteClients::Memcached},
    {"warmup", RouteKind::WarmUp, kWarmUpKeys, kWarmUpNeeds,
     "The route [fills a cold cache](../routes.md#warming-up-a-new-pool) from a warm one."},
    {"levels", RouteKind::Levels, kLevelsKeys, kLevelsNeeds,
     "The route reads through [two cache levels](../routes.md#two-cache-levels)."},
    {"migrate", RouteKind::Migrate, kMigrateKeys, kMigrateNeeds,
     "The route [moves traffic](../routes.md#migrating-by-time) to another child on a schedule."},
};

}  // namespace

std::span<const RouteKindInfo> data_route_kinds() {
  return kDataKinds;
}

}  // namespace kvferry::config
