// PoolOptions: the servers, placement, limits and timeouts of one pool.
//
// The config module fills it in. The defaults here are those of kvferry's own file format, and
// config overrides them for the other formats (docs/reference/configuration.md).
//
// A pin is a backend connection reserved for one Redis client. A gutter is a spare pool for a
// failed backend's keys.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "core/net/tls_options.h"
#include "proxy/backend/password.h"
#include "proxy/backend/topology_options.h"
#include "proxy/placement/placement_options.h"
#include "proxy/placement/server_options.h"

namespace kvferry::net {
class TlsContext;
}

namespace kvferry::backend {

/// What happens to the keys of a backend that is down: they stay, they are rehashed over the other
/// backends, each moves to the next healthy backend while no other key moves, a gutter serves
/// them, or they stay and get no request until a health check passes.
enum class OnDown : std::uint8_t { Keep, Rehash, Next, Pool, Refuse };
/// Whether a backend that was down is flushed before it is used again.
enum class OnReturn : std::uint8_t { Serve, Flush };
/// The reply to a multi-key get of which a part has failed: one error for the whole request, an
/// error in place of that part's keys, or misses.
enum class OnPartial : std::uint8_t { Error, Element, Null };
/// Which writes are retried when it is unknown whether they have run.
enum class RetryWrites : std::uint8_t { Off, Idempotent };
/// The wording of the errors that the proxy generates.
enum class ErrorStyle : std::uint8_t { Kvferry, Twemproxy };

enum class Protocol : std::uint8_t { Memcached, Redis };
/// Which side checks the passwords of Redis clients: kvferry, which logs in to the servers with its
/// own credentials, or the servers, to which each user then has separate connections.
enum class AuthMode : std::uint8_t { Proxy, Passthrough };
/// Which keys one command may combine: those of one backend, or only those with equal hash tags,
/// which stay together when a backend is added.
enum class SameSlot : std::uint8_t { Backend, Strict };
/// Where a script without keys runs: always on the first healthy backend, on each backend in
/// rotation, on all backends, or nowhere.
enum class KeylessScripts : std::uint8_t { First, Any, All, Refuse };
/// What happens to subscribers that may have missed messages: the proxy subscribes to their
/// channels again, or disconnects them so that they notice.
enum class OnGap : std::uint8_t { Resubscribe, Disconnect };
/// Where a channel is subscribed: on all servers, or only on the one that PUBLISH sends it to.
enum class SubscribeOn : std::uint8_t { All, Owner };
/// Whether the subscribers of a worker share its connections to the servers, or each has its own.
enum class SubscriberConnections : std::uint8_t { Shared, Dedicated };
/// What the parenthesis at the end of an error for Redis clients names.
enum class ErrorDetail : std::uint8_t { None, Pool, Full };

/// A group of commands that INFO latency counts together, and its histogram buckets.
struct LatencyMonitor {
  std::string name;
  std::vector<std::string> commands;     // Applied in order: "get" or "all" adds, "-get" removes.
  std::vector<std::uint32_t> bounds_us;  // Ascending.

