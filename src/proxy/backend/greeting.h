// Greeting: the login and other commands that a new connection sends first, and the rules for their
// replies. A memcached server gets only a login, if the pool has one. A Redis server gets these:
//
//   AUTH [user] password    if the pool has a password
//   HELLO 3                 on RESP3 connections
//   SELECT n                unless n is 0
//   READONLY                for reads from a replica of a Redis Cluster
//   INFO replication        for reads from any replica, which may have restarted without data
//   INFO server             with `on_return: flush`, to notice a restart
//   PING                    after the server was lost, or the connection was idle for long
//
// AUTH comes first, so that the login also works on servers before 6.0, which lack HELLO. Such a
// connection stays in RESP2, which RESP3 clients can read.
//
// Errors:  refusal texts are constants, because the server's error may hold what clients must not
// see.
// Threads: values and pure functions.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/protocol/resp/reply_writer.h"
#include "proxy/backend/options.h"

namespace kvferry::backend {

struct Greeting {
  enum class Step : std::uint8_t {
    Auth,
    Hello,
    Select,
    Readonly,
    Replication,
    Run,
    Ping,
    MemcachedLogin,
    MemcachedCheck,  // kLoginCheck.
  };
  static constexpr std::size_t kStepsMax = 6;

  /// Returns the commands, with the password as it is now.
  std::string bytes() const;

  // The first step sends these two, if it is a login.
  std::string user;
  Password password;
  std::string after_login;  // The commands of the other steps.
  std::array<Step, kStepsMax> steps{};
  std::uint8_t step_count = 0;  // Each step has one reply.
  /// The server's generation. It is not sent, but a connection ends when its greeting is outdated.
  std::uint32_t generation = 0;

  bool empty() const noexcept { return step_count == 0; }
  friend bool operator==(const Greeting&, const Greeting&) = default;
};

/// `database` is the number on the backend, which includes db_base.
Greeting redis_greeting(const RedisOptions& options, resp::Version version, std::uint32_t database);

/// Returns the login for a memcached server that was started with -Y. It is empty without a
/// password.
Greeting memcached_greeting(const RedisOptions& options);

/// A memcached server that wants a login refuses this request, and any other answers with a miss.
/// It is a get, because some proxies close the connection on `version`.
inline constexpr std::string_view kLoginCheck = "get kvferry:login\r\n";

/// Whether a memcached server that wants a login could take `request` for one. A login is a `set`
/// whose value is "USER PASSWORD".
bool resembles_memcached_login(std::string_view request) noexcept;

/// Appends READONLY, without which a cluster's replica redirects every read to its primary.
void add_readonly(Greeting& greeting);

/// Appends the check that the server is a replica with its primary's data. A server that refuses
/// INFO passes it.
void add_replica_check(Greeting& greeting);

/// Whether `info`, the text of INFO replication, describes a replica that holds a whole copy of a
/// primary's data. That copy may be old, because the link to the primary may be down.
bool has_primary_data(std::string_view info) noexcept;

/// Returns a hash of the `run_id` in `info`, the text of INFO, or 0 if it has none.
std::uint64_t run_of(std::string_view info) noexcept;

/// Why a server's reply to the greeting ends the connection.
enum class GreetingRefusal : std::uint8_t {
  None,
  Connection,   // The server accepts no more clients, or none from this address.
  NotReady,     // The server has no data to serve yet.
  NotInSync,    // The server may be healthy, but it must serve no reads as a replica.
  Credentials,  // The user name or password is wrong or missing.
  Permission,   // The user may not run a command of the greeting.
  Database,
  Version,
};

/// Classifies the reply to `step`, which begins with `line`.
GreetingRefusal greeting_refusal(Greeting::Step step, std::string_view line) noexcept;

/// Classifies `error`, the reply to a client's request. It refuses the whole connection when the
/// greeting was too short to find that out, as it is in a pool without a password.
GreetingRefusal connection_refusal(std::string_view error) noexcept;

/// Whether `reply` shows that a memcached server wants a login, or has rejected one.
bool is_memcached_login_error(std::string_view reply) noexcept;

/// Returns the words for `refusal` in errors and logs.
std::string_view refusal_text(GreetingRefusal refusal) noexcept;

/// The shortest wait before reconnecting to a backend that has refused the credentials.
inline constexpr base::Millis kCredentialsRetryMin{5000};

/// Whether the server will keep refusing until its configuration or ours changes.
constexpr bool is_lockout(GreetingRefusal refusal) noexcept {
  return refusal == GreetingRefusal::Credentials || refusal == GreetingRefusal::Permission ||
         refusal == GreetingRefusal::Database;
}

}  // namespace kvferry::backend
