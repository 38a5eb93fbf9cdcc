// The tables of `routes:`: its entries, and what each kind of route takes.
#include <algorithm>
#include <cstdint>
#include <fmt/format.h>

#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_table.h"
#include "config/pool_reader.h"
#include "config/pool_writer.h"
#include "config/route_reader.h"
#include "config/route_writer.h"

namespace kvferry::config {
namespace {

using Entry = RouteEntryDraft;
using Draft = RouteDraft;
using route::RouteKind;
using route::RouteSpec;

constexpr std::int64_t kIntMax = 2147483647;

constexpr std::array<std::string_view, 2> kRouteProtocolWords = {"memcache", "redis"};
constexpr std::array<std::string_view, 1> kLaterRouteProtocolWords = {"auto"};

// The rows with kNotWritten are written in the entries of `listen`.
constexpr Key<Entry> kEntryKeys[] = {
    {{.name = "name",
      .type = ValueType::Text,
      .default_text = "routes",
      .doc = "What messages and metrics call it."},
     {[](Entry& entry, const Value& value, Reader&) { entry.config.name = value.text; },
      [](const RouteConfig& entry, const Writer&) {
        YamlValue name = yaml_scalar(entry.name);
        name.is_required = true;
        return name;
      }}},
    {{.name = "listen",
      .type = ValueType::Listen,
      .doc = "Where clients connect, as in a pool. Required."},
     {[](Entry& entry, const Value& value, Reader& reader) {
        read_listen(value, reader, entry.listeners);
      },
      [](const RouteConfig& entry, const Writer& writer) {
        return write_listen(entry.listeners, writer);
      }}},
    {{.name = "protocol",
      .type = ValueType::Enum,
      .default_text = "memcache",
      .doc = "What clients speak, and the servers of the pools behind the routes.",
      .choices = kRouteProtocolWords,
      .later_choices = kLaterRouteProtocolWords},
     kField<Entry, &RouteConfig::is_redis>},
    {{.name = "map",
      .type = ValueType::Mapping,
      .doc = "How a key begins, and the route for such keys; of several that fit, the longest "
             "decides."},
     {[](Entry& entry, const Value& value, Reader&) { entry.map = value.node; }, write_map}},
    {{.name = "default",
      .type = ValueType::Route,
      .doc = "The route for all other keys; without it they get an error."},
     {[](Entry& entry, const Value& value, Reader&) { entry.fallback = value.node; },
      [](const RouteConfig& entry, const Writer& writer) {
        const RouteSpec& spec = entry.spec;
        const bool has_default = spec.children.size() > spec.prefixes.size();
        return has_default ? write_route(spec.children.back(), writer) : YamlValue();
      }}},
    {{.name = "backlog",
      .type = ValueType::Int,
      .least = 1,
      .most = 65535,
      .default_text = "512",
      .doc = "As the key of a pool."},
     {[](Entry& entry, const Value& value, Reader&) { entry.backlog = to_u32(value); },
      kNotWritten}},
    {{.name = "client_connections",
      .type = ValueType::Int,
      .most = 1000000,
      .default_text = "0",
      .doc = "As the key of a pool."},
     {[](Entry& entry, const Value& value, Reader&) { entry.max_clients = to_u32(value); },
      kNotWritten}},
    {{.name = "reuseport",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "As the key of a pool."},
     {[](Entry& entry, const Value& value, Reader&) { entry.reuse_port = value.flag; },
      [](const RouteConfig& entry, const Writer& writer) {
        return write_reuseport(entry.listeners, writer);
      }}},
    {{.name = "client_idle_timeout",
      .type = ValueType::Duration,
      .most = 24 * kHourMillis,
      .default_text = "0s",
      .doc = "As the key of a pool."},
     kField<Entry, &RouteConfig::client_idle_timeout>},
    {{.name = "redis_auth",
      .type = ValueType::Secret,
      .least = 1,
      .most = 512,
      .doc = "Password that clients need, with `protocol: redis`. Those of the pools are for their "
             "servers."},
     kField<Entry, &RouteConfig::redis_auth>},
};

// Arguments of routes.

void set_child(Draft& draft, const Value& value, Reader& reader) {
  if (auto child = read_route(*value.node, draft, reader)) {
    draft.spec.children.push_back(*std::move(child));
  }
}

template <std::size_t Index>
YamlValue write_child(const RouteSpec& spec, const Writer& writer) {
  return write_route(spec.children[Index], writer);
}

/// The keys that use this are required, so an empty text is written too.
YamlValue write_spec_text(const RouteSpec& spec, const Writer& /*writer*/) {
  return yaml_scalar(spec.text);
}

/// A list of routes, or a mapping that names them by zone.
void set_children(Draft& draft, const Value& value, Reader& reader) {
  const Node& node = *value.node;
  const std::size_t count = node.is_sequence() ? node.items.size() : node.entries.size();
  if (node.is_scalar() || count == 0 || count > kRouteChildrenMax) {
    reader.fail(node, "E-list", "children",
                fmt::format("'children' must be a list of 1 to {} routes, or a mapping of routes "
                            "by zone",
                            kRouteChildrenMax),
                "such as children: [pool_a, pool_b]");
    return;
  }
  for (std::size_t i = 0; i < count; ++i) {
    const Node& each = node.is_sequence() ? *node.items[i] : *node.entries[i].value;
    if (node.is_mapping()) {
      const std::string& zone = node.entries[i].key->text;
      if (std::find(draft.spec.zones.begin(), draft.spec.zones.end(), zone) !=
          draft.spec.zones.end()) {
        reader.fail(*node.entries[i].key, "E-dup", "children",
                    fmt::format("zone '{}' is there twice", zone));
        return;
      }
      draft.spec.zones.push_back(zone);
    }
    if (auto child = read_route(each, draft, reader)) {
      draft.spec.children.push_back(*std::move(child));
    }
  }
}

constexpr Key<Draft> kChild = {
    {.name = "child", .type = ValueType::Route, .doc = "Where requests go. Required."},
    {set_child, write_child<0>}};
constexpr Key<Draft> kChildren = {
    {.name = "children",
     .type = ValueType::Routes,
     .doc = "Where requests go: a list, or a mapping of routes by zone. Required."},
    {set_children, write_children}};
constexpr Key<Draft> kMiss = {
    {.name = "miss",
     .type = ValueType::Bool,
     .default_text = "false",
     .doc = "With true a miss of a read is no reason to stop: other children are tried, or waited "
            "for."},
    kField<Draft, &RouteSpec::goes_on_after_miss>};
constexpr Key<Draft> kZoneMiss = {{.name = "miss",
                                   .type = ValueType::Bool,
                                   .default_text = "true",
                                   .doc = "With false a miss in the local zone is the answer."},
                                  kMiss.binding};
constexpr Key<Draft> kWait = {
    {.name = "wait",
     .type = ValueType::Duration,
     .least = 1,
     .most = kHourMillis,
     .doc = "How long a child is waited for (`failover`), or all of them (`allfastest`)."},
    kField<Draft, &RouteSpec::wait>};
constexpr Key<Draft> kZone = {{.name = "local_zone",
                               .type = ValueType::Text,
                               .doc = "The name of the child that comes first."},
                              {[](Draft& draft, const Value& value, Reader&) {
                                 draft.zone = value.text;
                                 draft.zone_node = value.node;
                               },
                               [](const RouteSpec& spec, const Writer&) {
                                 const bool has_zone = spec.kind == RouteKind::ZoneFailover ||
                                                       spec.fixed_children != 0;
                                 return has_zone ? yaml_scalar(spec.zones.front()) : YamlValue();
                               }}};
constexpr Key<Draft> kStats = {
    {.name = "stats",
     .type = ValueType::Bool,
     .default_text = "true",
     .doc =
         "Counts further tries, refused requests, hits and misses, or joined reads, in the metric "
         "`kvferry_route_events_total` and in `stats routes`."},
    {[](Draft& draft, const Value& value, Reader&) { draft.counts = value.flag; },
     [](const RouteSpec& spec, const Writer& writer) {
       return spec.counter.empty() ? writer.value(false) : YamlValue();
     }}};
constexpr Key<Draft> kStatsName = {
    {.name = "stats_name",
     .type = ValueType::Text,
     .doc = "The label of the metric; without it the name of the entry and the beginning of the "
            "key."},
    kField<Draft, &RouteSpec::counter>};

constexpr Key<Draft> kDirectKeys[] = {kChild};
constexpr Key<Draft> kChildrenKeys[] = {kChildren};
constexpr Key<Draft> kFastestKeys[] = {kChildren, kMiss, kWait};
constexpr Key<Draft> kFailoverKeys[] = {
    kChildren,
    kMiss,
    {{.name = "failover_count",
      .type = ValueType::Int,
      .least = 1,
      .most = static_cast<std::int64_t>(kRouteChildrenMax),
      .doc = "Most children that one request is sent to; all of them unless given."},
     {[](Draft& draft, const Value& value, Reader&) { draft.spec.tries_max = to_u32(value); },
      [](const RouteSpec& spec, const Writer& writer) {
        return spec.tries_max == 0 ? YamlValue() : writer.value(spec.tries_max);
      }}},
    {{.name = "shuffle",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Each request tries the children in an order of its own, the local zone before the "
             "others."},
     kField<Draft, &RouteSpec::shuffles>},
    kWait,
    kZone,
    kStats,
    kStatsName,
};
constexpr Key<Draft> kZoneFailoverKeys[] = {kChildren, kZoneMiss, kZone, kStats, kStatsName};
constexpr Key<Draft> kSplitKeys[] = {
    {{.name = "child_a", .type = ValueType::Route, .doc = "Its answer counts. Required."},
     {[](Draft& draft, const Value& value, Reader& reader) {
        draft.child_a = read_route(*value.node, draft, reader);
      },
      write_child<0>}},
    {{.name = "child_b", .type = ValueType::Route, .doc = "Its answer does not. Required."},
     {[](Draft& draft, const Value& value, Reader& reader) {
        draft.child_b = read_route(*value.node, draft, reader);
      },
      write_child<1>}},
    {{.name = "percent",
      .type = ValueType::Int,
      .least = 1,
      .most = 100,
      .default_text = "100",
      .doc = "Of so many keys in a hundred child_b gets the requests; always of the same ones."},
     kField<Draft, &RouteSpec::percent>},
    {{.name = "writes_only",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "child_b gets no reads."},
     kField<Draft, &RouteSpec::writes_only>},
};
constexpr Key<Draft> kReadWriteKeys[] = {
    {{.name = "read", .type = ValueType::Route, .doc = "Gets what only reads. Required."},
     {[](Draft& draft, const Value& value, Reader& reader) {
        draft.child_a = read_route(*value.node, draft, reader);
      },
      write_child<0>}},
    {{.name = "write",
      .type = ValueType::Route,
      .doc = "Gets everything else, and transactions. Required."},
     {[](Draft& draft, const Value& value, Reader& reader) {
        draft.child_b = read_route(*value.node, draft, reader);
      },
      write_child<1>}},
};
constexpr Key<Draft> kRenameKeys[] = {
    kChild,
    {{.name = "to",
      .type = ValueType::Text,
      .most = static_cast<std::int64_t>(kRoutePrefixBytesMax),
      .doc = "How the keys begin for the child; `\"\"` takes the beginning away. Required."},
     {read_field<Draft, &RouteSpec::text>, write_spec_text}},
    {{.name = "from",
      .type = ValueType::Text,
      .most = static_cast<std::int64_t>(kRoutePrefixBytesMax),
      .doc = "How they begin before; without it as the entry of `map` says in which this stands."},
     {[](Draft& draft, const Value& value, Reader&) { draft.spec.prefixes = {value.text}; },
      [](const RouteSpec& spec, const Writer&) { return yaml_scalar(spec.prefixes.front()); }}},
};
constexpr Key<Draft> kTtlKeys[] = {
    kChild,
    {{.name = "ttl",
      .type = ValueType::Int,
      .least = -1,
      .most = kIntMax,
      .doc = "Seconds, or a Unix time, as memcached takes them. Required."},
     {[](Draft& draft, const Value& value, Reader&) { draft.spec.text = value.text; },
      [](const RouteSpec& spec, const Writer&) { return yaml_plain(spec.text); }}},
};
constexpr Key<Draft> kRateLimitKeys[] = {
    kChild,
    {{.name = "limit",
      .type = ValueType::Int,
      .least = 1,
      .most = kIntMax,
      .doc = "Tokens in a full bucket; a request takes one, and the last one stays. Required."},
     kField<Draft, &RouteSpec::bucket, &route::TokenBucketOptions::limit>},
    {{.name = "fillrate",
      .type = ValueType::Int,
      .least = 1,
      .most = kIntMax,
      .default_text = "1",
      .doc = "Tokens that come in each tick."},
     kField<Draft, &RouteSpec::bucket, &route::TokenBucketOptions::fill_rate>},
    {{.name = "tickrate",
      .type = ValueType::Millis,
      .least = 1,
      .most = kHourMillis,
      .default_text = "1000",
      .doc = "Length of a tick."},
     {[](Draft& draft, const Value& value, Reader&) {
        draft.spec.bucket.tick = base::Millis(value.number);
      },
      [](const RouteSpec& spec, const Writer&) {
        return yaml_plain(std::to_string(spec.bucket.tick.count()));
      }}},
    {{.name = "global",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "One bucket for all workers; else each has one of this size."},
     kField<Draft, &RouteSpec::is_bucket_shared>},
    {{.name = "fail_until_limit",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Turns it round: only what is above the limit is forwarded."},
     kField<Draft, &RouteSpec::fails_until_limit>},
    kStats,
    kStatsName,
};
constexpr std::array<std::string_view, 2> kNearModeWords = {"ttl", "tracked"};
constexpr Key<Draft> kNearKeys[] = {
    kChild,
    {{.name = "ttl",
      .type = ValueType::Duration,
      .least = 1,
      .most = kHourMillis,
      .doc = "How old what is served may be, counted from when it was asked for. Required."},
     kField<Draft, &RouteSpec::near_ttl>},
    {{.name = "max_value",
      .type = ValueType::Bytes,
      .least = 1,
      .most = kGigabyte,
      .default_text = "64kb",
      .doc =
          "Larger values are passed on and not kept; nor are those that the store does not take."},
     kField<Draft, &RouteSpec::near_value_bytes_max>},
    {{.name = "memory",
      .type = ValueType::Bytes,
      .least = kMegabyte,
      .most = 1024 * kGigabyte,
      .default_text = "64mb",
      .doc = "Memory for copies, beside that of the embedded store. When it is full, old ones go."},
     kField<Draft, &RouteSpec::near_memory_bytes>},
    {{.name = "mode",
      .type = ValueType::Enum,
      .default_text = "ttl",
      .doc = "ttl: a write that bypasses the route is seen after `ttl`. tracked: the Redis servers "
             "report it at once; this needs Redis clients and Redis 6 or later.",
      .choices = kNearModeWords},
     kField<Draft, &RouteSpec::is_near_tracked>},
    kStats,
    kStatsName,
};
constexpr std::array<std::string_view, 2> kFlagPolicyWords = {"drop", "prefix"};
constexpr Key<Draft> kBridgeKeys[] = {
    {{.name = "child",
      .type = ValueType::Route,
      .doc = "Where requests go in the other protocol. Required."},
     {[](Draft& draft, const Value& value, Reader& reader) {
        RouteDraft beyond = draft;
        beyond.is_redis = !draft.is_redis;
        if (auto child = read_route(*value.node, beyond, reader)) {
          draft.spec.children.push_back(*std::move(child));
        }
      },
      write_child<0>}},
    {{.name = "flags",
      .type = ValueType::Enum,
      .default_text = "drop",
      .doc =
          "What becomes of the flags of memcached's items. drop: those that are not 0 are refused. "
          "prefix: they are kept before the value, which other clients of Redis see.",
      .choices = kFlagPolicyWords},
     kField<Draft, &RouteSpec::keeps_flags>},
};
constexpr Key<Draft> kCoalesceKeys[] = {kChild, kStats, kStatsName};
constexpr Key<Draft> kErrorKeys[] = {
    {{.name = "text",
      .type = ValueType::Text,
      .doc = "What stands behind `SERVER_ERROR `, or `-ERR ` for clients of Redis. Required."},
     {read_field<Draft, &RouteSpec::text>, write_spec_text}},
};

constexpr std::string_view kNeedsChild[] = {"child"};
constexpr std::string_view kNeedsChildren[] = {"children"};
constexpr std::string_view kNeedsZone[] = {"children", "local_zone"};
constexpr std::string_view kNeedsBoth[] = {"child_a", "child_b"};
constexpr std::string_view kNeedsTtl[] = {"child", "ttl"};
constexpr std::string_view kNeedsLimit[] = {"child", "limit"};
constexpr std::string_view kNeedsText[] = {"text"};
constexpr std::string_view kNeedsReadWrite[] = {"read", "write"};
constexpr std::string_view kNeedsTo[] = {"child", "to"};

constexpr RouteKindInfo kKinds[] = {
    {"direct", RouteKind::Direct, kDirectKeys, kNeedsChild, "Forwards to its child."},
    {"failover", RouteKind::Failover, kFailoverKeys, kNeedsChildren,
     "Tries its children in order, or the child of `local_zone` first, until one succeeds. An "
     "error that the request itself or a limit of kvferry causes is returned without trying "
     "another child."},
    {"zfailover", RouteKind::ZoneFailover, kZoneFailoverKeys, kNeedsZone,
     "Asks the child of the local zone; when that gives no good answer, all others at once."},
    {"allfastest", RouteKind::AllFastest, kFastestKeys, kNeedsChildren,
     "Asks all; the first good answer is the answer."},
    {"allsync", RouteKind::AllSync, kChildrenKeys, kNeedsChildren,
     "Asks all and waits for all; the first error in order answers, else the last child."},
    {"allasync", RouteKind::AllAsync, kChildrenKeys, kNeedsChildren,
     "Asks all and waits for none; answers as `null` does."},
    {"split", RouteKind::Split, kSplitKeys, kNeedsBoth,
     "Asks both; the first one answers. So the second one is a mirror, of all or of some "
     "requests."},
    {"readwrite", RouteKind::ReadWrite, kReadWriteKeys, kNeedsReadWrite,
     "Picks by whether the command may change something."},
    {"rename", RouteKind::Rename, kRenameKeys, kNeedsTo,
     "Gives keys another beginning. Names of keys in replies are those of the server.",
     RouteClients::Redis},
    {"random", RouteKind::Random, kChildrenKeys, kNeedsChildren,
     "Forwards to one of its children, by lot."},
    {"ttl", RouteKind::Ttl, kTtlKeys, kNeedsTtl,
     "Forwards `ms`, `set`, `add` and `cas` with another time to live; refuses other commands.",
     RouteClients::Memcached},
    {"ratelim", RouteKind::RateLimit, kRateLimitKeys, kNeedsLimit,
     "Forwards as long as there are tokens; answers the rest as `null` does, and clients of Redis "
     "with an error."},
    {"nearcache", RouteKind::NearCache, kNearKeys, kNeedsTtl,
     "Keeps what its child has answered to reads for a short time, and answers the next reads "
     "itself. What is written through it is dropped."},
    {"coalesce", RouteKind::Coalesce, kCoalesceKeys, kNeedsChild,
     "Forwards one of several identical reads that are under way at once; its answer is that of "
     "all.",
     RouteClients::Memcached},
    {"bridge", RouteKind::Bridge, kBridgeKeys, kNeedsChild,
     "Forwards in the other protocol: clients of memcached to pools of Redis, and the reverse. "
     "[lua.md](lua.md#bridges) says what becomes of each command."},
    {"null", RouteKind::Null, {}, {}, "Answers as a server without items does, and asks nobody."},
    {"error", RouteKind::Error, kErrorKeys, kNeedsText, "Answers with an error."},
    {"commands",
     RouteKind::Commands,
     {},
     {},
     "Picks by the command: a mapping from commands (`get`, `set`, `mg`, ...) to routes, and "
     "`all` for the others. With `protocol: redis` also from categories (`\"@hash\"`): a name "
     "counts "
     "more, and of several categories the last one."},
};

}  // namespace

std::span<const RouteKindInfo> route_kinds() {
  return kKinds;
}

std::string_view route_kind_word(RouteKind kind) {
  for (const RouteKindInfo& info : kKinds) {
    if (info.kind == kind) {
      return info.word;
    }
  }
  return {};
}

std::span<const Key<RouteEntryDraft>> route_entry_keys() {
  return kEntryKeys;
}

}  // namespace kvferry::config