  friend bool operator==(const LatencyMonitor&, const LatencyMonitor&) = default;
};

/// The options of Redis pools. A memcached pool uses only `user` and `password`.
struct RedisOptions {
  std::string user;              // Empty: the default user.
  Password password;             // Empty: connections do not authenticate. Never printed.
  std::uint32_t databases = 16;  // The number that clients may select.
  std::uint32_t db_base = 0;     // The backend's database for database 0 of clients.
  /// It is set if the pool is the store of a ring with convergence. Subscribers and tracking
  /// clients then learn nothing about that database, or about the ring's own keys.
  std::optional<std::uint32_t> version_db{};
  SameSlot same_slot = SameSlot::Backend;
  ErrorDetail error_detail = ErrorDetail::Pool;
  OnGap on_gap = OnGap::Disconnect;
  SubscribeOn subscribe_on = SubscribeOn::All;
  SubscriberConnections subscriber_connections = SubscriberConnections::Dedicated;
  base::Millis broadcast_timeout{5000};  // For the replies of all backends together.
  std::uint64_t max_merge_bytes = std::uint64_t{64} << 20;  // The size limit of one merged reply.
  std::uint32_t max_pins = 4096;                   // Pinned connections per backend and worker.
  std::uint32_t max_blocked = 0;                   // Pins that may run a blocking command; 0: all.
  std::vector<LatencyMonitor> latency_monitors{};  // In addition to the one for all commands.
  std::uint32_t split_batch = 0;  // Keys in each part of a split command; 0: no limit.
  bool splits_msetnx = false;     // MSETNX is split too, and is then not atomic.
  KeylessScripts keyless_scripts = KeylessScripts::Refuse;
  std::uint64_t script_cache_bytes = std::uint64_t{16} << 20;  // Script bodies kept for EVALSHA.
  bool syncs_functions = false;  // A new or restarted backend receives the functions of another.
  bool serves_wait = false;      // WAIT is sent to the backends instead of being refused.
  base::Millis wait_max{1000};   // The longest time that WAIT may block.
  bool is_scan_strict = true;    // SCAN refuses cursors from a different set of backends.
  AuthMode auth_mode = AuthMode::Proxy;
  std::uint32_t max_user_lanes = 64;  // Users with open connections, per worker.
  bool is_of_client = false;          // The credentials are a client's. This is not a setting.
  std::uint32_t generation = 0;       // The server's, from login_of(). This is not a setting.
  std::vector<std::string> slow_commands{};       // These commands use separate links.
  bool sums_keyspace = false;                     // INFO counts the keys of the backends.
  std::uint32_t tracking_table_keys = 1'000'000;  // Keys of CLIENT TRACKING, per worker.

  friend bool operator==(const RedisOptions&, const RedisOptions&) = default;
};

/// The login and TLS settings of some servers. The pool's apply in place of empty members.
struct ServerCredentials {
  std::string match{};  // See placement::matches_server().
  std::string user{};
  Password password{};  // Never printed.
  std::optional<net::TlsOptions> tls{};
  std::shared_ptr<const net::TlsContext> tls_context{};  // Opened from `tls` at each reload.

  friend bool operator==(const ServerCredentials&, const ServerCredentials&) = default;
};

/// The pool that serves the keys of failed backends under OnDown::Pool.
struct GutterOptions {
  std::string pool;         // Empty: no gutter.
  base::Millis ttl{10000};  // The longest lifetime of an item written there.

  friend bool operator==(const GutterOptions&, const GutterOptions&) = default;
};

/// Another pool that may receive this pool's keys: its gutter, or a later child of a failover.
struct StandInPool {
  std::string name;
  Protocol protocol = Protocol::Memcached;

  friend bool operator==(const StandInPool&, const StandInPool&) = default;
};

/// The ways in which the pool's keys are diverted under the rules of proxy/pool/diversion.h. These
/// are no settings, but follow from the whole configuration.
struct DiversionOptions {
  bool by_ejection = false;  // By `on_down`.
  bool by_failover = false;  // By a route above the pool.
  std::vector<StandInPool> stand_ins{};

  bool is_on() const noexcept { return by_ejection || by_failover; }
  friend bool operator==(const DiversionOptions&, const DiversionOptions&) = default;
};

/// What happens to a server whose delete log has lost records: it is flushed, or it serves nothing
/// until the log file is removed. Auto flushes memcached servers, and those under OnReturn::Flush.
enum class OnOverflow : std::uint8_t { Auto, Flush, Hold };

/// The logs of the deletes that the pool's servers have missed (deletes/README.md).
struct DeleteLogOptions {
  std::string directory;                              // Empty: the pool has no logs.
  std::uint64_t bytes_max = std::uint64_t{16} << 20;  // Per log.
  OnOverflow overflow = OnOverflow::Auto;

  bool is_on() const noexcept { return !directory.empty(); }
  friend bool operator==(const DeleteLogOptions&, const DeleteLogOptions&) = default;
};

/// The default number of links for streamed requests, per backend and worker. Further streamed
/// requests wait for a free link.
inline constexpr std::uint32_t kUploadLinksMax = 8;

struct PoolOptions {
  std::string name;
  Protocol protocol = Protocol::Memcached;
  bool is_declared_cache = false;  // See holds_cache().
  placement::PlacementOptions placement;
  std::vector<placement::ServerOptions> servers;  // In configuration order.

