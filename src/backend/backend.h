// Backend: one remote server of a pool, as one worker sees it: its links, its limits, what becomes
// of its failures.
//
// Shared links carry everything but streamed requests; a session keeps to one of them
// (call::lane_of()), so its requests run in order. When a client that does not read blocks a
// shared link, the link is set aside: a fresh one takes its place, and only lanes that still have
// calls outstanding on the old one stay there.
//
// A server that was lost is waited for: for restart_wait calls are queued instead of being refused,
// so a quick restart is a delay and no error.
//
// Threads: one worker; BackendHealth is shared with the others and with control.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "backend/breaker.h"
#include "backend/connect_rate.h"
#include "backend/health.h"
#include "backend/link.h"
#include "backend/options.h"
#include "backend/retry_budget.h"
#include "backend/stats.h"
#include "base/intrusive_list.h"
#include "call/call.h"
#include "net/address.h"
#include "net/loop.h"

namespace kvferry::backend {

class Backend;

/// Hears what control or the log must know. Called on the worker.
class PoolEvents {
 public:
  /// The failure that took the backend down; reported by one worker only.
  virtual void on_backend_down(const PoolOptions& pool, const placement::ServerOptions& server) = 0;
  virtual void on_backend_failure(const PoolOptions& pool, const placement::ServerOptions& server,
                                  const Failure& failure) = 0;
  /// `server` has replied with `error`, such as MOVED or READONLY, which shows that the pool's
  /// layout is outdated or that the pool has the wrong `protocol`. Callers limit the rate.
  virtual void on_layout_outdated(const PoolOptions& /*pool*/,
                                  const placement::ServerOptions& /*server*/,
                                  std::string_view /*error*/) {}
  /// What calls that go to `server` name as their answerer; null: nobody.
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
  /// What a backend is made of; `options` must outlive it or be replaced by configure().
  struct Setup {
    const PoolOptions* options = nullptr;
    placement::ServerOptions server;
    net::Address address;  // Unset while the name has no address.
    std::shared_ptr<BackendHealth> health;
    net::TlsContextPtr tls{};                     // Null: connections in clear.
    Greeting greeting{};                          // What fresh connections say first.
    std::shared_ptr<BackendStats> stats{};        // Null: it counts for itself.
    std::shared_ptr<ConnectRate> connect_rate{};  // Null: it connects as it needs to.
    RedirectHandler* redirects = nullptr;         // Outlives the backend. May be null.
  };
  Backend(Setup setup, net::Loop& loop, PoolEvents& events, std::uint64_t random_seed);
  ~Backend();

  /// Sends a whole request, or answers `call` with the reason why not.
  void forward(call::Call& call, std::string_view bytes);
  /// The link that `call` may be written to (Link::write, then Link::commit), or null with the
  /// reason in `why`.
  Link* admit(const call::Call& call, Failure& why);
  /// Starts a streamed request: its line now, its body through call.body_sink.
  void start_upload(call::Call& call, std::string_view line);
  /// Answers `call` with the error line of `failure` and counts it.
  void refuse(call::Call& call, const Failure& failure);

  /// Takes new options, address and health over. Links to another address are set aside; connection
  /// counts are adjusted.
  void configure(Setup setup);
  /// Whether connections of `before` are not what `now` asks for.
  static bool has_moved(const Setup& before, const Setup& now);
  void preconnect();
  /// Removed from its pool: outstanding calls end, then is_drained().
  void retire();
  /// Fails what is still outstanding.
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
  /// Closes connections that nobody waits on; the next call makes new ones.
  void rest();
  /// Notes how many bytes wait to be sent, and which links are unused; call about once a second.
  void keep_house();
  /// Bytes that wait to be sent now.
  QueueSample queues() const;
  /// What its connections do now.
  struct Load {
    std::size_t links = 0;  // That are up.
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

  /// Whether the server has the version of the protocol that its greeting asks for, as far as that
  /// is known.
  enum class VersionAnswer : std::uint8_t { NotAsked, No, Yes };
  VersionAnswer version_answer() const { return version_answer_; }

  /// Shared with whoever reads statistics; lives on when the backend is gone.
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
  /// False when it was refused: `call` is answered and gone.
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
  Links aside_;       // Stalled, retired or renumbered: drain, then go.
  CallFifo waiting_;  // Streamed requests without a link yet; their lines lie in call.stash.
  net::Timer wait_timer_;
  net::Task reap_task_;  // Links are destroyed, and waiting uploads started, outside of their own
                         // callbacks.
  RetryBudget retry_budget_;
  Breaker breaker_;
  base::SteadyTime awaited_until_{};  // Calls wait for the server until then; see restart_wait.
  std::uint64_t random_state_;
  VersionAnswer version_answer_ = VersionAnswer::NotAsked;
  bool is_retired_ = false;
};

}  // namespace kvferry::backend
