// A Model is a configuration with every default filled in and every rule checked.
//
// A reload compares pools with ==, which ignores positions, so a new comment changes nothing.
//
// Threads: plain values, which the workers receive as immutable snapshots.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "config/problem.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/result.h"
#include "core/net/tls_options.h"
#include "core/protocol/redis_commands/extra_commands.h"
#include "proxy/backend/options.h"
#include "proxy/route/route_spec.h"

namespace kvferry::config {

/// The dialect decides a pool's defaults and quirks.
enum class Dialect : std::uint8_t { Nutcracker, Dynomite, Kvferry };

enum class PoolProtocol : std::uint8_t {
  Memcache,
  Redis,
  Store,  // The embedded store answers.
};

/// A password or token, or a reference to one. It is never printed.
struct Secret {
  enum class Kind : std::uint8_t { None, Text, File, Environment };

  Kind kind = Kind::None;
  std::string text;  // The secret, the path of its file, or the name of its variable.

  bool is_set() const noexcept { return kind != Kind::None; }

  friend bool operator==(const Secret&, const Secret&) = default;
};

/// The secrets that one load has read from files. Everything that uses a secret takes it from here,
/// so a file that is replaced during a load cannot give one key two values.
struct SecretFiles {
  std::vector<std::pair<std::string, base::Result<std::string>>> by_path;
};

/// A listening address: a host and port, or the path of a Unix socket.
struct Endpoint {
  std::string host;  // Name or address without brackets.
  std::uint16_t port = 0;
  std::string path;                   // Unix socket when not empty.
  std::optional<std::uint32_t> mode;  // Permissions of the Unix socket.

  bool is_unix() const noexcept { return !path.empty(); }
  /// Returns a text such as "127.0.0.1:22121", "[::1]:22121" or "/run/a.sock".
  std::string to_string() const;
  /// Returns the address that a listener binds, which has 127.0.0.1 for localhost.
  Endpoint as_bound() const;

  friend bool operator==(const Endpoint&, const Endpoint&) = default;
};

/// The protocol of a listener's clients. Auto detects it from each client's first byte.
enum class ListenerProtocol : std::uint8_t { Memcache, Redis, Auto };

/// The error that `HELLO 3` returns when RESP3 is off.
enum class HelloReject : std::uint8_t { NoProto, Unknown };

/// The memcached protocols that clients may use (-B).
enum class ClientProtocol : std::uint8_t { Auto, Ascii, Binary };

struct ListenerOptions {
  Endpoint endpoint;
  std::uint32_t backlog = 512;
  std::uint32_t max_clients = 0;  // 0: no limit.
  /// Whether every client may run administrative commands. If unset, only a store allows that.
  std::optional<bool> is_admin{};
  /// If unset, the pool's protocol applies. The embedded store serves both protocols.
  std::optional<ListenerProtocol> protocol{};
  bool reuse_port = false;               // If false, startup fails when the port is in use.
  std::string tag{};                     // The name by which scripts select this listener.
  std::optional<net::TlsOptions> tls{};  // If unset, clients use plaintext.
  /// Only memcached's command line sets this (-l proto[NAME]:). It takes precedence over -B, and
  /// the embedded store then serves the listener even if there are scripts.
  std::optional<ClientProtocol> store_protocol{};
  // These Redis commands are added to the pool's lists.
  std::vector<std::string> allow{};
  std::vector<std::string> deny{};
  bool reports_role = false;     // It is a ring node's `primary_listen`.
  bool is_cluster_port = false;  // It is a ring node's `cluster_listen`.
  Position where;

  /// Ignores `where`.
  friend bool operator==(const ListenerOptions& left, const ListenerOptions& right);
};

/// A transaction is queued in kvferry, queued on the server, or refused.
enum class Transactions : std::uint8_t { Buffered, Session, Off };

/// The mode and limits of MULTI and WATCH.
struct TransactionConfig {
  Transactions mode = Transactions::Buffered;
  std::uint32_t commands_max = 100'000'000;
  std::uint64_t bytes_max = std::uint64_t{64} << 20;
  base::Millis timeout{60'000};  // 0: never.

  friend bool operator==(const TransactionConfig&, const TransactionConfig&) = default;
};

/// A pool's settings for Redis clients. The second group also applies to the embedded store.
struct RedisClientOptions {
  std::uint32_t args_max = 1 << 20;                            // Per request.
  std::uint64_t bulk_bytes_max = std::uint64_t{512} << 20;     // Per argument.
  std::uint64_t request_bytes_max = std::uint64_t{512} << 20;  // Per buffered request.
  bool passes_unknown = true;  // Unknown commands are routed by their first argument.
  std::vector<redis::CommandDefinition> commands;  // Additions to the built-in table.
  std::string server_name = "redis";
  std::string server_version;  // Empty: the lowest of the servers'.

