// Reads `kvferry: routes:`, which defines listeners and the native routes for their requests.
// A native route forwards requests to pools by a built-in policy, without Lua.
//
// A route is the name of a pool, or a mapping with one key, its kind, whose value holds its
// arguments. Each kind has a table of keys, which drives reading, error texts and
// docs/reference/configuration.md.
// Threads: one reader, one thread.
// Lifetime: A draft owns nothing that it points to, and must not outlive the file's YAML tree.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "config/keys/key_table.h"
#include "config/pools/pool_draft.h"
#include "config/reader.h"
#include "config/rules.h"
#include "config/syntax/yaml_tree.h"

namespace kvferry::config {

inline constexpr std::size_t kRouteEntriesMax = 64;
/// The maximum number of children of a route, and of entries in a map.
inline constexpr std::size_t kRouteChildrenMax = 1024;
/// The maximum number of routes and pool names in one entry of `routes`.
inline constexpr std::size_t kRouteNodesMax = 50000;
/// The same for all entries together, which a few aliases could otherwise multiply.
inline constexpr std::size_t kAllRouteNodesMax = 2 * kRouteNodesMax;
inline constexpr std::size_t kRoutePrefixBytesMax = 250;  // The longest key.

/// One entry of `routes` while its keys are being read.
struct RouteEntryDraft : ListenDefaults {
  RouteConfig config;
  std::vector<ListenerDraft> listeners;
  const Node* map = nullptr;
  const Node* fallback = nullptr;

  RouteConfig& settled() noexcept { return config; }
};

/// One route while its arguments are being read.
struct RouteDraft {
  route::RouteSpec spec{};
  bool is_redis = false;  // The children's protocol, set by the entry or a bridge.
  bool is_below_bridge = false;
  std::string_view prefix{};          // The key prefix of the `map` entry, if any.
  const Node* node = nullptr;         // The arguments.
  std::string* label = nullptr;       // The default name of its counters.
  std::size_t* nodes_left = nullptr;  // The remainder of kRouteNodesMax.
  std::string zone{};                 // Empty: none was given.
  const Node* zone_node = nullptr;
  std::optional<route::RouteSpec> child_a{};
  std::optional<route::RouteSpec> child_b{};
  bool counts = true;

  route::RouteSpec& settled() noexcept { return spec; }
};

/// The clients that a kind of route can serve.
enum class RouteClients : std::uint8_t { All, Memcached, Redis };

/// Describes a kind of route: its name, its keys, and which of them are required.
struct RouteKindInfo {
  std::string_view word;
  route::RouteKind kind = route::RouteKind::Null;
  std::span<const Key<RouteDraft>> keys;
  std::span<const std::string_view> required;
  std::string_view doc;
  RouteClients clients = RouteClients::All;
};
std::span<const RouteKindInfo> route_kinds();
/// Returns the name that a configuration uses for `kind`.
std::string_view route_kind_word(route::RouteKind kind);

/// Keys of an entry of `routes`.
std::span<const Key<RouteEntryDraft>> route_entry_keys();

/// Reads one route, whose parent is `draft`. Returns nothing after an error.
std::optional<route::RouteSpec> read_route(const Node& node, const RouteDraft& draft,
                                           Reader& reader);

/// Reads all entries of `list` and adds those without errors to `out`.
void read_routes(const Node& list, Reader& reader, TakenNames& taken,
                 std::vector<RouteConfig>& out);

}  // namespace kvferry::config
