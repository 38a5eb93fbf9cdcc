// RedisServerInfo: tracks the versions of a Redis pool's servers, their commands that kvferry's
// table lacks, and their restarts.
//
// It sends INFO to each server that is new, has moved or has lost a connection, and to all while
// clients read the fields on which they agree (pool::AgreedInfo). For a version or a set of modules
// that it has not seen, it also sends COMMAND. With `sync_functions`, it copies another server's
// functions to a restarted one, with FUNCTION DUMP and FUNCTION RESTORE. The source is the first
// server that has any, and servers that have not restarted themselves come first.
//
// It queries a few servers at a time, and retries with backoff. If a server refuses a command, the
// pool works without that information.
//
// Threads: Only the control thread may use it.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "config/model.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/net/loop.h"
#include "core/net/timer.h"
#include "core/protocol/redis_commands/extra_commands.h"
#include "proxy/backend/backoff.h"
#include "proxy/backend/command_connection.h"
#include "proxy/front/resp_options.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::runtime {

/// A server's version: "7.0.15" is {7, 0, 15}.
using ServerVersion = std::vector<std::uint32_t>;
/// Ignores a suffix such as "-rc1". Returns nothing unless each dotted part begins with a number.
std::optional<ServerVersion> parse_server_version(std::string_view text);

class RedisServerInfo {
 public:
  static constexpr base::Millis kRetryMin{1000};
  static constexpr base::Millis kRetryMax{30000};
  /// With `sync_functions`, servers are queried at this interval to detect the restart of an idle
  /// one.
  static constexpr base::Millis kRound{10000};
  /// Otherwise they are queried at this interval, because MODULE LOAD closes no connection.
  static constexpr base::Millis kSlowRound{60000};
  /// The agreed fields of INFO are renewed at this interval, if a client has read them.
  static constexpr base::Millis kRenewalInterval{5000};

  /// The references must outlive this object. `on_news` is called when the result of describe()
  /// changes, but never from within follow().
  struct Context {
    net::Loop& loop;
    base::Log& log;
    redis::ExtraCommandTable& extra_table;
    std::function<void()> on_news;
    /// Receives the mode that a server reports: standalone, cluster or sentinel. It may be empty.
    std::function<void(const std::string& label, std::string_view mode)> on_mode{};
  };

  explicit RedisServerInfo(Context context) : context_(std::move(context)) {}
  RedisServerInfo(const RedisServerInfo&) = delete;
  RedisServerInfo& operator=(const RedisServerInfo&) = delete;

  /// Values from the configuration take precedence over those that servers report.
  void configure(const config::RedisClientOptions& clients);
  /// Adopts the pool's current servers, and queries those that are new or have moved.
  void follow(const std::shared_ptr<const pool::PoolSnapshot>& snapshot);
  /// A worker has lost a connection to the server, or has failed to connect.
  void on_failed(const std::string& label);
  /// Fills in the version that clients see, and the servers' additional commands.
  void describe(front::RespOptions& options) const;
  /// Returns the definitions of those commands, in the order of their precedence.
  std::vector<redis::CommandDefinition> definitions() const;

 private:
  /// A server's version, and the lines of its INFO that name further versions and its modules.
  using Program = std::pair<ServerVersion, std::string>;
  using Command = std::initializer_list<std::string_view>;
  /// Receives the whole replies, or an empty text if the connection has failed.
  using Outcome = std::function<void(const std::string& reply)>;

  struct Server {
    explicit Server(RedisServerInfo& owner_in)
        : owner(owner_in), timer(net::Timer::Callback::to<&Server::on_timer>(this)) {}
    void on_timer() { owner.look(*this); }
    void on_failure(const base::Error& /*error*/) { std::exchange(outcome, nullptr)({}); }

    RedisServerInfo& owner;
    std::string label;
    net::Address address;
    std::size_t index = 0;  // In the snapshot.
    ServerVersion version;  // Empty until the server reports it.
    Program program;
    std::string run_id;               // Changes at every restart.
    bool is_due = false;              // It is to be queried as soon as possible.
    bool has_joined = false;          // It joined later, so it may lack functions.
    bool has_functions = false;       // It lacks no functions, as far as is known for `run_id`.
    std::deque<std::string> sources;  // The labels of the servers still to ask for functions.
    bool has_missed_source = false;   // One of them has not answered.
    std::optional<pool::InfoValues> info;  // Unset until it has answered.
    backend::Backoff backoff{kRetryMin, kRetryMax};
    net::Timer timer;  // Until the next query.
    std::unique_ptr<backend::CommandConnection> inquiry;
    Outcome outcome;  // Receives the result of `inquiry`, and replaces or resets it.
  };

  void ask_soon(Server& server, base::Millis wait);
  void wait_for(Server& server, base::Millis time);
  void look(Server& server);
  /// Sends `commands` to `target` on a new connection, which becomes the inquiry of `server`.
  void ask(Server& server, const Server& target, std::initializer_list<Command> commands,
           Outcome outcome);
  void on_info(Server& server, std::string_view reply);
  void learn_commands(Server& server, std::string_view reply);
  Server* find(const std::string& label) const;
  /// Whether the server lacks functions, and has no primary from which to replicate them.
  bool needs_functions(const Server& server) const;
  void copy_functions(Server& to);
  void ask_next_source(Server& to);
  void on_dump(Server& to, const std::string& source, std::string_view replies);
  void restore_functions(Server& to, std::string_view dump);
  /// Called when `server` has answered all queries.
  void rest(Server& server);
  void refresh();
  void publish_agreed_info();
  void renew_agreed_info();
  ServerVersion find_lowest() const;
  /// Calls `on_news` if the lowest version has changed.
  void compare_versions();
  bool syncs_functions() const { return snapshot_->options.redis.syncs_functions; }

  Context context_;
  std::shared_ptr<const pool::PoolSnapshot> snapshot_;
  std::vector<std::unique_ptr<Server>> servers_;
  std::multimap<std::string, std::size_t> by_label_;  // Indexes into servers_.
  config::RedisClientOptions clients_;
  std::map<Program, std::vector<redis::CommandDefinition>> learned_;
  std::shared_ptr<const redis::ExtraCommands> commands_;
  ServerVersion lowest_;  // Empty until a server reports its version.
  net::Timer renewal_timer_{net::Timer::Callback::to<&RedisServerInfo::renew_agreed_info>(this)};
  std::uint64_t random_state_ = 1;
  std::size_t asking_ = 0;  // Queries in flight.
  bool is_first_round_ = true;
};

}  // namespace kvferry::runtime
