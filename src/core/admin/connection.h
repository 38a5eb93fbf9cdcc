// One connection of the AdminServer, which answers its requests in order.
//
//   Reading --unsent output above the limit--> Waiting --drained--> Reading
//      |                                          |
//      +--- error, close requested, end of input -+--> Closing (sends the rest, reads nothing)
//
// If the server has TLS, the client's first byte decides whether the connection uses it.
// A connection is Pending, and reads nothing, until a handler's response is complete.
//
// Only AdminServer uses this class.
//
// Lifetime: The server owns the connection, and destroys it when it closes or stays idle.
// Threads:  Only the thread of the server's loop may use it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "core/admin/admin_server.h"
#include "core/net/stream.h"
#include "core/net/timer.h"

namespace kvferry::admin {

class AdminServer::Connection final : public net::StreamHandler {
 public:
  Connection(AdminServer& server, net::StreamPtr stream, const net::Address& peer);

  bool awaits_handler() const noexcept { return phase_ == Phase::Pending; }

  void on_data(std::string_view bytes) override;
  void on_end() override;
  void on_closed(int error) override;
  void on_drained() override;

 private:
  enum class Phase : std::uint8_t { Reading, Pending, Waiting, Closing };

  void on_idle() { server_.forget(*this); }
  void on_poll();
  void answer_requests();
  /// Returns false if the next request is not complete yet.
  bool answer_next();
  void send(http::Response response, const http::ResponseFraming& framing);
  /// Queues a window of the body, so that a large page is never held twice.
  void send_body();
  void close_after_answers();
  void push_deadline();

  AdminServer& server_;
  net::StreamPtr stream_;
  Caller caller_;
  net::Timer deadline_;
  net::Timer poll_timer_;
  std::function<bool(http::Response&)> complete_;  // It is set while the connection is Pending.
  http::ResponseFraming pending_framing_;
  http::RequestParser parser_;
  std::string input_;  // Unanswered input: at most one request and one receive.
  std::string body_;   // The body of the current response, until all of it is queued.
  std::size_t body_queued_bytes_ = 0;
  bool keeps_alive_ = true;  // False once the last response has begun.
  Phase phase_ = Phase::Reading;
  bool has_input_ = false;
  bool has_ended_ = false;      // The peer sends no more.
  bool sent_continue_ = false;  // For the request that is being received.
};

}  // namespace kvferry::admin
