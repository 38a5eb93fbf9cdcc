// ServerKeeper: the address and the health of one server of a pool.
//
//   worker: failure limit reached --> on_down() -----+
//   checks every check_interval --fall bad ones------+--> out of use
//                                                              |
//   in use <-- (deletes replayed) <-- (flushed) <-- healthy for long enough (backend::ServerWatch)
//
// Under `on_down: keep` and `on_return: serve` workers find out by themselves when a server is
// back; checks only tell them earlier. In a pool with replicas, some servers get no requests that
// would show their failure or their return, so the keeper checks them all.
//
// A server that requests have found down is checked until it answers. In a pool that diverts keys,
// all servers are checked, and one that others may have ejected is doubted (pool/diversion.h).
//
// With `on_return: flush`, the workers refuse a Redis server whose `run_id` has changed, until the
// keeper has flushed it.
//
// A server that has never answered is checked until it does, also without `check_interval`. After
// the first failure it is reported as down. It keeps its keys, because it may just be starting.
//
// A server whose name has no address is down. When a server gets a new address, from DNS or from an
// AddressSearch, the failures of the old one no longer count against it.
//
// Threads: control.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/result.h"
#include "core/net/dns_tracker.h"
#include "core/net/timer.h"
#include "proxy/backend/address_search.h"
#include "proxy/backend/failure_text.h"
#include "proxy/backend/health.h"
#include "proxy/backend/options.h"
#include "proxy/backend/probe.h"
#include "proxy/backend/server_watch.h"
#include "proxy/pool/snapshot.h"
#include "server/runtime/pools/keeper_context.h"

namespace kvferry::runtime {

class DeleteKeeper;

/// Why and since when a server is down.
struct Outage {
  std::string reason{};  // The latest failure, for operators. It never contains a secret.
  base::WallTime since{};
};

class ServerKeeper {
 public:
  /// The intervals between checks of a server that is up, and of one that is down, in a pool with
  /// replicas and without `check_interval`.
  static constexpr base::Millis kIdleCheckInterval{1000};
  static constexpr base::Millis kReturnCheckInterval{500};
  /// The interval between checks of a server that has never answered, in a pool without others.
  static constexpr base::Millis kSilentCheckInterval{1000};

  /// The references outlive the keeper.
  struct Pool {
    const KeeperContext& context;
    const backend::PoolOptions& options;
    const net::TlsContextPtr& tls;
  };

  /// `before` is the keeper of the same server before a reload, or null. A server without a host
  /// stands for an unknown primary, and is always down. A server with Discovery::Addresses is one
  /// address of its host: the one in its label.
  static base::Result<std::unique_ptr<ServerKeeper>> make(const Pool& pool,
                                                          placement::ServerOptions server,
                                                          const ServerKeeper* before);
  ServerKeeper(const ServerKeeper&) = delete;
  ServerKeeper& operator=(const ServerKeeper&) = delete;
  ~ServerKeeper();

  /// Uses the address of `other`, the same server in another pool, until its own lookup ends.
  void take_address(const ServerKeeper& other);
  /// The server is new to a pool that already places keys.
  void mark_as_joining() { may_be_absent_ = true; }
  /// The server gains keys of which it may hold old values. It gets no requests until it is empty.
  void flush_before_use();
  bool owes_flush() const { return debt_ != Debt::None; }
  /// Returns true during the first attempt at that flush, which ends with a publication.
  bool delays_snapshot() const { return debt_ == Debt::FirstAttempt && address_.is_set(); }
  /// Starts the name lookup and the health checks.
  void start();
  /// Takes the weight and the zone of a new layout. The host, port and name must be the same.
  void update(placement::ServerOptions server) { server_ = std::move(server); }

