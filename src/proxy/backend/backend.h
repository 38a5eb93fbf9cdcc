// Backend: one worker's view of one server of a pool, with its links, limits and failure handling.
// A link is one connection to the server, a call is one request in flight, and a session is one
// client connection. An upload is a request whose value is forwarded while it still arrives.
//
// Shared links carry everything except streamed requests. A session always uses the same one, so
// its requests run in order. When a client that does not read blocks a shared link, a new link
// replaces it, and only sessions with outstanding calls stay on the old one.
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
#include <vector>

#include "core/base/intrusive_list.h"
#include "core/call/call.h"
#include "core/net/address.h"
#include "core/net/loop.h"
#include "proxy/backend/breaker.h"
#include "proxy/backend/connect_rate.h"
#include "proxy/backend/health.h"
#include "proxy/backend/link.h"
#include "proxy/backend/options.h"
#include "proxy/backend/retry_budget.h"
#include "proxy/backend/stats.h"

namespace kvferry::backend {

class Backend;
class DeleteLog;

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

/// Receives the error replies of a Redis server that parse_redirect() recognises.
class RedirectHandler {
 public:
  /// See LinkHost::on_error_reply().
  virtual void on_redirect(Backend& backend, call::Call& call, std::string_view error) = 0;

 protected:
  ~RedirectHandler() = default;
};

/// How many links for streamed requests are kept while idle.
inline constexpr std::size_t kUploadLinksIdleMax = 1;
/// How long a streamed request waits for a link when its pool has no timeout.
inline constexpr base::Millis kUploadWaitMax{10000};
/// While a streamed request waits for a link, a client that holds one may be silent for this long,
/// or for half of the pool's timeout if that is less. Then its link goes to the waiting request.
inline constexpr base::Millis kUploadSilenceMax{1000};

class Backend final : public LinkHost, public call::BodySink {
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
  /// `loop` and `events` must outlive the backend.
  Backend(Setup setup, net::Loop& loop, PoolEvents& events, std::uint64_t random_seed);
  ~Backend();

  /// Sends a whole request, or fails `call` with the reason.
  /// It copies `bytes`. `call` must live until its last reply part, which may come before this
  /// returns.
  void forward(call::Call& call, std::string_view bytes);
  /// Returns the link for `call`, or null with the reason in `why`. The caller continues with
  /// Link::write() and Link::commit().
  Link* admit(const call::Call& call, Failure& why);
  /// Starts a streamed request by sending `line`. The body follows through call.body_sink.
  void start_upload(call::Call& call, std::string_view line);
  /// Answers `call` with the error line of `failure` and counts it.
  void refuse(call::Call& call, const Failure& failure);
  /// The same, after admit() has refused `call`, which would have sent `request`.
  void refuse(call::Call& call, const Failure& failure, std::string_view request);

  /// Applies a new setup. Links to an old address drain, and the number of links is adjusted.
  void configure(Setup setup);
  /// Whether `now` needs different connections than `before`.
  static bool has_moved(const Setup& before, const Setup& now);
  /// Opens the shared links ahead of the first call.
  void preconnect();
  /// Starts draining a backend that has left its pool. is_drained() reports the end.
  void retire();
  /// Fails all outstanding calls.
  void shut();
  /// The server is no longer a primary: see Link::stop_sending(). Later calls get new links.
  void stop_sending();
  /// Calls `use(Link&)` for each link, which must not send or answer calls.
  template <typename Use>
  void for_each_link(Use use) {
    for (const Links* links : {&aside_, &links_, &uploads_}) {
      for (const auto& link : *links) {
        use(*link);
      }
    }
  }
  bool is_drained() const;
  /// Closes the connections without outstanding calls. The next call reconnects.
  void rest();
  /// Samples the queues and finds idle links. The owner must call it about once a second.
  void run_maintenance();
  /// Returns the bytes that wait to be sent.
  QueueSample queues() const;
  struct Load {
    std::size_t links = 0;  // Connected ones.
    std::size_t inflight = 0;
  };
  Load load() const;

  const call::Answerer* answerer() const { return answerer_; }
  const placement::ServerOptions& server() const { return setup_.server; }
  const std::shared_ptr<BackendHealth>& shared_health() const { return setup_.health; }