  base::Millis handshake_timeout{10000};  // 0: none.
  bool has_version_three = true;
  HelloReject hello_reject = HelloReject::NoProto;
  std::vector<std::string> allow;  // Administrative commands that all clients may run.
  std::vector<std::string> deny;   // Commands that no client may run.

  friend bool operator==(const RedisClientOptions&, const RedisClientOptions&) = default;
};

/// A Redis client is closed when its unread output exceeds these limits (front::OutputLimit).
struct ClientOutputLimit {
  std::uint64_t hard_bytes = 0;  // 0: no such limit.
  std::uint64_t soft_bytes = 0;
  base::Seconds soft_time{0};

  friend bool operator==(const ClientOutputLimit&, const ClientOutputLimit&) = default;
};

struct ClientOutputLimits {
  ClientOutputLimit normal{};
  ClientOutputLimit pubsub{.hard_bytes = std::uint64_t{32} << 20,
                           .soft_bytes = std::uint64_t{8} << 20,
                           .soft_time = base::Seconds(60)};

  friend bool operator==(const ClientOutputLimits&, const ClientOutputLimits&) = default;
};

/// When the durable store calls fsync: before each reply, once a second, or never.
enum class FsyncPolicy : std::uint8_t { Always, EverySecond, Never };

/// The database on disk that serves a `protocol: store` pool or a ring node.
struct DurableOptions {
  std::string path{};  // Its directory. If empty, the pool has no durable store.
  FsyncPolicy fsync = FsyncPolicy::Always;
  std::uint64_t memory_bytes = std::uint64_t{128} << 20;  // For its caches and write buffers.

  bool is_on() const noexcept { return !path.empty(); }

  friend bool operator==(const DurableOptions&, const DurableOptions&) = default;
};

/// An entry of `server_credentials`. With its secret read, it becomes backend::ServerCredentials.
struct CredentialsConfig {
  std::string match{};
  std::string user{};
  Secret password{};
  std::optional<net::TlsOptions> tls{};

  friend bool operator==(const CredentialsConfig&, const CredentialsConfig&) = default;
};

struct PoolConfig {
  std::string name;
  Position where;
  Dialect dialect = Dialect::Nutcracker;
  PoolProtocol protocol = PoolProtocol::Memcache;
  std::vector<ListenerOptions> listeners;
  backend::PoolOptions options;
  base::Millis client_idle_timeout{0};  // 0: never.
  base::Millis client_max_age{0};       // 0: no limit.
  ClientOutputLimits client_output_limits;
  Secret redis_auth;
  Secret sentinel_auth{};
  Secret server_auth{};
  std::vector<CredentialsConfig> credentials{};
  TransactionConfig transactions;
  RedisClientOptions redis_clients;
  bool is_cluster = false;                      // The pool presents itself as a Redis Cluster.
  std::vector<std::string> cluster_announce{};  // The node addresses that it announces.
  DurableOptions durable{};

  bool is_redis() const noexcept { return protocol == PoolProtocol::Redis; }
  /// Extends backend::holds_cache() to stores and rings.
  bool holds_cache() const noexcept {
    return !is_ring() && !durable.is_on() && backend::holds_cache(options);
  }
  const Secret& server_password() const noexcept {
    return server_auth.is_set() ? server_auth : redis_auth;
  }
  /// Returns false for the embedded store, and for a ring node whose store is another pool.
  bool has_servers() const noexcept {
    return protocol != PoolProtocol::Store && (!options.servers.empty() || has_topology());
  }
  /// Returns true if the servers are found at run time, so `options.servers` does not list them.
  bool has_topology() const noexcept {
    return options.topology.kind != backend::TopologyKind::Fixed;
  }
  /// Returns the value of the key `protocol`.
  std::string_view protocol_word() const noexcept;
  /// Returns true if the pool represents a ring node, so that its requests reach the whole ring.
  bool is_ring() const noexcept { return dialect == Dialect::Dynomite; }

  /// Ignores all positions, and the dialect, whose defaults are already applied.
  friend bool operator==(const PoolConfig& left, const PoolConfig& right);
};

/// What an entry of `routes` needs to stand in for mcrouter. Only mcrouter's command line sets it.
struct McrouterCompat {
  std::string arguments{};
  std::string config_path{};    // Empty if the command line has the configuration itself.
  std::string config_digest{};  // Its MD5 sum in hexadecimal.
  std::int64_t loaded_at = 0;   // A Unix time in seconds.
  bool allows_flush = false;
  bool misses_on_errors = false;  // A failed get is answered as a miss.

