// RedisHost is the interface through which a Redis session reads and controls the process, for
// INFO, CONFIG, KVFERRY and similar commands. `asker` is always the client's listener.
//
// Threads: It is called on the client's worker. The implementation synchronises with other threads.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/clock.h"
#include "core/base/histogram.h"
#include "core/protocol/redis_commands/request.h"
#include "core/protocol/resp/reply_writer.h"
#include "proxy/front/reach.h"
#include "proxy/front/resp_options.h"

namespace kvferry::call {
struct Call;
class RedisLogins;
class Target;
}  // namespace kvferry::call

namespace kvferry::front {

class LaterReply;

/// Gives a Lua hook kvferry's own reply to a local command that the hook has intercepted.
class OwnAnswer {
 public:
  virtual std::uint64_t client_id() const = 0;
  virtual const redis::Command& command() const = 0;
  /// Appends the reply in the client's protocol version. Returns false if the command defers its
  /// reply or changes the connection.
  virtual bool append_to(std::string& reply) = 0;

 protected:
  ~OwnAnswer() = default;
};

class RedisHost {
 public:
  using Args = std::span<const std::string_view>;
  using Settings = std::vector<std::pair<std::string, std::string>>;

  /// Appends the INFO sections in `names`, or the default sections if it is empty. They name only
  /// pools within `reach`.
  virtual void info(const RespOptions& asker, const Reach& reach, Args names, std::string& out) = 0;
  /// Returns the settings for CONFIG GET, with names in lower case.
  virtual Settings settings(const RespOptions& asker) = 0;
  /// Applies all `changes` of CONFIG SET, or none. Their names are in lower case. Returns the error
  /// text, or an empty string.
  virtual std::string change_settings(const RespOptions& asker, const Settings& changes) = 0;
  /// Runs CONFIG RESETSTAT.
  virtual void reset_statistics() = 0;

  struct CommandLatency {
    std::string_view command;
    base::HistogramSum latency;
  };
  /// Returns the latencies of each command answered since the last reset, sorted by name.
  virtual std::vector<CommandLatency> latencies() = 0;
  /// Runs a KVFERRY command, whose `args` begin with the subcommand. The result goes to `reply`
  /// later, encoded in `version`.
  virtual void operate(Args args, resp::Version version,
                       const std::shared_ptr<LaterReply>& reply) = 0;
  /// Sends `request` to the backend named `label` or "pool/label". `call` gets the reply, or an
  /// error if there is no such backend within `reach`.
  virtual void ask_backend(const RespOptions& asker, const Reach& reach, std::string_view label,
                           call::Call& call, const redis::Request& request) = 0;
  /// Sends `request` to the listener's own pool, past any ring or script. Returns false, and leaves
  /// `call` alone, if there is no such pool.
  virtual bool ask_pool(const RespOptions& /*asker*/, call::Call& /*call*/,
                        const redis::Request& /*request*/) {
    return false;
  }
  /// Returns whether the listener belongs to a ring whose store is exactly one Redis server.
  virtual bool has_sole_store_server(const RespOptions& /*asker*/) { return false; }
  /// Sends the RESP2 `request` to that server. Requires has_sole_store_server().
  virtual void ask_store_server(const RespOptions& /*asker*/, call::Call& /*call*/,
                                std::string_view /*request*/) {}
  /// Calls `done` with the INFO keyspace lines of the backends, for RespOptions::sums_keyspace.
  /// Returns false, and never calls `done`, if there are no backends.
  virtual bool count_keys(const RespOptions& /*asker*/,
                          // NOLINTNEXTLINE(performance-unnecessary-value-param): others keep it
                          std::function<void(std::string_view lines)> /*done*/) {
    return false;
  }
  /// Returns the target for RespOptions::slow_commands, or null if they use the ordinary target.
  virtual call::Target* slow_lane(const RespOptions& /*asker*/) { return nullptr; }
  /// Returns the authenticator for RespOptions::passes_logins, or null if the pool is gone.
  virtual call::RedisLogins* logins(const RespOptions& /*asker*/) { return nullptr; }
  /// Reports that `client` is closed because it has left too much output unread.
  virtual void on_output_limit(std::string_view /*client*/, std::size_t /*unread_bytes*/) {}
  /// Writes a warning about a request of `client` to the log.
  virtual void warn(std::string_view /*client*/, std::string_view /*message*/) {}
  /// Returns whether this ring node holds one of the replicas of `key`.
  virtual bool owns_key(std::string_view /*key*/) { return true; }
  /// Returns whether this ring node's replicas have been up to date, and have needed no repair,
  /// from `time` until now.
  virtual bool has_been_steady_since(base::SteadyTime /*time*/) { return true; }
  /// Returns the script that this ring node knows by `digest`, or null.
  virtual std::shared_ptr<const std::string> find_script(std::string_view /*digest*/) {
    return nullptr;
  }
  /// Makes a script known to the ring, as EVAL does.
  virtual void keep_script(std::string_view /*body*/) {}
  /// Returns the slot of `key` in a Redis Cluster.
  virtual std::uint16_t key_slot(std::string_view key) = 0;
  /// Makes `own` available to scripts until this is called with null.
  /// `own` must stay valid until then.
  virtual void lend(OwnAnswer* /*own*/) {}

 protected:
  ~RedisHost() = default;
};

}  // namespace kvferry::front
