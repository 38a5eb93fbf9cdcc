// ServerSession: keeps one connection to a server, and reconnects after every failure.
//
//   Waiting --back-off ends--> Opening --set_open()--> Open
//      ^--------------------------+------close()--------/
//
// Threads: that of the engine.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "backend/backoff.h"
#include "convergence/stores/server_connection.h"

namespace kvferry::convergence {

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

class ServerSession final : public Channel {
 public:
  ServerSession(net::Loop& loop, SessionHost& host, Endpoint endpoint);
  virtual ~ServerSession() = default;

  /// Makes the first attempt in a later event-loop iteration.
  void start();
  void set_open();
  /// Does nothing while the session waits for its next attempt.
  void close(std::string_view reason);
  /// Reconnects if the connection would be set up differently now.
  void set_endpoint(Endpoint endpoint);

  bool is_open() const noexcept { return phase_ == Phase::Open; }
  const Endpoint& endpoint() const noexcept { return endpoint_; }
  /// Whether the memcached server can no longer execute commands of the last open connection.
  bool is_previous_dead() noexcept { return previous_ == nullptr || previous_->wind_down(); }

  // These may be used from the first on_session_started() on.
  void send(std::string_view commands) override { connection_->send(commands); }
  void expect(std::size_t count, base::Millis extra_time, OnReplies done) override {
    connection_->expect(count, extra_time, std::move(done));
  }

 private:
  enum class Phase : std::uint8_t { Waiting, Opening, Open };

  void on_timer();

  net::Loop& loop_;
  SessionHost& host_;
  Endpoint endpoint_;
  Phase phase_ = Phase::Waiting;
  net::Timer timer_;
  backend::Backoff backoff_;
  std::uint64_t random_state_;
  std::unique_ptr<ServerConnection> connection_;
  bool must_outlast_connection_ = false;  // connection_ becomes previous_ at the next attempt.
  std::unique_ptr<ServerConnection> previous_;
};

}  // namespace kvferry::convergence