  friend bool operator==(const McrouterCompat&, const McrouterCompat&) = default;
};

/// An entry of `routes`: listeners, and the native routes for their requests.
struct RouteConfig {
  std::string name;
  Position where;
  std::vector<ListenerOptions> listeners;
  bool is_redis = false;                // Its clients, and the pools behind it, speak Redis.
  base::Millis client_idle_timeout{0};  // 0: never.
  base::Millis client_max_age{0};       // 0: no limit.
  Secret redis_auth;                    // The password of Redis clients.
  route::RouteSpec spec;
  std::optional<McrouterCompat> mcrouter{};

  /// Ignores `where`.
  friend bool operator==(const RouteConfig& left, const RouteConfig& right);
};

/// The mapping `lua`: scripts, and the listeners whose requests they route.
struct LuaOptions {
  std::vector<std::string> files;         // Paths; "routelib" is the built-in library.
  std::optional<std::string> argument{};  // The script argument, if one was given.
  std::vector<ListenerOptions> listeners{};
  bool profiles_memory = false;  // Report Lua's allocations once a second (-o proxy_memprofile).

  friend bool operator==(const LuaOptions&, const LuaOptions&) = default;
};

enum class IoEngine : std::uint8_t { Auto, Uring, Epoll };

/// Returns the engine that `word` names on a command line. The words are those of the key `io`.
std::optional<IoEngine> parse_io_engine(std::string_view word) noexcept;

struct AdminOptions {
  Endpoint endpoint;
  Secret token;
  std::optional<net::TlsOptions> tls{};

  friend bool operator==(const AdminOptions&, const AdminOptions&) = default;
};

/// The behaviour at startup when the snapshot is unreadable.
enum class OnBadSnapshot : std::uint8_t { Refuse, StartEmpty };

struct FlashFile {
  std::string path{};
  std::uint64_t bytes = 0;

  friend bool operator==(const FlashFile&, const FlashFile&) = default;
};

/// The mapping `store.flash`, and memcached's `-o ext_*` options. The defaults are memcached's.
struct FlashOptions {
  std::string path{};  // A file, or a directory for one. If empty, there is no flash tier.
  std::uint64_t bytes = 0;
  std::vector<FlashFile> more_files{};  // From further `-o ext_path` options.
  std::uint64_t page_bytes = std::uint64_t{64} << 20;
  std::uint64_t write_buffer_bytes = std::uint64_t{4} << 20;
  std::uint32_t threads = 1;
  std::uint64_t item_bytes_min = 512;
  std::optional<base::Millis> item_age{};  // None: only memory pressure moves values.
  base::Millis low_ttl{0};
  std::uint32_t recache_rate = 2000;  // One in so many hits returns to memory. 0: none does.
  double max_fragmentation = 0.8;
  std::uint32_t compact_under = 0;  // Free pages. 0: one percent of all pages.
  std::uint32_t drop_under = 0;     // The same unit and default.
  base::Micros max_sleep{1'000'000};
  bool drops_unread = false;

  bool is_on() const noexcept { return !path.empty(); }

  friend bool operator==(const FlashOptions&, const FlashOptions&) = default;
};

struct StoreOptions {
  std::uint64_t memory_bytes = std::uint64_t{64} << 20;
  // `item_size_max` sets both. The cache has memcached's default, because its shards must each hold
  // several of the largest items.
  std::uint64_t item_bytes_max = std::uint64_t{1} << 20;
  std::uint64_t durable_item_bytes_max = std::uint64_t{32} << 20;
  base::Millis script_time_max{500};
  std::string snapshot;  // The path of its file; empty: none.
  OnBadSnapshot on_bad_snapshot = OnBadSnapshot::Refuse;
  base::Millis snapshot_timeout{60000};  // For loading it, and for writing it.
  FlashOptions flash{};

  // Only memcached's command line sets these. They have no key in a file.
  bool is_evicting = true;       // If false, a full store refuses writes (-M).
  bool has_cas = true;           // -C clears this.
  bool allows_flush = true;      // -F clears this.
  bool allows_dump = true;       // -X clears this.
  bool counts_prefixes = false;  // `stats detail` is on from the start (-D).
  char prefix_delimiter = ':';

  /// Returns the size limit of an item in `store`, which is a cache or a durable store.
  std::uint64_t item_limit_of(const PoolConfig& store) const noexcept {
    return store.durable.is_on() ? durable_item_bytes_max : item_bytes_max;
  }
  bool has_default_item_limits() const noexcept {
    const StoreOptions defaults;
    return item_bytes_max == defaults.item_bytes_max &&
           durable_item_bytes_max == defaults.durable_item_bytes_max;
  }

