// The key tables define the name, type, range, default and description of every key.
//
// One row drives reading, writing (`config show` and `config convert`), error texts, "did you mean"
// and docs/reference/configuration.md, so they cannot disagree. field.h has the bindings of the
// usual rows. Threads: constant data.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "config/model.h"
#include "config/pools/pool_draft.h"
#include "config/syntax/yaml_text.h"
#include "config/syntax/yaml_tree.h"

namespace kvferry::config {

class Reader;
class Writer;

/// The top-level key that holds the process-wide settings.
inline constexpr std::string_view kProcessKey = "kvferry";

// Common range limits.
inline constexpr std::int64_t kHourMillis = 3'600'000;
inline constexpr std::int64_t kDayMillis = 24 * kHourMillis;
inline constexpr std::int64_t kMegabyte = 1 << 20;
inline constexpr std::int64_t kGigabyte = 1 << 30;
inline constexpr std::int64_t kMillion = 1'000'000;
inline constexpr std::int64_t kInt32Max = 2'147'483'647;

enum class ValueType : std::uint8_t {
  Bool,
  Int,
  Millis,    // A bare number is milliseconds; a unit is allowed.
  Duration,  // A unit is required.
  Bytes,
  Enum,
  EnumOrMapping,  // The setter reads a mapping itself.
  Text,
  TwoBytes,
  Secret,
  Endpoint,
  Mapping,  // The setter reads the mapping itself.
  Servers,  // A list of servers.
  Listen,   // An address, or a list of addresses and mappings.
  List,     // The setter reads the list itself.
  Route,    // A route; the setter reads it.
  Routes,   // A list or mapping of routes; the setter reads it.
};

/// The program that introduced a key. It decides where the key is documented, and whether
/// twemproxy's range applies.
enum class Origin : std::uint8_t { Twemproxy, Kvferry };

/// The pools in which a key has a meaning. Other pools refuse it, and do not write it.
enum class Scope : std::uint8_t {
  All,
  Hashed,        // All pools except a Redis Cluster.
  Servers,       // Pools of memcached or Redis servers.
  RedisClients,  // Redis pools, and the embedded store, which serves Redis clients too.
  RedisServers,  // Redis pools only. The scopes below narrow this one by topology.
  Replicated,    // Cluster, Sentinel and groups.
  Announcing,    // Cluster and Sentinel.
  Cluster,
  Sentinel,
  Groups,
};

constexpr bool applies_to(Scope scope, PoolProtocol protocol) {
  if (scope == Scope::Servers) {
    return protocol != PoolProtocol::Store;
  }
  return scope == Scope::All || scope == Scope::Hashed || protocol == PoolProtocol::Redis ||
         (scope == Scope::RedisClients && protocol == PoolProtocol::Store);
}

/// What Lua's mcp.pool does with an option that has the name of a pool key. Only a key that is
/// bound to backend::PoolOptions can be accepted, because a script's pool has no listeners.
enum class InLua : std::uint8_t { Ignored, Accepted, Refused };

/// Describes a key, apart from its binding to the model.
struct KeyInfo {
  std::string_view name{};
  ValueType type = ValueType::Text;
  std::int64_t least = 0;  // Range of numbers, times (in ms) and sizes (in bytes).
  std::int64_t most = 0;
  std::string_view default_text{};             // In our own dialect; empty: none.
  std::string_view nutcracker_default_text{};  // In nutcracker pools, when it differs.
  std::string_view hint{};                     // Shown with errors about the value.
  std::string_view doc{};                      // Sentences for docs/reference/configuration.md.
  Origin origin = Origin::Kvferry;
  std::span<const std::string_view> choices = {};        // Of an Enum.
  std::span<const std::string_view> later_choices = {};  // Recognised, but not available yet.
  Scope scope = Scope::All;                              // Of a key of a pool.
  /// The smallest number that twemproxy accepts. In nutcracker pools, a number from here up to
  /// kInt32Max that is outside our range is clamped with a warning.
  std::int64_t twemproxy_least = 0;
  InLua lua = InLua::Ignored;
  std::int64_t lua_most = 0;  // If not 0, Lua's own maximum; for an Enum, its last choice.
};

/// A value that passed the checks of its KeyInfo.
/// Its nodes belong to the file's YAML tree, and are valid only as long as that tree.
struct Value {
  const KeyInfo* info = nullptr;
  const Node* key_node = nullptr;
  const Node* node = nullptr;
  bool flag = false;
  std::int64_t number = 0;  // Number, milliseconds, bytes.
  std::size_t choice = 0;   // Index into KeyInfo::choices.
  std::string text;
  Secret secret;
  Endpoint endpoint;
};

/// Returns the number of a key whose range fits into 32 bits.
inline std::uint32_t to_u32(const Value& value) {
  return static_cast<std::uint32_t>(value.number);
}

/// Returns the part of the model that `target` fills in. A draft names it by a method settled();
/// any other target is such a part itself.
template <typename Target>
auto& settled_part(Target& target) {
  if constexpr (requires { target.settled(); }) {
    return target.settled();
  } else {
    return target;
  }
}
template <typename Target>
using Settled = std::remove_reference_t<decltype(settled_part(std::declval<Target&>()))>;

/// Moves the value of a key into the model and out of it. The constructor takes both directions,
/// so a key that cannot be written does not compile.
template <typename Target>
struct Binding {
  using Read = void (*)(Target& target, const Value& value, Reader& reader);
  using Write = YamlValue (*)(const Settled<Target>& source, const Writer& writer);

