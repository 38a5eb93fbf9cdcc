// ServerState is one worker's knowledge of one server of a pool: its settings, its counters and its
// health. It answers the questions of the server's links. Backend derives from it, and owns them.
//
// After the server is lost, calls are queued for restart_wait instead of being refused, so a quick
// restart causes a delay and no errors.
//
// Threads: one worker. BackendHealth is shared with the other workers and the control thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "proxy/backend/breaker.h"
#include "proxy/backend/connect_rate.h"
#include "proxy/backend/health.h"
#include "proxy/backend/link/link_host.h"
#include "proxy/backend/retry_budget.h"

namespace kvferry::backend {

class DeleteLog;
class RedirectHandler;

/// Receives, on the worker, the events that the control thread or the log needs.
class PoolEvents {
 public:
  /// Reports that the backend has gone down. Only one worker reports it.
  virtual void on_backend_down(const PoolOptions& pool, const placement::ServerOptions& server) = 0;
  /// Reports that a working connection has ended, even an idle one. The server may have restarted.
  virtual void on_connection_lost(const PoolOptions& /*pool*/,
                                  const placement::ServerOptions& /*server*/) {}
  virtual void on_backend_failure(const PoolOptions& pool, const placement::ServerOptions& server,
                                  const Failure& failure) = 0;
  /// `server` has replied with `error`, such as MOVED or READONLY, which shows that the pool's
  /// layout is outdated or that the pool has the wrong `protocol`. An empty `error` only asks for
  /// one refresh. Callers limit the rate.
  virtual void on_layout_outdated(const PoolOptions& /*pool*/,
                                  const placement::ServerOptions& /*server*/,
                                  std::string_view /*error*/) {}
  /// Returns the value that calls sent to `server` record as their answerer, or null.
  virtual const call::Answerer* answerer_of(const placement::ServerOptions& /*server*/) {
    return nullptr;
  }

 protected:
  ~PoolEvents() = default;
};

class ServerState : public LinkHost {
 public:
  /// `options` must outlive the backend, or be replaced through configure().
  struct Setup {
    const PoolOptions* options = nullptr;
    placement::ServerOptions server;
    net::Address address;  // Unset while the name has no address.
    std::shared_ptr<BackendHealth> health;
    net::TlsContextPtr tls{};  // Null for plain text.
    Greeting greeting{};
    std::shared_ptr<BackendStats> stats{};        // Null: the backend creates its own.
    std::shared_ptr<ConnectRate> connect_rate{};  // Null: no limit.
    RedirectHandler* redirects = nullptr;         // Outlives the backend. May be null.
    std::shared_ptr<DeleteLog> delete_log{};      // Null: missed deletes are not logged.
    std::uint32_t database = 0;                   // The Redis database that the greeting selects.
  };
  /// Whether the server has accepted the RESP version that the greeting asks for.
  enum class VersionAnswer : std::uint8_t { NotAsked, No, Yes };
  VersionAnswer version_answer() const { return version_answer_; }

  const Setup& setup() const { return setup_; }
  /// The counters are shared with their readers, and can outlive the backend.
  const std::shared_ptr<BackendStats>& shared_stats() const { return stats_; }

  const call::Answerer* answerer() const { return answerer_; }
  const placement::ServerOptions& server() const { return setup_.server; }
  const std::shared_ptr<BackendHealth>& shared_health() const { return setup_.health; }
  const net::Address& address() const { return setup_.address; }

  /// Answers `call` with the error line of `failure` and counts it.
  void refuse(call::Call& call, const Failure& failure);
  /// The same, after admit() has refused `call`, which would have sent `request`.
  void refuse(call::Call& call, const Failure& failure, std::string_view request);

  // LinkHost
  Dialer::Destination destination() const final {
    return {setup_.address, setup_.tls, setup_.server.host};
  }
  const PoolOptions& options() const final { return *setup_.options; }
  std::string_view label() const final { return setup_.server.label; }
  BackendStats& stats() final { return *stats_; }
  std::string failure_line(const Failure& failure) const final;
  std::uint64_t random() final { return next_random(random_state_); }
  bool wants_reconnect() const final;
  bool awaits_return() const final;
  bool may_repeat() final;
  base::Nanos reserve_connection() final {
    return setup_.connect_rate == nullptr ? base::Nanos(0)
                                          : setup_.connect_rate->reserve(loop_.now());
  }
  bool may_pass() final { return breaker_.is_closed() || breaker_.admit(); }
  bool is_withheld() const final;
  bool notes_failed_requests() const final;
  void on_request_failed(const call::Call& call, std::string_view request,
                         const Failure& failure) final;
  const Greeting& greeting() const final { return setup_.greeting; }
  void on_version_told(bool has_version) final {
    version_answer_ = has_version ? VersionAnswer::Yes : VersionAnswer::No;
  }
  bool admits_run(std::string_view info) final;
  void on_link_proven() final;
  void on_link_lost() final;
  void on_link_failed(const Failure& failure) final;
  bool keeps_uploads() const final { return options().topology.kind == TopologyKind::Cluster; }

 protected:
  ServerState(Setup setup, net::Loop& loop, PoolEvents& events, std::uint64_t random_seed);
  ~ServerState() = default;

  /// Returns the setup that `setup` has replaced.
  Setup replace_setup(Setup setup);
  /// Updates the circuit breaker. Returns whether calls must pass it, or nothing if it was and
  /// stays closed. Call it once a second.
  std::optional<bool> update_breaker();

  Setup setup_;
  net::Loop& loop_;
  std::shared_ptr<BackendStats> stats_;
  const call::Answerer* answerer_;

 private:
  PoolEvents& events_;
  RetryBudget retry_budget_;
  Breaker breaker_;
  base::SteadyTime awaited_until_{};  // Calls wait for the server until then; see restart_wait.
  std::uint64_t random_state_;
  VersionAnswer version_answer_ = VersionAnswer::NotAsked;
};

}  // namespace kvferry::backend