  // LinkHost
  const net::Address& address() const override { return setup_.address; }
  const PoolOptions& options() const override { return *setup_.options; }
  std::string_view label() const override { return setup_.server.label; }
  BackendStats& stats() override { return *stats_; }
  std::string failure_line(const Failure& failure) const override;
  std::uint64_t random() override { return next_random(random_state_); }
  bool wants_reconnect() const override;
  bool awaits_return() const override;
  bool may_repeat() override;
  base::Nanos reserve_connection() override {
    return setup_.connect_rate == nullptr ? base::Nanos(0)
                                          : setup_.connect_rate->reserve(loop_.now());
  }
  bool may_pass() override { return breaker_.is_closed() || breaker_.admit(); }
  bool is_withheld() const override;
  bool notes_failed_requests() const override;
  void on_request_failed(const call::Call& call, std::string_view request,
                         const Failure& failure) override;
  bool secure(net::Stream& stream) override;
  const Greeting& greeting() const override { return setup_.greeting; }
  void on_version_told(bool has_version) override {
    version_answer_ = has_version ? VersionAnswer::Yes : VersionAnswer::No;
  }
  void on_link_proven(Link& link) override;
  void on_link_lost(Link& link) override;
  void on_link_failed(Link& link, const Failure& failure) override;
  void on_error_reply(call::Call& call, std::string_view error) override;
  bool keeps_uploads() const override { return options().topology.kind == TopologyKind::Cluster; }
  void on_link_stalled(Link& link) override;
  void ask_again(call::Call& call, std::string_view request) override;
  void on_link_empty(Link& link) override;

  // call::BodySink, for calls that wait for an upload link.
  call::Flow on_body(call::Call& call, std::string_view bytes, bool is_last) override;
  void on_body_lost(call::Call& call) override;

  /// Whether the server has accepted the RESP version that the greeting asks for.
  enum class VersionAnswer : std::uint8_t { NotAsked, No, Yes };
  VersionAnswer version_answer() const { return version_answer_; }

  const Setup& setup() const { return setup_; }
  /// The counters are shared with their readers, and can outlive the backend.
  const std::shared_ptr<BackendStats>& shared_stats() const { return stats_; }

 private:
  using CallFifo = base::Fifo<call::Call, &call::Call::next_at_target>;
  using Links = std::vector<std::unique_ptr<Link>>;

  Link& link_for(const call::Call& call);
  /// The link that calls of `client` go to when none of them is outstanding.
  Link& usual_link(call::ClientId client) const {
    return *links_[links_.size() == 1 ? 0 : call::lane_of(client) % links_.size()];
  }
  Link* free_upload_link();
  /// Returns false after refusing `call`, which then no longer exists.
  bool admit_upload(Link& link, call::Call& call);
  void begin_upload(Link& link, call::Call& call, std::string_view line);
  void start_waiting_uploads();
  void refuse_waiting_uploads();
  void set_aside(std::unique_ptr<Link>& link);
  void renumber_links();
  void retire_empty_aside();
  void watch_failures();
  void reap();
  void on_wait_timer();
  void arm_wait_timer();
  base::Millis upload_silence_max() const;
  base::Millis upload_wait_max() const { return options().timeout.value_or(kUploadWaitMax); }
  std::uint32_t now_ms() const;

  Setup setup_;
  net::Loop& loop_;
  PoolEvents& events_;
  std::shared_ptr<BackendStats> stats_;
  const call::Answerer* answerer_;
  Links links_;
  Links uploads_;
  Links aside_;       // Stalled, retired or renumbered links, until they have drained.
  CallFifo waiting_;  // Streamed requests that wait for a link, with their lines in call.stash.
  net::Timer wait_timer_;
  net::Task reap_task_;  // Destroys links and starts waiting uploads outside link callbacks.
  RetryBudget retry_budget_;
  Breaker breaker_;
  base::SteadyTime awaited_until_{};  // Calls wait for the server until then; see restart_wait.
  std::uint64_t random_state_;
  VersionAnswer version_answer_ = VersionAnswer::NotAsked;
  bool is_retired_ = false;
};

}  // namespace kvferry::backend
