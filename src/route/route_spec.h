// RouteSpec describes a tree of native routes as a plain value, as it is read from a configuration.
//
// Source:  docs/configuration.md, "Routes". The kinds are those of docs/routelib.md.
// Threads: These are plain values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "protocol/memcache/command.h"
#include "route/route_event.h"
#include "route/token_bucket.h"

namespace kvferry::route {

enum class RouteKind : std::uint8_t {
  Pool,  // A leaf: the pool that `text` names.
  Direct,
  Failover,
  ZoneFailover,
  AllFastest,
  AllSync,
  AllAsync,
  Split,
  Random,
  Ttl,
  RateLimit,
  Null,
  Error,
  Commands,
  Prefixes,
  NearCache,
  Coalesce,
  ReadWrite,
  Rename,
  Bridge,
};

/// The default size limit of a value in a near cache.
inline constexpr std::size_t kNearValueBytesDefault = std::size_t{64} * 1024;
/// The default memory limit of a near cache.
inline constexpr std::uint64_t kNearMemoryBytesDefault = std::uint64_t{64} << 20;

struct RouteSpec {
  RouteKind kind = RouteKind::Pool;
  /// Pool: its name. Ttl: the TTL as a client would send it. Error: the message, without a line
  /// end. Rename: the new prefix.
  std::string text;
  std::vector<RouteSpec> children;
  std::vector<std::string> zones;  // The names of the children, if they have any.

  /// Prefixes: the key prefix of each child. An optional extra child gets all other keys. Rename:
  /// one element, the old prefix.
  std::vector<std::string> prefixes;
  /// Commands: the command of each child. An optional extra child gets all other commands.
  std::vector<memcache::Command> commands;
  /// Like `commands`, for Redis clients. These are words for CommandChoice.
  std::vector<std::string> redis_commands;

  std::uint32_t percent = 100;  // Split: the share of keys that is mirrored.
  bool writes_only = false;     // Split: only writes are mirrored.
  /// Failover, ZoneFailover, AllFastest: a miss does not end a read.
  bool goes_on_after_miss = false;
  bool shuffles = false;             // Failover.
  std::uint32_t fixed_children = 0;  // Failover: the leading children that are not shuffled.
  std::uint32_t tries_max = 0;       // Failover: 0 means all children.
  std::optional<base::Micros> wait;  // Timeout. Failover: for each child. AllFastest: for all.
  TokenBucketOptions bucket;         // RateLimit.
  bool is_bucket_shared = false;     // RateLimit: all workers share the bucket.
  bool fails_until_limit = false;    // RateLimit.
  base::Millis near_ttl{0};          // NearCache: the maximum age of a served entry.
  std::size_t near_value_bytes_max = kNearValueBytesDefault;  // NearCache.
  std::uint64_t near_memory_bytes = kNearMemoryBytesDefault;  // NearCache: for all its entries.
  bool is_near_tracked = false;  // NearCache: the servers report changed keys.
  bool keeps_flags = false;      // Bridge.
  std::string counter;           // The name for its counters, or empty for none.

  friend bool operator==(const RouteSpec&, const RouteSpec&) = default;
};

/// Returns the name of the counter for `event` of `spec`, or an empty string if it has none.
std::string counter_name(const RouteSpec& spec, RouteEvent event);

/// The languages in which routes are written. Lua has `route_` before the name of each kind.
enum class RouteLanguage : std::uint8_t { Yaml, Lua };

/// Returns a warning about a route that is valid but probably not what was meant, or an empty text.
constexpr std::string_view route_warning(RouteKind kind, std::size_t child_count,
                                         RouteLanguage language) noexcept {
  if (child_count == 1 && (kind == RouteKind::Failover || kind == RouteKind::ZoneFailover)) {
    return language == RouteLanguage::Lua
               ? "children: there is only one, so route_direct would do the same"
               : "children: there is only one, so direct would do the same";
  }
  return {};
}

/// Calls `visit` for `spec` and then for every route below it, depth first.
template <typename Visit>
void for_each_route(const RouteSpec& spec, const Visit& visit) {
  visit(spec);
  for (const RouteSpec& child : spec.children) {
    for_each_route(child, visit);
  }
}

}  // namespace kvferry::route
