// The tables of `routes:`: its entries, and what each kind of route takes.
#include <algorithm>
#include <cstdint>
#include <fmt/format.h>

#include "config/choices.h"
#include "config/field.h"
#include "config/keys/key_table.h"
#include "config/pools/pool_reader.h"
#include "config/pools/pool_writer.h"
#include "config/routes/route_arguments.h"
#include "config/routes/route_reader.h"
#include "config/routes/route_writer.h"
#include "core/base/instant.h"

namespace kvferry::config {
namespace {

using Entry = RouteEntryDraft;
using Draft = RouteDraft;
using route::RouteKind;
using route::RouteSpec;

constexpr std::array<std::string_view, 2> kRouteProtocolWords = {"memcache", "redis"};
constexpr std::array<std::string_view, 1> kLaterRouteProtocolWords = {"auto"};

// The rows with kNotWritten are written in the entries of `listen`.
constexpr Key<Entry> kEntryKeys[] = {
    {{.name = "name",
      .type = ValueType::Text,
      .default_text = "routes",
      .doc = "Name in messages and metrics."},
     {read_field<Entry, &RouteConfig::name>,
      [](const RouteConfig& entry, const Writer&) {
        YamlValue name = yaml_scalar(entry.name);
        name.is_required = true;
        return name;
      }}},
    {{.name = "listen", .type = ValueType::Listen, .doc = "As in a pool. Required."},
     {[](Entry& entry, const Value& value, Reader& reader) {
        read_listen(value, reader, entry.listeners);
      },
      [](const RouteConfig& entry, const Writer& writer) {
        return write_listen(entry.listeners, writer);
      }}},
    {{.name = "protocol",
      .type = ValueType::Enum,
      .default_text = "memcache",
      .doc = "Protocol of the clients and pools.",
      .choices = kRouteProtocolWords,
      .later_choices = kLaterRouteProtocolWords},
     kField<Entry, &RouteConfig::is_redis>},
    {{.name = "map",
      .type = ValueType::Mapping,
      .doc = "Routes by key prefix; the longest match wins."},
     {[](Entry& entry, const Value& value, Reader&) { entry.map = value.node; }, write_map}},
    {{.name = "default",
      .type = ValueType::Route,
      .doc = "Route for other keys, which otherwise get an error."},
     {[](Entry& entry, const Value& value, Reader&) { entry.fallback = value.node; },
      [](const RouteConfig& entry, const Writer& writer) {
        const RouteSpec& spec = entry.spec;
        const bool has_default = spec.children.size() > spec.key_prefixes.size();
        return has_default ? write_route(spec.children.back(), writer) : YamlValue();
      }}},
    {{.name = "backlog",
      .type = ValueType::Int,
      .least = 1,
      .most = 65535,
      .default_text = "512",
      .doc = "As in a pool."},
     {read_to_draft<&Entry::backlog>, kNotWritten}},
    {{.name = "client_connections",
      .type = ValueType::Int,
      .most = 1000000,
      .default_text = "0",
      .doc = "As in a pool."},
     {read_to_draft<&Entry::max_clients>, kNotWritten}},
    {{.name = "reuseport",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "As in a pool."},
     {read_to_draft<&Entry::reuse_port>,
      [](const RouteConfig& entry, const Writer& writer) {
        return write_reuseport(entry.listeners, writer);
      }}},
    {{.name = "client_idle_timeout",
      .type = ValueType::Duration,
      .most = 24 * kHourMillis,
      .default_text = "0s",
      .doc = "As in a pool."},
     kField<Entry, &RouteConfig::client_idle_timeout>},
    {{.name = "client_max_age",
      .type = ValueType::Duration,
      .most = 30 * kDayMillis,
      .default_text = "0s",
      .doc = "As in a pool."},
     kField<Entry, &RouteConfig::client_max_age>},
    {{.name = "redis_auth",
      .type = ValueType::Secret,
      .least = 1,
      .most = 512,
      .doc = "Password for Redis clients. If a pool behind the entry has one, the entry needs this "
             "or [another login](../security.md#several-pools-in-one-process)."},
     kField<Entry, &RouteConfig::redis_auth>},
};

// Arguments of routes.

constexpr Key<Draft> kMiss = {
    {.name = "miss",
     .type = ValueType::Bool,
     .default_text = "false",
     .doc = "Whether other children are consulted after a read has missed. A failover then also "
            "deletes each written key on them."},
    kField<Draft, &RouteSpec::goes_on_after_miss>};
constexpr Key<Draft> kWait = {
    {.name = "wait",
     .type = ValueType::Duration,
     .least = 1,
     .most = kHourMillis,
     .doc = "Time limit per child (`failover`) or in total (`allfastest`)."},
    kField<Draft, &RouteSpec::wait>};
constexpr Key<Draft> kZone = {
    {.name = "local_zone", .type = ValueType::Text, .doc = "Child that is tried first."},
    {[](Draft& draft, const Value& value, Reader&) {
       draft.zone = value.text;
       draft.zone_node = value.node;
     },
     [](const RouteSpec& spec, const Writer&) {
       const bool has_zone =
           spec.kind == RouteKind::ZoneFailover || spec.failover.fixed_children != 0;
       return has_zone ? yaml_scalar(spec.zones.front()) : YamlValue();
     }}};
constexpr Key<Draft> kDirectKeys[] = {kChild};
constexpr Key<Draft> kChildrenKeys[] = {kChildren};
constexpr Key<Draft> kWriteTtl = {
    {.name = "ttl",
     .type = ValueType::Int,
     .most = base::kRelativeSecondsMax,
     .doc = "Most seconds for which a written key lives, and so for which the children can differ; "
            "0 is no limit. Required."},
    kField<Draft, &RouteSpec::write_ttl_max>};
constexpr Key<Draft> kReplicaKeys[] = {kChildren, kWriteTtl};
constexpr Key<Draft> kFastestKeys[] = {kChildren, kWriteTtl, kMiss, kWait};
constexpr std::array<std::string_view, 2> kSyncReplyWords = {"last", "worst"};
constexpr Key<Draft> kSyncKeys[] = {
    kChildren,
    kWriteTtl,
    {{.name = "reply",
      .type = ValueType::Enum,
      .default_text = "last",
      .doc = "With `worst`, memcached's miss, `NOT_FOUND` or `NOT_STORED` of any child takes "
             "precedence over a success.",
      .choices = kSyncReplyWords},
     kRareField<&RouteSpec::returns_worst>},
};
constexpr std::array<std::string_view, 3> kStickyWords = {"none", "host", "worker"};
constexpr Key<Draft> kFailoverKeys[] = {
    kChildren,
    kMiss,
    {{.name = "same_data",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether the children are ways to the same keys, so that they may hold data."},
     kRareField<&RouteSpec::failover, &route::FailoverSpec::has_same_data>},
    {{.name = "failover_count",
      .type = ValueType::Int,
      .least = 1,
      .most = static_cast<std::int64_t>(kRouteChildrenMax),
      .doc = "Maximum children tried; all by default."},
     kNonZeroField<Draft, &RouteSpec::failover, &route::FailoverSpec::tries_max>},
    {{.name = "shuffle",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Each request tries the children in random order, the local zone first."},
     kField<Draft, &RouteSpec::failover, &route::FailoverSpec::shuffles>},
    {{.name = "sticky",
      .type = ValueType::Enum,
      .default_text = "none",
      .doc = "Each host, or each worker, draws one random order of the children by their "
             "`weights`, and keeps it.",
      .choices = kStickyWords},
     kRareField<&RouteSpec::failover, &route::FailoverSpec::sticky>},
    {{.name = "salt",
      .type = ValueType::Text,
      .doc = "Changes the order that `sticky: host` derives from the host name."},
     kRareField<&RouteSpec::failover, &route::FailoverSpec::salt>},
    kWeights,
    {{.name = "miss_deletes",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether a delete goes on until a child has the key."},
     kRareField<&RouteSpec::failover, &route::FailoverSpec::deletes_until_found>},
    {{.name = "errors",
      .type = ValueType::List,
      .doc = "The errors that fail over, of `reply` (from the server), `timeout` and `connection`; "
             "all by default."},
     {set_error_classes, write_error_classes}},
    {{.name = "budget",
      .type = ValueType::Text,
      .default_text = "1",
      .doc = "Fraction of the requests that may fail over."},
     {[](Draft& draft, const Value& value, Reader& reader) {
        reader.read_fraction(value, draft.spec.failover.budget);
      },
      [](const RouteSpec& spec, const Writer&) {
        return spec.failover.budget < 1 ? yaml_plain(fmt::format("{}", spec.failover.budget))
                                        : YamlValue();
      }}},
    {{.name = "budget_burst",
      .type = ValueType::Int,
      .least = 1,
      .most = kInt32Max,
      .default_text = "1000",
      .doc = "Failovers that each worker can save from its `budget`."},
     kRareField<&RouteSpec::failover, &route::FailoverSpec::budget_burst>},
    kWait,
    kZone,
    kStats,
    kStatsName,
};
constexpr Key<Draft> kZoneFailoverKeys[] = {kChildren, kMiss, kZone, kStats, kStatsName};
constexpr Key<Draft> kSplitKeys[] = {
    {{.name = "child_a", .type = ValueType::Route, .doc = "Child that replies. Required."},
     {set_named_child<&Draft::child_a>, write_child<0>}},
    {{.name = "child_b", .type = ValueType::Route, .doc = "Mirror. Required."},
     {set_named_child<&Draft::child_b>, write_child<1>}},
    {{.name = "percent",
      .type = ValueType::Int,
      .least = 1,
      .most = 100,
      .default_text = "100",
      .doc = "Percentage of keys mirrored, always the same ones."},
     kField<Draft, &RouteSpec::split, &route::SplitOptions::percent>},
    {{.name = "writes_only",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether only writes are mirrored."},
     kField<Draft, &RouteSpec::split, &route::SplitOptions::writes_only>},
    {{.name = "key_range",
      .type = ValueType::List,
      .doc = "Mirrors only keys whose hash is between two fractions, such as `[0.1, 0.25]`."},
     {set_key_range,
      [](const RouteSpec& spec, const Writer&) {
        const std::array range{spec.split.sample.from, spec.split.sample.to};
        return range[0] > 0 || range[1] < 1 ? write_fractions(range) : YamlValue();
      }}},
    {{.name = "keys", .type = ValueType::List, .doc = "Mirrors only these keys."},
     {set_sample_keys, write_field<Draft, &RouteSpec::split, &route::SplitOptions::sample,
                                   &route::KeySample::keys>}},
};
constexpr Key<Draft> kReadWriteKeys[] = {
    {{.name = "read", .type = ValueType::Route, .doc = "Route for reads. Required."},
     {set_named_child<&Draft::child_a>, write_child<0>}},
    {{.name = "write",
      .type = ValueType::Route,
      .doc = "Route for other commands and transactions. Required."},
     {set_named_child<&Draft::child_b>, write_child<1>}},
};
constexpr std::array<std::string_view, 3> kTtlModeWords = {"strict", "set", "max"};
constexpr Key<Draft> kTtlKeys[] = {
    kChild,
    {{.name = "ttl",
      .type = ValueType::Int,
      .least = -1,
      .most = kInt32Max,
      .doc = "Seconds or a Unix time, as in memcached. Required."},
     {[](Draft& draft, const Value& value, Reader&) { draft.spec.ttl_text = value.text; },
      [](const RouteSpec& spec, const Writer&) { return yaml_plain(spec.ttl_text); }}},
    {{.name = "mode",
      .type = ValueType::Enum,
      .default_text = "strict",
      .doc = "`set` replaces every TTL, and `max` only longer ones. `strict` replaces that of "
             "`ms`, `set`, `add` and `cas`, and refuses other commands. Redis has only `max`.",
      .choices = kTtlModeWords},
     kRareField<&RouteSpec::ttl_mode>},
};
constexpr Key<Draft> kRateLimitKeys[] = {
    kChild,
    {{.name = "limit",
      .type = ValueType::Int,
      .least = 1,
      .most = kInt32Max,
      .doc = "Bucket size; the last token is never spent. Required."},
     kField<Draft, &RouteSpec::rate_limit, &route::RateLimitSpec::bucket,
            &route::TokenBucketOptions::limit>},
    {{.name = "fillrate",
      .type = ValueType::Int,
      .least = 1,
      .most = kInt32Max,
      .default_text = "1",
      .doc = "Tokens added per tick."},
     kField<Draft, &RouteSpec::rate_limit, &route::RateLimitSpec::bucket,
            &route::TokenBucketOptions::fill_rate>},
    {{.name = "tickrate",
      .type = ValueType::Millis,
      .least = 1,
      .most = kHourMillis,
      .default_text = "1000",
      .doc = "Length of a tick."},
     {[](Draft& draft, const Value& value, Reader&) {
        draft.spec.rate_limit.bucket.tick = base::Millis(value.number);
      },
      [](const RouteSpec& spec, const Writer&) {
        return yaml_plain(std::to_string(spec.rate_limit.bucket.tick.count()));
      }}},
    {{.name = "global",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether all workers share one bucket, instead of one each."},
     kField<Draft, &RouteSpec::rate_limit, &route::RateLimitSpec::is_bucket_shared>},
    {{.name = "fail_until_limit",
      .type = ValueType::Bool,
      .default_text = "false",
      .doc = "Whether only requests above the limit are forwarded."},
     kField<Draft, &RouteSpec::rate_limit, &route::RateLimitSpec::fails_until_limit>},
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
      .doc = "Maximum age of a reply, counted from its request. Required."},
     kField<Draft, &RouteSpec::near, &route::NearSpec::ttl>},
    {{.name = "max_value",
      .type = ValueType::Bytes,
      .least = 1,
      .most = kGigabyte,
      .default_text = "64kb",
      .doc = "Largest cached value, within the store's own limit."},
     kField<Draft, &RouteSpec::near, &route::NearSpec::value_bytes_max>},
    {{.name = "memory",
      .type = ValueType::Bytes,
      .least = kMegabyte,
      .most = 1024 * kGigabyte,
      .default_text = "64mb",
      .doc = "Cache size, separate from the embedded store."},
     kField<Draft, &RouteSpec::near, &route::NearSpec::memory_bytes>},
    {{.name = "mode",
      .type = ValueType::Enum,
      .default_text = "ttl",
      .doc = "`ttl` sees other writers after `ttl`, and `tracked` at once. `tracked` needs Redis "
             "clients and Redis 6 or later, and is refused above a `failover`, `zfailover`, "
             "`allfastest`, `allmajority`, `random`, `warmup`, `levels` or `migrate` route. Both "
             "send `PTTL` before each Redis miss, so that no "
             "reply outlives its key. If the server refuses `PTTL`, `tracked` caches nothing. A "
             "memcached reply can outlive its item by up to `ttl`.",
      .choices = kNearModeWords},
     kField<Draft, &RouteSpec::near, &route::NearSpec::is_tracked>},
    kStats,
    kStatsName,
};
constexpr std::array<std::string_view, 2> kFlagPolicyWords = {"drop", "prefix"};
constexpr Key<Draft> kBridgeKeys[] = {
    {{.name = "child", .type = ValueType::Route, .doc = "Route in the other protocol. Required."},
     {[](Draft& draft, const Value& value, Reader& reader) {
        RouteDraft beyond = draft;
        beyond.is_redis = !draft.is_redis;
        beyond.is_below_bridge = true;
        if (auto child = read_route(*value.node, beyond, reader)) {
          draft.spec.children.push_back(*std::move(child));
        }
      },
      write_child<0>}},
    {{.name = "flags",
      .type = ValueType::Enum,
      .default_text = "drop",
      .doc = "`drop` refuses nonzero memcached flags. `prefix` stores them before the value, where "
             "other Redis clients see them.",
      .choices = kFlagPolicyWords},
     kField<Draft, &RouteSpec::keeps_flags>},
};
constexpr Key<Draft> kChunksKeys[] = {
    kChild,
    {{.name = "size",
      .type = ValueType::Bytes,
      .least = 1,
      .most = kGigabyte,
      .default_text = "512kb",
      .doc = "Larger values are stored in chunks of this size."},
     kField<Draft, &RouteSpec::chunk_bytes>},
};
constexpr Key<Draft> kCoalesceKeys[] = {kChild, kStats, kStatsName};
constexpr Key<Draft> kErrorKeys[] = {
    {{.name = "text",
      .type = ValueType::Text,
      .doc = "Message after `SERVER_ERROR` or `-ERR`. Required."},
     kRequiredText<&RouteSpec::error_message>},
};

constexpr std::string_view kNeedsZone[] = {"children", "local_zone"};
constexpr std::string_view kNeedsBoth[] = {"child_a", "child_b"};
constexpr std::string_view kNeedsTtl[] = {"child", "ttl"};
constexpr std::string_view kNeedsLimit[] = {"child", "limit"};
constexpr std::string_view kNeedsText[] = {"text"};
constexpr std::string_view kNeedsReadWrite[] = {"read", "write"};

constexpr RouteKindInfo kKinds[] = {
    {"direct", RouteKind::Direct, kDirectKeys, kNeedsChild, "The route forwards to its child."},
    {"failover", RouteKind::Failover, kFailoverKeys, kNeedsChildren,
     "The route tries its children in order until one succeeds. Errors caused by the request or by "
     "a limit of kvferry are final, except for the full queue of a server that answers late. A "
     "write goes on only if it [cannot have run](../routes.md#failover)."},
    {"zfailover", RouteKind::ZoneFailover, kZoneFailoverKeys, kNeedsZone,
     "The route tries the local zone, and then all other children concurrently."},
    {"allfastest", RouteKind::AllFastest, kFastestKeys, kNeedsChildren,
     "The route sends to all children and returns the first good reply."},
    {"allsync", RouteKind::AllSync, kSyncKeys, kNeedsChildren,
     "The route waits for all children, and returns the first error in their order. Otherwise it "
     "returns the first child's reply to Redis clients, and the last child's to memcached "
     "clients."},
    {"allasync", RouteKind::AllAsync, kReplicaKeys, kNeedsChildren,
     "The route sends to all children and replies at once, as `null` does."},
    {"allfirst", RouteKind::AllFirst, kReplicaKeys, kNeedsChildren,
     "The route sends to all children and returns the first child's reply."},
    {"allmajority", RouteKind::AllMajority, kReplicaKeys, kNeedsChildren,
     "The route sends to all children and replies once a majority has the same outcome."},
    {"split", RouteKind::Split, kSplitKeys, kNeedsBoth,
     "The route returns the first child's reply and mirrors requests to the second."},
    {"readwrite", RouteKind::ReadWrite, kReadWriteKeys, kNeedsReadWrite,
     "The route separates reads from writes."},
    {"random", RouteKind::Random, kChildrenKeys, kNeedsChildren, "The route picks a random child."},
    {"ttl", RouteKind::Ttl, kTtlKeys, kNeedsTtl,
     "The route [overrides or limits](../routes.md#expiry-limits) the TTL of items."},
    {"ratelim", RouteKind::RateLimit, kRateLimitKeys, kNeedsLimit,
     "A token bucket limits the rate. Excess requests get an error, but memcached's reads get a "
     "miss."},
    {"nearcache", RouteKind::NearCache, kNearKeys, kNeedsTtl,
     "The route caches its child's replies to reads. Writes through it invalidate them."},
    {"coalesce", RouteKind::Coalesce, kCoalesceKeys, kNeedsChild,
     "The route merges identical concurrent reads into one.", RouteClients::Memcached},
    {"chunks", RouteKind::Chunks, kChunksKeys, kNeedsChild,
     "The route stores [large values](../routes.md#large-values) in chunks.",
     RouteClients::Memcached},
    {"bridge", RouteKind::Bridge, kBridgeKeys, kNeedsChild,
     "The route [translates](routelib.md#bridges) between the memcached and Redis protocols."},
    {"null", RouteKind::Null, {}, {}, "The route replies as an empty server would."},
    {"error", RouteKind::Error, kErrorKeys, kNeedsText, "The route returns an error."},
    {"commands",
     RouteKind::Commands,
     {},
     {},
     "A mapping from commands, or `all` for the rest, to routes. Redis categories (`\"@hash\"`) "
     "work too: a name beats a category, and the last category wins."},
};

}  // namespace

std::span<const RouteKindInfo> route_kinds() {
  static const std::vector<RouteKindInfo> kAll = [] {
    std::vector<RouteKindInfo> all(std::begin(kKinds), std::end(kKinds));
    std::ranges::copy(data_route_kinds(), std::back_inserter(all));
    return all;
  }();
  return kAll;
}

std::string_view route_kind_word(RouteKind kind) {
  for (const RouteKindInfo& info : route_kinds()) {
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
