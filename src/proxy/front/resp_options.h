// RespOptions configures how a listener serves Redis clients.
//
// Threads: These are plain values.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/acl/command_rules.h"
#include "core/acl/password.h"
#include "core/base/clock.h"
#include "core/protocol/redis_commands/extra_commands.h"
#include "core/protocol/resp/request_parser.h"
#include "proxy/front/output_limit.h"

namespace kvferry::front {

class ClusterEmulation;

/// The default size limit of a request that cannot be streamed, and so must be buffered.
inline constexpr std::uint64_t kGatherBytesMaxDefault = std::uint64_t{512} << 20;

/// Selects where the commands between MULTI and EXEC are queued.
enum class TransactionMode : std::uint8_t {
  Buffered,  // The proxy queues them, and sends them all at EXEC.
  Session,   // The backend queues them, on a connection reserved for the client.
  Off,       // MULTI and WATCH are refused.
};

struct TransactionOptions {
  TransactionMode mode = TransactionMode::Buffered;
  std::uint32_t commands_max = 100'000'000;
  std::uint64_t bytes_max = std::uint64_t{64} << 20;  // For its commands, and for WATCH requests.
  std::string_view bytes_setting = "txn_max_bytes";   // What sets bytes_max, for errors.
  /// Queued commands and watches are dropped when the client is idle for this long, if it is set.
  std::optional<base::Millis> idle_max = base::Millis(60'000);
};

/// The default time within which a client must log in, if a login is required.
inline constexpr base::Millis kHandshakeTimeoutDefault{10'000};

/// The listener's command rules, which apply whatever a client's ACL rules are.
struct CommandLimits {
  acl::CommandRules denied;  // No client may run these.
  acl::CommandRules open;    // Administrative commands that every client may run.

  friend bool operator==(const CommandLimits&, const CommandLimits&) = default;
};

/// Selects the reply to HELLO 3 on a listener without RESP3.
enum class HelloRefusal : std::uint8_t {
  NoProto,         // Like a server that supports only RESP2.
  UnknownCommand,  // Like a server that predates HELLO.
};

/// Says what checks the commands that a restricted client's script calls.
enum class ScriptChecker : std::uint8_t {
  Store,   // kvferry's own store, which runs the script.
  Script,  // The script itself (core/acl/script_check.h).
  Nobody,  // The script is refused.
};

/// The node that a ring's `primary_listen` claims to follow.
struct ShownPrimary {
  std::string host = "?";
  std::uint16_t port = 0;  // It is 0 while no node is named.

  friend bool operator==(const ShownPrimary&, const ShownPrimary&) = default;
};

struct RespOptions {
  /// A client whose first byte is '*' is served as a Redis client.
  bool is_served = false;
  /// Every client is served as a Redis client, unless it opens with memcached's binary protocol.
  /// This allows inline requests.
  bool is_only = false;
  resp::ParserLimits parser;
  std::uint64_t gather_bytes_max = kGatherBytesMaxDefault;
  std::string_view gather_setting = "a fixed limit";  // What sets gather_bytes_max, for errors.
  std::uint32_t databases = 16;
  /// Unknown commands go to the target, which takes their first argument as the key.
  bool passes_unknown = true;
  /// Commands in addition to the built-in table. It may be null.
  std::shared_ptr<const redis::ExtraCommands> extra_commands{};
  /// A large value of a single-key command is forwarded as it arrives.
  bool streams_values = true;
  TransactionOptions transactions;
  OutputLimits output_limits{};
  /// Replaces the default user's passwords on this listener, like twemproxy's redis_auth.
  std::optional<acl::PasswordHash> password{};
  /// While `password` is being rotated, the one before it logs in too.
  std::optional<acl::PasswordHash> previous_password{};
  /// The backends authenticate the clients and check their permissions.
  bool passes_logins = false;
  /// These commands use separate backend connections. It may be null.
  std::shared_ptr<const acl::CommandRules> slow_commands{};
  /// INFO asks the backends for their key counts and reports the sum.
  bool sums_keyspace = false;
  std::shared_ptr<const CommandLimits> limits{};  // It may be null.
  base::Millis handshake_timeout = kHandshakeTimeoutDefault;
  bool speaks_version_three = true;
  HelloRefusal hello_refusal = HelloRefusal::NoProto;
  /// Marks, by id, the local commands that go to the target instead. It may be null.
  std::shared_ptr<const std::vector<bool>> hooked{};
  /// The pool behind the listener, or empty for the embedded store.
  std::string pool;
  /// Routes or scripts decide where each command goes.
  bool is_routed = false;
  /// The listener belongs to a ring, and `pool` is the store of this node.
  bool is_ring = false;
  /// The process is a node of a ring, whichever pool this listener serves.
  bool is_on_ring_node = false;
  ScriptChecker script_checker = ScriptChecker::Store;
  /// After a refused SELECT, commands run in the previous database, as they do in Dynomite.
  bool ignores_refused_select = false;
  /// The listener serves the store of this process's ring node directly, without replication.
  bool bypasses_ring = false;
  /// The listener is a ring's `primary_listen`, whose role Service::set_role() changes.
  bool reports_role = false;
  /// The listener is a ring's `cluster_listen`, whose `cluster` Service::set_cluster() changes.
  bool is_cluster_port = false;
  /// If this is set, the listener calls itself a replica, although it accepts writes.
  std::optional<ShownPrimary> replica_of{};
  /// `pool` is a durable store.
  bool is_durable = false;
  /// It is set for a ring with convergence over Redis servers: their number for database 0.
  std::optional<std::uint32_t> store_db_base{};
  std::uint32_t store_version_db = 0;
  /// `pool` consists of Redis servers.
  bool has_servers = false;
  /// If this is set, the listener emulates a Redis Cluster instead of a single server.
  std::shared_ptr<const ClusterEmulation> cluster;
  // The server name and version that clients are shown.
  std::string server_name = "redis";
  std::string server_version = "7.0.15";
  base::Seconds idle_timeout{0};  // ServiceOptions::idle_timeout, for CONFIG GET.

  /// Whether the embedded store holds all data of this listener.
  bool serves_store() const noexcept { return pool.empty() && !is_routed; }
  /// Whether the data is in the embedded store, or in a ring of such stores or of memcached
  /// servers.
  bool serves_cache() const noexcept {
    return serves_store() || (is_ring && !is_durable && !has_servers);
  }
  /// Whether the operator has put a pool or routes behind this listener. Only then may a reply
  /// speak of a proxy, a pool or its backends.
  bool is_proxy() const noexcept { return !is_ring && !is_durable && !serves_store(); }
};

}  // namespace kvferry::front
