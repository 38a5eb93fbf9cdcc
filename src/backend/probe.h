// Probe: asks a backend whether it is well: one question, one verdict, as often as it is told to.
// Memcached servers are asked for their `version`; Redis servers get the greeting of their pool and
// a PING. A server that is there but refuses the credentials, or is loading, is not well.
//
// The connection of a good verdict is kept for the next question.
// Clients never pay for finding out: only a probe brings an ejected backend back.
// Lifetime:  each start() is followed by one verdict, unless the probe is destroyed first; never
// from within start(). Threads:   that of the loop; the control thread's in practice.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "backend/greeting.h"
#include "backend/options.h"
#include "base/clock.h"
#include "net/loop.h"

namespace kvferry::backend {

/// Of a line that spoke against a backend so much is kept.
inline constexpr std::size_t kRefusalBytesMax = 256;

/// What a backend is asked, and what it answers when it is well.
struct ProbeQuestion {
  std::string bytes = "version\r\n";
  std::string answer = "VERSION ";           // How each reply begins ...
  std::uint32_t answers = 1;                 // ... of so many.
  Greeting greeting{};                       // Redis only: what a fresh connection says first.
  std::vector<std::string> other_answers{};  // Prefixes of other replies that count as healthy.
};

/// The question for servers of a pool. It may hold the password.
ProbeQuestion probe_question(const PoolOptions& options);
/// Sends nothing: a server is healthy if it accepts the connection and completes any TLS handshake.
ProbeQuestion connection_question();
/// What empties the databases of a pool on a server; its answer says that they are empty.
ProbeQuestion flush_question(const PoolOptions& options);

class Probe final : private net::StreamHandler {
 public:
  using Verdict = std::function<void(bool is_well)>;

  Probe(net::Loop& loop, base::Millis timeout, Verdict verdict, ProbeQuestion question = {});

  /// With `tls` unless it is null; `host` is the backend's name then. Not while a verdict is due.
  void start(const net::Address& address, const net::TlsContextPtr& tls = {},
             const std::string& host = {});
  bool is_asking() const { return is_asking_; }
  /// The last verdict says nothing of the backend: there was no descriptor to ask it with.
  bool lacked_descriptor() const { return lacked_descriptor_; }
  /// Whether the last verdict is negative because no connection to the address could be made.
  bool is_unreachable() const { return !has_connected_ && !lacked_descriptor_; }
  /// The line that spoke against the backend, for logs; empty when it said nothing.
  const std::string& refusal() const { return refusal_; }

 private:
  void on_connected() override;
  void on_data(std::string_view bytes) override;
  void on_end() override { on_closed(0); }
  void on_closed(int error) override;
  void on_timeout() { decide(false); }
  void ask();
  void decide(bool is_well);
  bool take_greeting_replies();

  net::Loop& loop_;
  net::StreamPtr stream_;
  net::Address address_;  // Of stream_.
  net::Timer timer_;
  base::Millis timeout_;
  Verdict verdict_;
  ProbeQuestion question_;
  std::uint8_t step_ = 0;  // Of the greeting: the one whose reply comes next.
  std::uint32_t answers_left_ = 0;
  bool is_asking_ = false;
  bool lacked_descriptor_ = false;
  bool has_connected_ = false;
  std::string reply_;
  std::string refusal_;
};

}  // namespace kvferry::backend
