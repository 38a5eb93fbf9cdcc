// RespOptions: what a listener offers to clients of Redis.
//
// Threads: plain values.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "acl/command_rules.h"
#include "acl/password.h"
#include "base/clock.h"
#include "front/output_limit.h"
#include "protocol/redis_commands/extra_commands.h"
#include "protocol/resp/request_parser.h"

namespace kvferry::front {

class ClusterFace;

/// Bytes of a request that is kept whole because nobody takes it in pieces.
inline constexpr std::uint64_t kGatherBytesMaxDefault = std::uint64_t{512} << 20;

/// Who queues the commands between MULTI and EXEC.
enum class TransactionMode : std::uint8_t {
  Buffered,  // The session, which sends them all at EXEC.
  Session,   // The server, on a connection that is the client's meanwhile.
  Off,       // Nobody: MULTI and WATCH are refused.
};

struct TransactionOptions {
  TransactionMode mode = TransactionMode::Buffered;
  std::uint32_t commands_max = 10'000;
  std::uint64_t bytes_max = std::uint64_t{64} << 20;  // Of its commands; and of what is watched.
  /// What was queued, or watched, is dropped when the client is silent for so long; none: never.
  std::optional<base::Millis> idle_max = base::Millis(60'000);
};

/// How long a client may take to log in, where it has to.
inline constexpr base::Millis kHandshakeTimeoutDefault{10'000};

/// What a listener lets its clients run, whatever the rules of their users say.
struct CommandLimits {
  acl::CommandRules denied;  // Nobody may run these.
  acl::CommandRules open;    // Commands for administrators that everybody may run.

  friend bool operator==(const CommandLimits&, const CommandLimits&) = default;
};

/// What a client is told that asks for version 3 where it is not spoken.
enum class HelloRefusal : std::uint8_t {
  NoProto,         // As a server that knows version 2 only.
  UnknownCommand,  // As a server from before HELLO.
};

struct RespOptions {
  /// A client whose first byte is '*' speaks the Redis protocol.
  bool is_served = false;
  /// Every client does, unless its first byte is that of memcached's binary protocol: inline
  /// requests are understood.
  bool is_only = false;
  resp::ParserLimits parser;
  std::uint64_t gather_bytes_max = kGatherBytesMaxDefault;
  std::uint32_t databases = 16;
  /// Commands that the table does not have go to the target, which takes their first argument for a
  /// key.
  bool passes_unknown = true;
  /// Commands beside those of the table; null: none.
  std::shared_ptr<const redis::ExtraCommands> extra_commands{};
  /// A value of a command with one key is passed on while it comes.
  bool streams_values = true;
  TransactionOptions transactions;
  OutputLimits output_limits{};
  /// What the default user logs in with here, instead of its own passwords (twemproxy's
  /// redis_auth).
  std::optional<acl::PasswordHash> password{};
  /// The servers judge who clients are, and what they may do there.
  bool passes_logins = false;
  /// They take long, and go over connections of their own; null: none do.
  std::shared_ptr<const acl::CommandRules> slow_commands{};
  /// INFO tells how many keys the servers have, which they are asked for.
  bool sums_keyspace = false;
  std::shared_ptr<const CommandLimits> limits{};  // Null: there are none.
  base::Millis handshake_timeout = kHandshakeTimeoutDefault;
  bool speaks_version_three = true;
  HelloRefusal hello_refusal = HelloRefusal::NoProto;
  /// Commands, by id, that the target answers although the session could; null: there are none.
  std::shared_ptr<const std::vector<bool>> hooked{};
  /// The pool behind the listener; empty: the embedded store.
  std::string pool;
  /// Routes or scripts decide where each command goes.
  bool is_routed = false;
  /// The listener belongs to a ring, and `pool` is the store of this node.
  bool is_ring = false;
  /// Operators may ask single servers.
  bool has_servers = false;
  /// It stands in for a Redis Cluster; null: for a single server.
  std::shared_ptr<const ClusterFace> cluster;
  // What clients read of the server that they think they talk to.
  std::string server_name = "redis";
  std::string server_version = "7.0.15";
  base::Seconds idle_timeout{0};  // ServiceOptions::idle_timeout, for CONFIG GET.

  /// Whether the embedded store holds all data of this listener.
  bool serves_store() const noexcept { return pool.empty() && !is_routed; }
};

}  // namespace kvferry::front