  friend bool operator==(const StoreOptions&, const StoreOptions&) = default;
};

/// The mapping `hot_keys`.
struct HotKeyOptions {
  double sampling = 0;              // A fraction of the requests. 0: keys are not tracked.
  std::uint32_t hot_threshold = 0;  // Requests per second. 0: no key is logged.

  friend bool operator==(const HotKeyOptions&, const HotKeyOptions&) = default;
};

struct HttpUrl {
  std::string host{};  // A name, or an address without brackets.
  std::uint16_t port = 0;
  bool has_tls = false;
  std::string path{};

  friend bool operator==(const HttpUrl&, const HttpUrl&) = default;
};

/// The mapping `observability`.
struct TracingOptions {
  HttpUrl collector{};
  std::string service_name = "kvferry";
  double sampling = 0.01;  // A fraction of the requests.

  bool is_on() const noexcept { return !collector.host.empty(); }

  friend bool operator==(const TracingOptions&, const TracingOptions&) = default;
};

/// An entry of `users`: "user NAME RULE...".
struct UserLine {
  std::string text;
  Position where{};

  /// Ignores `where`.
  friend bool operator==(const UserLine& left, const UserLine& right) {
    return left.text == right.text;
  }
};

/// The options of a server that stands in for memcached. They apply to the listeners of the model's
/// one pool, the embedded store. If the model has scripts, those handle that pool's requests. The
/// defaults are memcached's.
struct MemcachedCompat {
  ClientProtocol protocol = ClientProtocol::Auto;
  std::uint32_t requests_per_event = 20;  // -R
  bool allows_watch = true;               // -W clears this.
  std::string auth_file;                  // If empty, clients need no password (-Y).
  bool has_tls = false;                   // -Z
  net::TlsOptions tls{.has_session_cache = false};

  // `stats settings` reports these. Nothing else reads them.
  std::string interfaces;  // The arguments of -l.
  bool has_sasl = false;   // -S
  std::uint32_t verbosity = 0;
  std::uint32_t tls_buffer_kilobytes = 16;
  bool wants_kernel_tls = false;

  friend bool operator==(const MemcachedCompat&, const MemcachedCompat&) = default;
};

/// The mapping `kvferry:`, which holds the process-wide settings.
struct ProcessOptions {
  std::uint32_t workers = 0;  // 0: one per CPU.
  IoEngine io = IoEngine::Auto;
  std::optional<base::Micros> batching;  // None: automatic. Zero: off.
  std::uint64_t memory_limit_bytes = std::uint64_t{1} << 30;
  std::uint64_t item_bytes_max = std::uint64_t{1} << 30;  // Largest value through a pool.
  base::LogOptions log;
  std::optional<AdminOptions> admin;
  StoreOptions store;
  std::int64_t slowlog_us = 10'000;  // 0: all requests are slow. -1: none is.
  std::uint32_t monitor_rate = 1;
  bool exposes_keys = false;
  HotKeyOptions hot_keys;
  TracingOptions tracing;
  base::Millis drain_timeout{30000};
  base::Millis shutdown_delay{0};
  std::string run_as;  // The user that a process started as root becomes; empty: none.
  /// Some file had `expand_env: true`. The model holds the results, so equality ignores this.
  bool has_expanded_files = false;
  std::string takeover_socket;  // Empty: no upgrade in place.
  base::Millis takeover_timeout{2000};
  bool watch = false;
  bool reload_on_hup = true;
  std::vector<RouteConfig> routes;
  std::optional<LuaOptions> lua;  // None: no scripts.
  std::vector<UserLine> users;    // Redis ACL users.
  std::string acl_file;           // An ACL file instead of `users`; empty: none.
  SecretFiles secret_files;       // Equality ignores this.

  // Only memcached's command line sets these. They have no key in a file.
  std::optional<std::uint32_t> clients_max;  // Connections over all listeners (-c).
  bool allows_shutdown = false;              // The `shutdown` command drains the server (-A).
  std::optional<MemcachedCompat> memcached;

  /// Only `kvferry pool resize` sets this: the "user:password" with which memcached clients must
  /// log in. It is read once, at the start, and equality ignores it.
  std::string memcached_login{};

  friend bool operator==(const ProcessOptions& left, const ProcessOptions& right);
};

struct Model {
  ProcessOptions process;
  std::vector<PoolConfig> pools;  // In the order of the files.

  /// Returns null if no pool has this name.
  const PoolConfig* find_pool(std::string_view name) const noexcept;

  friend bool operator==(const Model&, const Model&) = default;
};

}  // namespace kvferry::config
