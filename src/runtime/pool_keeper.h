// PoolKeeper: control's side of one pool: what its names resolve to, which backends are down, and
// the snapshot that follows.
//
//   worker: failure limit reached --> on_down() -----+
//   checks every check_interval --fall bad ones------+--> snapshot without it
//                                                              |
//   snapshot with it <-- (flushed, where that is wanted) <-- well for long enough
//   (backend::ServerWatch)
//
// Under `on_down: keep` and `on_return: serve` workers find out by themselves when a server is
// back; checks only tell them earlier.
//
// A server whose name has no address is down. When a server gets a new address, from DNS or from an
// AddressSearch, the failures of the old one no longer count against it.
//
// Threads: control.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "backend/address_search.h"
#include "backend/probe.h"
#include "backend/server_watch.h"
#include "base/log.h"
#include "base/result.h"
#include "net/dns_tracker.h"
#include "net/loop.h"
#include "net/resolver.h"
#include "net/timer.h"
#include "pool/redis/pubsub/subscription_counts.h"
#include "pool/snapshot.h"

namespace kvferry::runtime {

class PoolKeeper {
 public:
  /// What control lends its keepers; all of it outlives them. `publish` sends the snapshots of all
  /// pools to the workers, and `publish_soon` does so once for a batch of changes.
  struct Context {
    net::Loop& loop;
    net::Resolver& resolver;
    base::Log& log;
    std::function<void()> publish;
    std::function<void()> publish_soon;
    net::TlsMonitor* tls_monitor = nullptr;
  };

  /// `before` is the keeper of the same pool in the configuration so far, or null: kept servers
  /// keep address and health.
  static base::Result<std::unique_ptr<PoolKeeper>> make(const Context& context,
                                                        const backend::PoolOptions& options,
                                                        const PoolKeeper* before);
  PoolKeeper(const PoolKeeper&) = delete;
  PoolKeeper& operator=(const PoolKeeper&) = delete;

  /// Starts looking up names, and lets its limits hold. Not part of make(): a configuration that is
  /// refused must ask nobody and change nothing.
  void start();
  /// Returns true while the first lookup of a backend's name has no outcome.
  bool is_resolving() const;
  /// Returns the current state of the pool. The first call after a change builds the snapshot, so
  /// any number of changes before that cost one placement.
  const std::shared_ptr<const pool::PoolSnapshot>& snapshot() const;
  const backend::PoolOptions& options() const { return options_; }
  /// How often the backend called `label` was ejected.
  std::uint64_t ejections(const std::string& label) const;
  /// Returns when that backend was last ejected, or the epoch if it never was.
  base::WallTime ejected_at(const std::string& label) const;

  /// An operator takes the backend called `label` out of use, whatever its health: it gets no new
  /// requests, and those that it has may end for `grace`. False: there is none of that name.
  bool take_out(const std::string& label, base::Millis grace);
  /// Lets it back into use.
  bool let_in(const std::string& label);

  /// A worker saw the failure that took a backend down.
  void on_down(const std::string& label);
  /// A connection failed: its name may mean another address now.
  void on_failed(const std::string& label);

 private:
  struct Server {
    Server(PoolKeeper& keeper_in, const backend::ServerWatch::Rules& rules)
        : keeper(keeper_in),
          watch(rules),
          timer(net::Timer::Callback::to<&Server::on_timer>(this)),
          grace_timer(net::Timer::Callback::to<&Server::on_grace_timer>(this)) {}
    void on_grace_timer() { keeper.cut(*this); }
    void on_timer() { keeper.probe(*this); }

    PoolKeeper& keeper;
    std::size_t index = 0;
    net::Address address;
    std::vector<net::Address> addresses;  // All addresses of its name; empty unless it has a name.
    std::shared_ptr<backend::BackendHealth> health;
    backend::ServerWatch watch;
    net::Timer timer;                      // Until the next check.
    net::Timer grace_timer;                // Until what it still has is given up.
    std::unique_ptr<net::DnsTracker> dns;  // Null unless the host is a name.
    std::unique_ptr<backend::AddressSearch> search;
    std::unique_ptr<backend::Probe> prober;
    std::unique_ptr<backend::Probe> flusher;
    std::uint64_t ejections = 0;
    base::WallTime ejected_at{};
  };

  PoolKeeper(Context context, backend::PoolOptions options)
      : context_(std::move(context)), options_(std::move(options)) {}

  /// What a reload must not forget of a server that stays.
  static void take_over(Server& server, const placement::ServerOptions& options,
                        const PoolKeeper& before);
  base::Result<void> open_tls();
  base::Result<void> fill_servers(const PoolKeeper* before);
  base::Result<void> make_snapshot() const;
  /// An operator's change reaches the workers before the reply to the command does.
  void publish_now();
  void publish_soon();
  void on_resolved(Server& server, const base::Result<net::Resolution>& answer);
  void search_addresses(Server& server);
  void on_moved(Server& server);
  void on_down(Server& server);
  backend::ServerWatch::Rules rules() const;
  bool has_fallen(const Server& server) const;
  void await_check(Server& server);
  void eject(Server& server);
  void cut(Server& server);
  void probe(Server& server);
  void on_probed(Server& server, bool is_well);
  void flush(Server& server);
  void on_flushed(Server& server, bool is_done);
  void bring_back(Server& server);
  void report(const Server& server, base::LogLevel level, std::string_view what) const;
  Server* find(const std::string& label);

  Context context_;
  backend::PoolOptions options_;
  net::TlsContextPtr tls_;
  std::shared_ptr<backend::ConnectRate> connect_rate_;
  std::shared_ptr<pool::RedisShared> redis_;                       // Of Redis servers.
  std::shared_ptr<pool::SharedSubscriptionCounts> subscriptions_;  // Of a Redis pool.
  std::vector<std::unique_ptr<Server>> servers_;
  // snapshot() keeps these up to date.
  mutable std::shared_ptr<const pool::PoolSnapshot> snapshot_;
  mutable std::vector<bool> is_live_;  // The servers in the placement of snapshot_.
  mutable bool is_snapshot_stale_ = false;
};

}  // namespace kvferry::runtime
