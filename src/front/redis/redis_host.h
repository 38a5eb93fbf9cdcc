// RedisHost: what the process tells clients of Redis about itself, and does for their operators.
//
// Threads: the worker whose clients ask; what it says about other threads is its own care.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/histogram.h"
#include "front/resp_options.h"
#include "protocol/redis_commands/request.h"
#include "protocol/resp/reply_writer.h"

namespace kvferry::call {
struct Call;
class RedisLogins;
class Target;
}  // namespace kvferry::call

namespace kvferry::front {

class LaterReply;

/// What a session would answer itself to a request that scripts have taken from it.
class OwnAnswer {
 public:
  /// Whose request it is, and which command.
  virtual std::uint64_t client_id() const = 0;
  virtual const redis::Command& command() const = 0;
  /// Appends the reply, in the client's version of the protocol. False: this command is answered
  /// later, or does more than answer.
  virtual bool append_to(std::string& reply) = 0;

 protected:
  ~OwnAnswer() = default;
};

class RedisHost {
 public:
  using Args = std::span<const std::string_view>;
  using Settings = std::vector<std::pair<std::string, std::string>>;

  /// Appends what INFO tells a client of a listener with these options: the sections that `names`
  /// name, or the usual ones for none.
  virtual void info(const RespOptions& asker, Args names, std::string& out) = 0;
  /// What CONFIG GET may tell: names in small letters, and values.
  virtual Settings settings(const RespOptions& asker) = 0;
  /// CONFIG SET: takes all of `changes` (names in small letters) over, or none. Gives the error.
  virtual std::string change_settings(const RespOptions& asker, const Settings& changes) = 0;
  /// CONFIG RESETSTAT: what is counted for clients begins at 0 again.
  virtual void reset_statistics() = 0;

  struct CommandLatency {
    std::string_view command;
    base::HistogramSum latency;
  };
  /// Of each command that was answered since the last reset, by name.
  virtual std::vector<CommandLatency> latencies() = 0;
  /// What an operator has asked for with KVFERRY: `args` begin with the subcommand. The process
  /// does it in its own time and gives the reply, in `version`, to `reply`.
  virtual void operate(Args args, resp::Version version,
                       const std::shared_ptr<LaterReply>& reply) = 0;
  /// Sends `request` to the one server called `label`, or "pool/label"; `call` gets its answer, or
  /// an error when there is none of that name.
  virtual void ask_backend(const RespOptions& asker, std::string_view label, call::Call& call,
                           const redis::Request& request) = 0;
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
  /// Tells `done` the lines of INFO keyspace of the servers behind a listener with
  /// RespOptions::sums_keyspace. False: there are none, and it is told nothing.
  virtual bool count_keys(const RespOptions& /*asker*/,
                          // NOLINTNEXTLINE(performance-unnecessary-value-param): others keep it
                          std::function<void(std::string_view lines)> /*done*/) {
    return false;
  }
  /// Where slow requests go that clients of a listener with RespOptions::slow_commands send; null:
  /// where all others go.
  virtual call::Target* slow_lane(const RespOptions& /*asker*/) { return nullptr; }
  /// Who judges logins of a listener with RespOptions::passes_logins; null: its pool is gone.
  virtual call::RedisLogins* logins(const RespOptions& /*asker*/) { return nullptr; }
  /// The slot of `key` in a Redis Cluster.
  virtual std::uint16_t key_slot(std::string_view key) = 0;
  /// Scripts may ask for `own` until this is called with null.
  virtual void lend(OwnAnswer* /*own*/) {}

 protected:
  ~RedisHost() = default;
};

}  // namespace kvferry::front
