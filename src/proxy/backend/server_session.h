// ServerSession: keeps one CommandConnection to a server, and reconnects after every failure.
// A group is a run of commands whose replies are delivered together.
//
//   Waiting --back-off ends--> Opening --set_open()--> Open
//      ^--------------------------+------close()--------/
//
// Lifetime: it must not be destroyed within one of its callbacks.
// Threads:  that of the loop.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "proxy/backend/backoff.h"
#include "proxy/backend/command_connection.h"

namespace kvferry::backend {

struct SessionSetup {
  Endpoint endpoint;
  // The two timeouts limit the server's silence while replies are outstanding.
  base::Millis opening_timeout;
  std::optional<base::Millis> timeout;
  base::Millis backoff_min;
  base::Millis backoff_max;
  std::size_t input_bytes_max = 0;
};

class SessionHost {
 public:
  /// A new connection accepts commands. The host ends its handshake with set_open() or close().
  virtual void on_session_started() = 0;
  /// Runs once a second while the session is open.
  virtual void on_check_due() = 0;
  /// Runs before the outstanding groups are reported as lost.
  virtual void on_session_closed(std::string_view reason) = 0;

 protected:
  ~SessionHost() = default;
};

class ServerSession {
 public:
  /// `loop`, `host` and the object to which `on_push` is bound must outlive the session.
  ServerSession(net::Loop& loop, SessionHost& host, SessionSetup setup,
                CommandConnection::OnPush on_push = {});

  /// Makes the first attempt in a later event-loop iteration.
  void start();
  /// Ends the handshake that on_session_started() has begun.
  void set_open();
  /// Does nothing while the session waits for its next attempt.
  void close(std::string_view reason);
  /// Reconnects if the connection would be set up differently now.
  void update(SessionSetup setup);

  bool is_open() const noexcept { return phase_ == Phase::Open; }
  const Endpoint& endpoint() const noexcept { return setup_.endpoint; }
  /// Whether the memcached server can no longer execute commands of the last open connection.
  bool is_previous_dead() noexcept { return previous_ == nullptr || previous_->wind_down(); }

  // These may be used from the first on_session_started() on.
  /// send() queues whole commands. expect() ends a group of `count` commands, whose replies `done`
  /// receives later.
  void send(std::string_view commands) { connection_->send(commands); }
  void expect(std::size_t count, base::Millis extra_time, CommandConnection::OnReplies done) {
    connection_->expect(count, extra_time, std::move(done));
  }

 private:
  enum class Phase : std::uint8_t { Waiting, Opening, Open };

  void on_failure(const base::Error& error);
  void on_timer();

  net::Loop& loop_;
  SessionHost& host_;
  SessionSetup setup_;
  CommandConnection::OnPush on_push_;
  Phase phase_ = Phase::Waiting;
  net::Timer timer_;
  Backoff backoff_;
  std::uint64_t random_state_;
  std::unique_ptr<CommandConnection> connection_;
  bool must_outlast_connection_ = false;  // connection_ becomes previous_ at the next attempt.
  std::unique_ptr<CommandConnection> previous_;
};

}  // namespace kvferry::backend
