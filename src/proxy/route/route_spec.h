// RouteSpec describes a tree of native routes as a plain value, as it is read from a configuration.
//
// Source:  docs/reference/configuration.md, "Routes". The kinds are those of
// docs/reference/routelib.md. Threads: These are plain values.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/protocol/memcache/command.h"
#include "proxy/placement/placement_options.h"
#include "proxy/route/route_event.h"
#include "proxy/route/token_bucket.h"

namespace kvferry::route {

class MoveControl;

enum class RouteKind : std::uint8_t {
  Pool,  // A leaf: the pool that `pool_name` names.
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
  AllFirst,
  AllMajority,
  WarmUp,   // The children are the cold and the warm one.
  Levels,   // The children are the first and the second level.
  Migrate,  // The children are the old and the new one.
  Hash,
  Regions,
  Chunks,
  Resize,  // Only `kvferry pool resize` builds it. See ResizeRoute.
};

/// The requests that share one random order of a failover's children.
enum class Sticky : std::uint8_t { Off, Host, Worker };

/// The classes of errors after which a failover can go on. They number the bits of a mask.
enum class ErrorClass : std::uint8_t { Reply, Timeout, Connection };
inline constexpr std::uint8_t kAllErrorClasses = 0b111;

/// Strict is memcached's route_ttl, which refuses commands that store nothing.
enum class TtlMode : std::uint8_t { Strict, Set, Max };

/// What a Rename does with a key that has neither the old nor the new prefix.
enum class OtherKeys : std::uint8_t { Keep, Prepend, Overwrite };

/// Narrows the keys that a Split mirrors.
struct KeySample {
  double from = 0;  // A range of the key's hash, as fractions.
  double to = 1;
  std::vector<std::string> keys{};  // If there are any, only these are mirrored. They are sorted.

  friend bool operator==(const KeySample&, const KeySample&) = default;
};

/// The options of WarmUp and Levels, which fill their first child from the second. Times are in
/// seconds, and 0 means no limit.
struct FillOptions {
  std::uint32_t ttl_max = 0;
  bool invalidates = true;                  // If false, writes reach only the first child.
  std::optional<std::uint32_t> miss_ttl{};  // If set, the first child also caches misses.
  std::uint32_t miss_refresh = 0;           // One in so many cached misses is checked again.
  // Only `kvferry pool resize` sets these, in a WarmUp of two pools. They have no key in a file.
  bool moves = false;                    // A KeyMover moves the keys that are left.
  std::shared_ptr<MoveControl> mover{};  // If set, that mover uses this route.

  friend bool operator==(const FillOptions&, const FillOptions&) = default;
};

/// The default size of the chunks of a large value.
inline constexpr std::size_t kChunkBytesDefault = std::size_t{512} * 1024;

/// The default size limit of a value in a near cache.
inline constexpr std::size_t kNearValueBytesDefault = std::size_t{64} * 1024;
/// The default memory limit of a near cache.
inline constexpr std::uint64_t kNearMemoryBytesDefault = std::uint64_t{64} << 20;

struct FailoverSpec {
  bool shuffles = false;
  std::uint32_t fixed_children = 0;  // The leading children that are not shuffled.
  std::uint32_t tries_max = 0;       // 0 means all children.
  Sticky sticky = Sticky::Off;
  std::string salt{};  // Changes the order that Sticky::Host derives from the host name.
  bool deletes_until_found = false;  // A delete that finds nothing goes on.
  bool has_same_data = false;        // The children are ways to the same keys.
  std::uint8_t error_classes = kAllErrorClasses;
  double budget = 1;  // The share of requests that may fail over.
  std::uint32_t budget_burst = 1000;

  friend bool operator==(const FailoverSpec&, const FailoverSpec&) = default;
};

/// Selects the requests that a Split mirrors.
struct SplitOptions {
  std::uint32_t percent = 100;  // The share of keys; all requests for one key are treated alike.
  bool writes_only = false;     // Only transactions and commands that may change an item.
  KeySample sample{};

