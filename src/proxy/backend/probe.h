// Probe: the health check of one backend. Each start() sends one question and gives one verdict.
//
// A memcached server is asked for its `version`, and a Redis server receives its pool's login and
// PING. A server that refuses the credentials, or is still loading, is unhealthy. After a passed
// check the connection stays open for the next one. Only a probe restores an ejected backend, so
// no client request is spent on finding out.
//
// Lifetime: the verdict never comes within start(), and may destroy the probe.
// Threads:  that of the loop, which in practice is the control thread's.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proxy/backend/command_connection.h"

namespace kvferry::backend {

/// The commands of a check, and the replies of a healthy server.
struct ProbeQuestion {
  std::string bytes = "version\r\n";
  std::vector<std::string> answers = {"VERSION "};  // Each reply has one of these prefixes.
  std::uint32_t reply_count = 1;
  Protocol protocol = Protocol::Memcached;
  Greeting greeting{};
};

/// Returns the health check for a server of a pool. It may hold the password.
ProbeQuestion probe_question(const PoolOptions& options, const placement::ServerOptions& server);
/// Sends nothing: a server is healthy if it accepts the connection and completes any TLS handshake.
ProbeQuestion connection_question();
/// Returns the commands that empty a pool's databases. The verdict says whether they have run.
ProbeQuestion flush_question(const PoolOptions& options, const placement::ServerOptions& server);

/// Emptying a server may take it a while.
inline constexpr base::Millis kFlushTimeout{30'000};

/// Returns the first word of `reply` for a report. The rest may repeat the login's password.
std::string reply_word(std::string_view reply);

class Probe {
 public:
  using Verdict = std::function<void(bool is_healthy)>;

  /// `loop` must outlive the probe. `timeout` applies to each check.
  Probe(net::Loop& loop, base::Millis timeout, Verdict verdict, ProbeQuestion question = {})
      : loop_(loop),
        timeout_(timeout),
        verdict_(std::move(verdict)),
        question_(std::move(question)) {}

  /// No verdict may be outstanding. With `tls`, `host` is the name to verify.
  void start(const net::Address& address, const net::TlsContextPtr& tls = {},
             const std::string& host = {});
  bool is_asking() const { return is_asking_; }
  /// Whether the last verdict says nothing about the backend, because no descriptor was free.
  bool lacked_descriptor() const { return error_ && error_->code() == base::ErrorCode::Exhausted; }
  /// Whether the last verdict is negative because no connection to the address could be made.
  bool is_unreachable() const { return !has_connected_ && !lacked_descriptor(); }
  /// Returns the reply line that failed the last check, or an empty text if there was none.
  const std::string& refusal() const { return refusal_; }
  /// Returns why the connection failed in the last check, if it did.
  const std::optional<base::Error>& error() const { return error_; }

 private:
  void on_replies(Replies replies);
  void on_failure(const base::Error& error);
  void decide(bool is_healthy);

  net::Loop& loop_;
  base::Millis timeout_;
  Verdict verdict_;
  ProbeQuestion question_;
  std::unique_ptr<CommandConnection> connection_;
  net::Address address_;  // Of connection_.
  bool is_asking_ = false;
  bool has_connected_ = false;
  std::string refusal_;
  std::optional<base::Error> error_;
};

}  // namespace kvferry::backend
