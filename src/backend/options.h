// What a pool is made of: servers, placement, limits and times. Filled by the config room, read by
// pools.
//
// Defaults are those of our own dialect; the config room sets those of other dialects
// (docs/configuration.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backend/topology_options.h"
#include "base/clock.h"
#include "net/tls_options.h"
#include "placement/placement_options.h"
#include "placement/server_options.h"

namespace kvferry::backend {

/// What happens to the keys of a backend that is down: nothing, all others share them, each goes to
/// the next backend that is up, and no other key moves, or another pool serves them meanwhile.
enum class OnDown : std::uint8_t { Keep, Rehash, Next, Pool };
/// What is done to a backend that was down before it is used again.
enum class OnReturn : std::uint8_t { Serve, Flush };
/// A multi-key get of which a part failed: one error line for all, an error line in place of the
/// part's keys, or misses.
enum class OnPartial : std::uint8_t { Error, Element, Null };
/// Which writes are sent again when nobody knows whether they have run.
enum class RetryWrites : std::uint8_t { Off, Idempotent };
/// Wording of errors that we make ourselves.
enum class ErrorStyle : std::uint8_t { Kvferry, Twemproxy };

/// What the servers of a pool speak.
enum class Protocol : std::uint8_t { Memcached, Redis };
/// Who judges the passwords of clients of Redis: kvferry, which logs in at the servers as itself,
/// or the servers, where each user has connections of its own.
enum class AuthMode : std::uint8_t { Proxy, Passthrough };
/// Which keys of one command live together: those of one backend, or those whose hashed parts are
/// equal, so that they still do when a backend is added.
enum class SameSlot : std::uint8_t { Backend, Strict };
/// Where a script without keys runs: on the first backend that is up, so that all of them meet, on
/// one after the other, on all of them, or nowhere.
enum class KeylessScripts : std::uint8_t { First, Any, All, Refuse };
/// What becomes of subscribed clients when messages may have been missed: their channels are asked
/// for again, or they are closed, so that they know.
enum class OnGap : std::uint8_t { Resubscribe, Disconnect };
/// Where a channel is subscribed: on all servers, or only on the one that PUBLISH sends it to.
enum class SubscribeOn : std::uint8_t { All, Owner };
/// Whether the subscribers of a worker share its connections to the servers, or each has its own.
enum class SubscriberConnections : std::uint8_t { Shared, Dedicated };
/// What the parenthesis at the end of an error line for clients of Redis tells.
enum class ErrorDetail : std::uint8_t { None, Pool, Full };

/// Which commands INFO latency counts together, and in which steps.
struct LatencyMonitor {
  std::string name;
  std::vector<std::string> commands;     // In turn: "get" or "all" adds, "-get" takes away.
  std::vector<std::uint32_t> bounds_us;  // Growing.

  friend bool operator==(const LatencyMonitor&, const LatencyMonitor&) = default;
};

/// What only pools of Redis servers have.
struct RedisOptions {
  std::string user;              // Empty: the default user.
  std::string password;          // Empty: connections do not authenticate. Never printed.
  std::uint32_t databases = 16;  // That clients may select.
  std::uint32_t db_base = 0;     // The backend's database for database 0 of clients.
  SameSlot same_slot = SameSlot::Backend;
  ErrorDetail error_detail = ErrorDetail::Pool;
  OnGap on_gap = OnGap::Resubscribe;
  SubscribeOn subscribe_on = SubscribeOn::All;
  SubscriberConnections subscriber_connections = SubscriberConnections::Shared;
  base::Millis broadcast_timeout{5000};                     // Start to the last part.
  std::uint64_t max_merge_bytes = std::uint64_t{64} << 20;  // Kept of one merged reply.
  std::uint32_t max_pins = 4096;  // Connections for one client each, per backend and worker.
  std::uint32_t max_blocked = 0;  // Those of them on which a client may wait; 0: all.
  std::vector<LatencyMonitor> latency_monitors{};  // Beside the one for all commands.
  std::uint32_t split_batch = 0;  // Keys of one part of a command that is split; 0: any number.
  bool splits_msetnx = false;     // MSETNX is split too, and no longer all or nothing.
  KeylessScripts keyless_scripts = KeylessScripts::First;
  std::uint64_t script_cache_bytes = std::uint64_t{16} << 20;  // Of scripts that are known by SHA1.
  bool syncs_functions =
      false;                 // A backend that joins, or comes back, gets the functions of others.
  bool serves_wait = false;  // WAIT asks the backends; else it is refused.
  base::Millis wait_max{1000};  // How long they may take for it.
  bool is_scan_strict = false;  // SCAN refuses cursors that were made for other backends.
  AuthMode auth_mode = AuthMode::Proxy;
  std::uint32_t max_user_lanes = 64;  // Users with connections at a time, per worker.
  bool is_of_client =
      false;  // `user` and `password` are a client's: redis_login.h. Not configured.
  std::vector<std::string> slow_commands{};       // They have links of their own.
  bool sums_keyspace = false;                     // INFO counts the keys of the backends.
  std::uint32_t tracking_table_keys = 1'000'000;  // Keys of CLIENT TRACKING, per worker.