  constexpr Binding(Read read_in, Write write_in) : read(read_in), write(write_in) {}

  Read read;
  Write write;
};

template <typename Target>
struct Key {
  KeyInfo info;
  Binding<Target> binding;
};

template <typename Target>
bool has_key(std::span<const Key<Target>> keys, std::string_view name) {
  return std::ranges::any_of(keys, [name](const auto& key) { return key.info.name == name; });
}

template <typename Target>
std::vector<const KeyInfo*> infos_of(std::span<const Key<Target>> keys) {
  std::vector<const KeyInfo*> infos(keys.size());
  std::ranges::transform(keys, infos.begin(), [](const auto& key) { return &key.info; });
  return infos;
}
inline std::vector<const KeyInfo*> infos_of(std::span<const KeyInfo> keys) {
  std::vector<const KeyInfo*> infos(keys.size());
  std::ranges::transform(keys, infos.begin(), [](const KeyInfo& key) { return &key; });
  return infos;
}

/// A key that is recognised but refused, because it belongs to another dialect or a later version.
struct ReservedKey {
  std::string_view name;
  Dialect dialect = Dialect::Kvferry;
  std::string_view hint{};  // Names another way to the same end, if there is one.
};

/// Returns all keys of a pool. The next four functions return parts of this table.
std::span<const Key<PoolDraft>> pool_keys();
/// Keys about the handling of Redis commands.
std::span<const Key<PoolDraft>> pool_command_keys();
/// Keys about connections and health checks.
std::span<const Key<PoolDraft>> pool_link_keys();
/// Keys about authentication, overload protection, the gutter and the durable store.
std::span<const Key<PoolDraft>> pool_guard_keys();
/// Keys about topology sources and reads from replicas.
std::span<const Key<PoolDraft>> pool_topology_keys();
std::span<const Key<ListenerDraft>> listener_keys();
std::span<const Key<ProcessOptions>> process_keys();
std::span<const Key<base::LogOptions>> log_keys();
std::span<const Key<AdminOptions>> admin_keys();
std::span<const Key<StoreOptions>> store_keys();
/// Return the keys of `tls`, in a listener and in a pool.
std::span<const Key<net::TlsOptions>> listener_tls_keys();
std::span<const Key<net::TlsOptions>> server_tls_keys();

/// The reader refuses these keys as "not available yet", or as belonging to Dynomite.
std::span<const ReservedKey> reserved_pool_keys();
std::span<const ReservedKey> reserved_listener_keys();

}  // namespace kvferry::config
