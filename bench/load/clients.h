// The connections of a run. They send the requests that they are told to send, match each reply
// with its request, and count connection failures. The caller decides when requests are due.
//
// Threads:   One.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <netinet/in.h>
#include <string>
#include <string_view>

#include "load/options.h"
#include "load/poller.h"
#include "load/report.h"
#include "load/socket.h"
#include "load/traffic.h"
#include "load/window.h"

namespace kvferry::load {

struct Connection {
  explicit Connection(const Poller& poller) : socket(poller, this) {}

  Socket socket;
  std::uint64_t retry_ns = 0;  // When a closed connection is opened again.
  Window window;
  std::string unread;  // The bytes of a reply that is not yet complete.
};

class Clients {
 public:
  class Listener {
   public:
    /// `is_good` is false for an error reply.
    virtual void on_answer(const Pending& pending, bool is_good, std::uint64_t now_ns) = 0;
    /// The connection was opened again, has delivered replies, or has sent its backlog.
    virtual void on_ready(Connection& connection, std::uint64_t now_ns) = 0;

   protected:
    ~Listener() = default;
  };

  Clients(const Options& options, Listener& listener, Report& report);

  /// Returns false, after a message, if a connection fails and may not be retried.
  bool connect_all();
  void reopen_closed(std::uint64_t now_ns);
  std::deque<Connection>& connections() { return connections_; }

  /// Appends a request to the connection's output. Returns false if no request is left to make.
  bool enqueue(Connection& connection, std::uint64_t sent_ns);
  /// Handles socket events, and sleeps until the deadline if there are none.
  void poll(std::uint64_t deadline_ns);

  std::uint64_t in_flight() const { return in_flight_; }
  /// When connect_all() ended. The times in the report count from here.
  std::uint64_t start_ns() const { return start_ns_; }
  std::uint64_t last_byte_ns() const { return last_byte_ns_; }
  /// Whether a wrong reply or a lost connection has occurred that the options do not allow.
  bool has_failed() const { return has_failed_; }

 private:
  bool open(Connection& connection);
  void on_readable(Connection& connection);
  void read_replies(Connection& connection);
  void answer(Connection& connection, bool is_good);
  void on_wrong(Connection& connection, std::string_view text);
  void on_end(Connection& connection);
  void note_bad();
  void note_refusal(const Pending& pending, std::string_view text);

  const Options& options_;
  Listener& listener_;
  Report& report_;
  const Dataset dataset_;
  RequestMaker maker_;
  Poller poller_;
  sockaddr_in address_{};
  std::deque<Connection> connections_;
  std::string input_;
  bool has_failed_ = false;
  std::uint64_t in_flight_ = 0;
  std::uint64_t now_ns_ = 0;
  std::uint64_t start_ns_ = 0;
  std::uint64_t last_byte_ns_ = 0;
};

}  // namespace kvferry::load