  const placement::ServerOptions& server() const { return server_; }
  /// The address is unset while the server's name has none.
  const net::Address& address() const { return address_; }
  const std::shared_ptr<backend::BackendHealth>& health() const { return health_; }
  /// Makes the server a shard's primary, which has logs if the pool needs them. `shard` is the
  /// shard's lasting name, or is empty. It fails only for a pool with a `delete_log`.
  base::Result<void> open_logs(const std::string& shard);
  /// `other` had the server's name at another address before a reload. Call it after open_logs().
  void succeed(const ServerKeeper& other);
  /// Makes it a replica.
  void close_logs();
  /// These return null if the server has no such logs.
  std::shared_ptr<backend::DeleteLog> delete_log() const;
  pool::PoolSnapshot::Leftovers leftovers() const;
  /// Returns whether the server has failed, as far as the checks of a diverting pool can tell.
  bool is_failing() const;
  /// Until then, other proxies may have diverted its keys although this one has not.
  base::SteadyTime doubted_until() const;
  /// Returns when it last passed a check before its latest outage, or the epoch.
  base::SteadyTime well_at() const { return well_at_; }
  /// Returns true while the first lookup of the server's name has no outcome.
  bool is_resolving() const;
  /// Returns true if the server has no address, and either is new to a running pool or has a name
  /// that does not exist. A lookup that merely fails does not make a server absent.
  bool is_absent() const { return may_be_absent_ && !address_.is_set(); }
  bool is_taken_out() const { return health_->order() != backend::BackendHealth::Order::None; }
  /// Returns true from an ejection until the server is back.
  bool has_fallen() const;
  std::uint64_t ejections() const { return ejections_; }
  /// Returns the epoch if the server was never ejected.
  base::WallTime ejected_at() const { return ejected_at_; }
  /// Returns nothing while the server is up.
  std::optional<Outage> outage() const;
  /// Whether the server's health is checked, and not only whether it has ever answered.
  bool is_watched() const;

  /// The server gets no new requests, and those in flight have `grace` to finish.
  void take_out(base::Millis grace);
  void let_in();
  /// A worker saw the failure that took the server down.
  void on_down();
  /// A connection failed, so the server's name may mean another address now.
  void on_failed(const backend::Failure& failure);

 private:
  /// The progress of flush_before_use().
  enum class Debt : std::uint8_t { None, FirstAttempt, Retry };

  ServerKeeper(const Pool& pool, placement::ServerOptions server);

  void take_over(const ServerKeeper& before);
  bool has_replicas() const;
  backend::ServerWatch::Rules rules() const;
  void on_resolved(const base::Result<net::Resolution>& answer);
  void search_addresses();
  void on_moved();
  void await_check();
  void mark_down();
  void react_to_down();
  void eject();
  void cut();
  void probe();
  void on_probed(bool is_well);
  void note_contact(bool is_well);
  void flush();
  void on_flushed(bool is_done, std::uint64_t run);
  void pay_debt();
  void follow_doubt(bool is_well);
  void doubt();
  bool must_flush() const;
  void replay_deletes();
  std::optional<backend::Endpoint> replay_endpoint() const;
  void on_replayed(const base::Result<void>& outcome);
  void bring_back();
  void report(base::LogLevel level, std::string_view what) const;

  const KeeperContext& context_;
  const backend::PoolOptions& options_;
  const net::TlsContextPtr& tls_;
  placement::ServerOptions server_;
  net::Address address_;
  std::shared_ptr<backend::BackendHealth> health_;
  backend::ServerWatch watch_;
  net::Timer timer_;        // Until the next check.
  net::Timer grace_timer_;  // Until the requests still in flight are abandoned.
  net::Timer debt_timer_{net::Timer::Callback::to<&ServerKeeper::pay_debt>(this)};
  CheckTicket ticket_{context_.check_slots, context_.loop, timer_};  // Used unless is_watched().
  std::unique_ptr<net::DnsTracker> dns_;  // Null unless the host is a name.
  std::unique_ptr<backend::AddressSearch> search_;
  std::unique_ptr<backend::Probe> prober_;
  std::unique_ptr<backend::Probe> flusher_;
  std::unique_ptr<DeleteKeeper> deletes_;  // Null unless it has logs.
  std::uint32_t failed_checks_ = 0;        // In a row.
  bool is_suspect_ = false;  // They have failed in a way that makes a proxy eject the server.
  bool is_doubted_ = false;  // They have done so for `restart_wait`.
  base::SteadyTime doubted_until_{};
  base::SteadyTime passed_at_{};  // The last check that it has passed.
  base::SteadyTime well_at_{};
  Debt debt_ = Debt::None;
  bool awaits_flush_ = false;   // The server is healthy again, and returns after the flush.
  bool awaits_replay_ = false;  // The server is healthy again, and returns after the replay.
  bool may_be_absent_ = false;
  bool is_started_ = false;
  std::uint64_t ejections_ = 0;
  base::WallTime ejected_at_{};
  base::WallTime taken_out_at_{};
  Outage outage_;  // Outdated while the server is up.
};

}  // namespace kvferry::runtime
