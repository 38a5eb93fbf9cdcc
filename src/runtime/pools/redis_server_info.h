// RedisServerInfo: what control knows of the servers of a pool of Redis: their versions, which of
// their commands kvferry does not have, and whether one was started anew.
//
//   server is new, moved, or was lost --> INFO server --> a version that nobody had --> COMMAND
//                                              \--> started anew, sync_functions --> the functions
//                                              of
//                                                   another: FUNCTION DUMP, FUNCTION RESTORE
//
// Servers are asked a few at a time; one that does not answer is asked again later, more and more
// rarely. What a server refuses to tell is done without.
// Threads:   control.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backend/backoff.h"
#include "backend/command_connection.h"
#include "base/clock.h"
#include "base/log.h"
#include "config/model.h"
#include "front/resp_options.h"
#include "net/loop.h"
#include "net/timer.h"
#include "pool/snapshot.h"
#include "protocol/redis_commands/extra_commands.h"

namespace kvferry::runtime {

/// A version as servers tell it: "7.0.15" is {7, 0, 15}.
using ServerVersion = std::vector<std::uint32_t>;
std::optional<ServerVersion> parse_server_version(std::string_view text);

class RedisServerInfo {
 public:
  static constexpr base::Millis kRetryMin{1000};
  static constexpr base::Millis kRetryMax{30000};
  /// With `sync_functions` servers are looked at so often, to see that one was started anew while
  /// nobody needed it.
  static constexpr base::Millis kRound{10000};

  /// What control lends it; all of it outlives this. `on_news` is called when describe() has
  /// something else to say, never from within follow().
  struct Context {
    net::Loop& loop;
    base::Log& log;
    redis::CommandShelf& shelf;
    std::function<void()> on_news;
    /// Receives the mode that a server reports: standalone, cluster or sentinel. It may be empty.
    std::function<void(const std::string& label, std::string_view mode)> on_mode{};
  };

  explicit RedisServerInfo(Context context) : context_(std::move(context)) {}
  RedisServerInfo(const RedisServerInfo&) = delete;
  RedisServerInfo& operator=(const RedisServerInfo&) = delete;

  /// What the configuration says goes before what servers tell.
  void configure(const config::RedisClientOptions& clients);
  /// The pool is this now: asks servers that are new, or elsewhere.
  void follow(const std::shared_ptr<const pool::PoolSnapshot>& snapshot);
  /// A worker has lost a connection to the server, or did not get one.
  void on_failed(const std::string& label);
  /// Fills in what clients are told of the servers, and the commands that they have.
  void describe(front::RespOptions& options) const;

 private:
  /// Receives the whole reply, or an empty text if the connection has failed.
  using Outcome = std::function<void(const std::string& reply)>;

  struct Server {
    explicit Server(RedisServerInfo& owner_in)
        : owner(owner_in), timer(net::Timer::Callback::to<&Server::on_timer>(this)) {}
    void on_timer() { owner.look(*this); }
    void on_failure(const base::Error& /*error*/) { std::exchange(outcome, nullptr)({}); }

    RedisServerInfo& owner;
    std::string label;
    net::Address address;
    std::size_t index = 0;       // In the snapshot.
    ServerVersion version;       // Empty: it has not told.
    std::string run_id;          // Another one each time it is started.
    bool is_due = false;         // It is to be asked as soon as it can be.
    bool has_joined = false;     // It was not there from the begin: it may lack functions.
    bool has_functions = false;  // It can give them to others.
    backend::Backoff backoff{kRetryMin, kRetryMax};
    net::Timer timer;  // Until it is asked, or asked again.
    std::unique_ptr<backend::CommandConnection> inquiry;
    Outcome outcome;  // Of `inquiry`. It replaces or resets that.
  };

  void ask_soon(Server& server, base::Millis wait);
  void wait_for(Server& server, base::Millis time);
  void look(Server& server);
  /// Sends one command to `target` on a new connection, which becomes the inquiry of `server`.
  void ask(Server& server, const Server& target, std::initializer_list<std::string_view> words,
           Outcome outcome);
  void on_info(Server& server, std::string_view reply);
  void learn_commands(Server& server, std::string_view reply);
  void copy_functions(Server& to);
  void restore_functions(Server& to, std::string_view dump);
  /// `server` has told all.
  void rest(Server& server);
  void refresh();
  ServerVersion find_lowest() const;
  /// Tells of news when the lowest version is another one now.
  void compare_versions();
  bool syncs_functions() const { return snapshot_->options.redis.syncs_functions; }

  Context context_;
  std::shared_ptr<const pool::PoolSnapshot> snapshot_;
  std::vector<std::unique_ptr<Server>> servers_;
  config::RedisClientOptions clients_;
  std::map<ServerVersion, std::vector<redis::CommandDefinition>> learned_;
  std::shared_ptr<const redis::ExtraCommands> commands_;
  ServerVersion lowest_;  // Empty: none has told.
  std::uint64_t random_state_ = 1;
  std::size_t asking_ = 0;  // Servers that are being asked.
  bool is_first_round_ = true;
};

}  // namespace kvferry::runtime