  std::uint32_t server_connections = 1;  // Links per backend and worker.
  bool preconnect = false;
  bool tcpkeepalive = true;
  std::optional<base::Millis> timeout;  // From queuing to the reply's last byte; none: no limit.
  base::Millis connect_timeout{1000};
  std::optional<base::Millis> queue_timeout;  // The wait for a connection; none: `timeout`.
  std::optional<base::Millis> stall_timeout;  // A reply this late closes its link (see link.cc).
  base::Millis restart_wait{1000};            // How long calls wait for a lost server to return.
  base::Millis idle_check{30000};  // A link idle for this long is checked before use; 0: never.

  std::uint32_t retries = 1;  // Per call.
  bool retry_reads = true;
  RetryWrites retry_writes = RetryWrites::Off;
  std::uint32_t retry_budget = 10;  // The percentage of requests that may be retried.

  std::uint32_t max_inflight = 1024 * 16;                   // Calls per link.
  std::uint64_t max_queue_bytes = std::uint64_t{32} << 20;  // Unsent bytes per link.
  std::uint32_t bulk_lanes = kUploadLinksMax;  // Links for large requests, per backend and worker.
  /// Whether large buffered requests (call::kApartBytesMin) use those links too. It is false for
  /// the store of a ring node, where a later write could overtake one whose reply is not awaited.
  bool sends_large_apart = true;
  std::uint64_t reply_buffer = std::uint64_t{1} << 20;  // For a reply queued behind earlier ones.

  OnDown on_down = OnDown::Keep;
  GutterOptions gutter;
  bool has_breaker = false;        // Enables the circuit breaker (breaker.h).
  std::uint32_t connect_rate = 0;  // New connections a second, over all workers; 0: no limit.
  std::chrono::microseconds flush_delay{0};  // Between event-loop iterations, to batch I/O.
  std::uint32_t failure_limit = 3;           // Consecutive failures that mark a backend down.
  base::Millis retry_timeout{30000};         // How long it stays down before a health check.
  base::Millis check_interval{0};            // Between health checks; 0: only while it is down.
  base::Millis check_timeout{1000};          // For each health check.
  std::uint32_t rise = 2;                    // Consecutive passed checks that restore a backend.
  std::uint32_t fall = 3;                    // Consecutive failed checks that mark it down.
  OnReturn on_return = OnReturn::Serve;
  base::Millis return_hold{0};              // How long it must be healthy before it is used again.
  base::Millis backoff_min{50};             // The first reconnect delay, which doubles with jitter.
  base::Millis backoff_max{5000};           // The longest reconnect delay.
  base::Millis slow_client_timeout{10000};  // How long a stalled reader may block a link.
  /// The longest pause in a streamed value: from the client, and to the backend without `timeout`.
  base::Millis body_timeout{30000};

  std::optional<net::TlsOptions> tls;  // For connections to the servers; none: plain text.
  std::vector<ServerCredentials> credentials{};  // See server_credentials.h.

  OnPartial on_partial = OnPartial::Error;
  ErrorStyle error_style = ErrorStyle::Kvferry;
  RedisOptions redis;
  TopologyOptions topology;
  ReadOptions reads;
  DeleteLogOptions delete_log;
  DiversionOptions diversion;

  friend bool operator==(const PoolOptions&, const PoolOptions&) = default;
};

/// Returns whether any key of the pool may vanish at any time. Otherwise the pool holds data, which
/// kvferry never deletes, hides or diverts by itself.
inline bool holds_cache(const PoolOptions& options) {
  return options.protocol == Protocol::Memcached || options.is_declared_cache;
}

/// Returns whether workers may use a failed backend again as soon as it replies. Otherwise the
/// control thread decides when.
inline bool returns_by_itself(const PoolOptions& options) {
  return options.on_down == OnDown::Keep && options.on_return == OnReturn::Serve &&
         options.return_hold.count() == 0;
}

/// Returns whether another server or pool receives the keys of an ejected backend.
inline bool diverts_keys(const PoolOptions& options) {
  return options.on_down != OnDown::Keep && options.on_down != OnDown::Refuse;
}

/// Returns how long a server must have failed before its keys are diverted.
inline base::Millis diversion_delay(const PoolOptions& options) {
  return options.diversion.is_on() ? options.restart_wait : base::Millis(0);
}

}  // namespace kvferry::backend