  friend bool operator==(const SplitOptions&, const SplitOptions&) = default;
};

struct RateLimitSpec {
  TokenBucketOptions bucket{};
  bool is_bucket_shared = false;  // All workers share the bucket.
  bool fails_until_limit = false;

  friend bool operator==(const RateLimitSpec&, const RateLimitSpec&) = default;
};

struct NearSpec {
  base::Millis ttl{0};  // The maximum age of a served entry.
  std::size_t value_bytes_max = kNearValueBytesDefault;
  std::uint64_t memory_bytes = kNearMemoryBytesDefault;  // For all its entries.
  bool is_tracked = false;                               // The servers report changed keys.

  friend bool operator==(const NearSpec&, const NearSpec&) = default;
};

struct RenameSpec {
  std::string old_prefix{};
  std::string new_prefix{};
  OtherKeys other_keys = OtherKeys::Keep;
  std::string suffix{};
  std::string routing_prefix{};        // A routing prefix, "" to remove it, or "keep".
  bool is_selected_by_prefix = false;  // A `map` above sends the route only keys with `old_prefix`.

  friend bool operator==(const RenameSpec&, const RenameSpec&) = default;
};

struct RegionsSpec {
  std::vector<std::string> routing_prefixes{};  // For each child; spaces separate its aliases.
  std::string local_prefix{};                   // The routing prefix of keys that have none.
  bool is_unknown_local = false;                // An unknown routing prefix is no error.

  friend bool operator==(const RegionsSpec&, const RegionsSpec&) = default;
};

struct MigrateSpec {
  std::int64_t start = 0;  // A Unix time in seconds.
  base::Millis interval = std::chrono::hours(1);

  friend bool operator==(const MigrateSpec&, const MigrateSpec&) = default;
};

struct RouteSpec {
  RouteKind kind = RouteKind::Pool;
  std::vector<RouteSpec> children;
  std::vector<std::string> zones;  // The names of the children, if they have any.

  /// Prefixes: the key prefix of each child. An optional extra child gets all other keys.
  std::vector<std::string> key_prefixes;
  /// Commands: the command of each child. An optional extra child gets all other commands.
  std::vector<memcache::Command> commands;
  /// Like `commands`, for Redis clients. These are words for CommandChoice.
  std::vector<std::string> redis_commands;

  std::string counter;  // The name for its counters, or empty for none.

  // Options that several kinds share.
  /// Failover, ZoneFailover, AllFastest: a miss does not end a read.
  bool goes_on_after_miss = false;
  std::optional<base::Micros> wait;  // Timeout. Failover: for each child. AllFastest: for all.
  std::vector<double> weights;  // Hash and sticky Failover: empty, or a fraction for each child.
  bool knows_routing_prefix = false;  // Rename, Prefixes: key prefixes come after a routing prefix.
  FillOptions fill;                   // WarmUp, Levels.
  bool trusts_scripts = false;        // Rename, WarmUp: scripts use only their declared keys.
  /// The routes that replicate: the longest lifetime of what they write, in seconds, or 0.
  std::uint32_t write_ttl_max = 0;

  // The options of one kind each.
  FailoverSpec failover;
  SplitOptions split;
  RateLimitSpec rate_limit;
  NearSpec near;
  RenameSpec rename;
  RegionsSpec regions;
  MigrateSpec migrate;
  std::string pool_name;                         // Pool.
  std::string error_message;                     // Error. It has no line end.
  placement::PlacementOptions placement;         // Hash.
  bool keeps_flags = false;                      // Bridge.
  bool returns_worst = false;                    // AllSync.
  TtlMode ttl_mode = TtlMode::Strict;            // Ttl.
  std::string ttl_text;                          // Ttl: the TTL as a client would send it.
  std::size_t chunk_bytes = kChunkBytesDefault;  // Chunks.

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