  friend bool operator==(const RedisOptions&, const RedisOptions&) = default;
};

/// The pool that serves the keys of backends that are down, with OnDown::Pool.
struct GutterOptions {
  std::string pool;         // Its name; empty: there is none.
  base::Millis ttl{10000};  // What is written there lives no longer.

  friend bool operator==(const GutterOptions&, const GutterOptions&) = default;
};

/// Links for streamed requests, per backend and worker, unless the configuration says another
/// number; more such requests wait for one to be free.
inline constexpr std::uint32_t kUploadLinksMax = 8;

/// A pool as the data plane knows it; the configuration room fills in all defaults.
struct PoolOptions {
  std::string name;
  Protocol protocol = Protocol::Memcached;
  placement::PlacementOptions placement;
  std::vector<placement::ServerOptions> servers;  // In the order of the file.

  std::uint32_t server_connections = 1;  // Links per backend and worker.
  bool preconnect = false;
  bool tcpkeepalive = true;
  std::optional<base::Millis>
      timeout;  // From queued to the last byte of the reply; none: wait for ever.
  base::Millis connect_timeout{1000};
  std::optional<base::Millis> queue_timeout;  // To wait for a connection; none: as `timeout`.
  std::optional<base::Millis> stall_timeout;  // A reply may be so late before its link is closed;
                                              // none: see backend/link.cc.
  base::Millis restart_wait{1000};  // Calls wait for a server that was lost, no longer than this.
  base::Millis idle_check{30000};   // A link that was unused for so long is asked first; 0: never.

  std::uint32_t retries = 1;  // How often a call may be sent again.
  bool retry_reads = true;
  RetryWrites retry_writes = RetryWrites::Off;
  std::uint32_t retry_budget = 10;  // Percent of requests that may be sent again.

  std::uint32_t max_inflight = 1024 * 16;                   // Calls per link.
  std::uint64_t max_queue_bytes = std::uint64_t{32} << 20;  // Unsent bytes per link.
  std::uint32_t bulk_lanes = kUploadLinksMax;  // Links for large requests, per backend and worker.
  /// Whether large requests that came whole use them too (call::kApartBytesMin). Not of the store
  /// of a node: nobody waits for each copy of a write, so the next one would overtake it.
  bool sends_large_apart = true;
  std::uint64_t reply_buffer = std::uint64_t{1} << 20;  // Of a reply that has to wait for its turn.

  OnDown on_down = OnDown::Keep;
  GutterOptions gutter;
  bool has_breaker = false;        // A backend that fails often gets fewer calls: breaker.h.
  std::uint32_t connect_rate = 0;  // New connections a second, over all workers; 0: any number.
  std::chrono::microseconds flush_delay{0};  // Between two turns while calls are in flight.
  std::uint32_t failure_limit = 3;           // Failures in a row until a backend is down.
  base::Millis retry_timeout{30000};         // Down time before a probe.
  base::Millis check_interval{0};    // Between two questions of control; 0: only while it is down.
  base::Millis check_timeout{1000};  // For the answer to each.
  std::uint32_t rise = 2;            // Good answers in a row until a backend may be used again ...
  std::uint32_t fall = 3;            // ... and missing ones until it is down.
  OnReturn on_return = OnReturn::Serve;
  base::Millis return_hold{0};     // How long a backend has to be well before it is used again.
  base::Millis backoff_min{50};    // Reconnect back-off, doubled with jitter ...
  base::Millis backoff_max{5000};  // ... up to this.
  base::Millis slow_client_timeout{10000};  // A client that does not read may hold a link so long.
  base::Millis body_timeout{30000};  // Progress of a streamed value: from the client, and, where
                                     // there is no `timeout`, into the backend.

  std::optional<net::TlsOptions> tls;  // How connections to the servers speak; none: in clear.

  OnPartial on_partial = OnPartial::Error;
  ErrorStyle error_style = ErrorStyle::Kvferry;
  RedisOptions redis;  // Of Protocol::Redis only.
  TopologyOptions topology;
  ReadOptions reads;

  friend bool operator==(const PoolOptions&, const PoolOptions&) = default;
};

/// Whether workers may use a backend that was down as soon as it answers; else control decides
/// when.
inline bool returns_by_itself(const PoolOptions& options) {
  return options.on_down == OnDown::Keep && options.on_return == OnReturn::Serve &&
         options.return_hold.count() == 0;
}

}  // namespace kvferry::backend
