// Channel: one connection to a takeover socket, which carries messages and descriptors.
// Over that Unix socket a running process hands its listeners and clients to its successor.
//
// Every call blocks. The timeout limits how long the peer may make no progress, not the whole call.
//
// Errors:  TimedOut if the peer is silent, NotFound if it has closed the connection, and Refused
//          with the peer's reason if it has sent a Failure.
// Threads: one at a time, and never a worker.
#pragma once

#include <cstddef>
#include <string>
#include <sys/types.h>
#include <utility>
#include <variant>

#include "core/base/clock.h"
#include "core/base/result.h"
#include "core/net/socket.h"
#include "core/takeover/messages.h"

namespace kvferry::takeover {

template <typename Body>
struct Received {
  Body body;
  net::Fd descriptor;  // Unset unless the message carried one.
};

/// Returns true if a process of the user `own` may exchange clients with one of the user `peer`.
constexpr bool is_trusted_user(uid_t peer, uid_t own) {
  return peer == own || peer == 0;
}

/// Returns the error for a message that arrives out of order.
base::Error unexpected_message();

class Channel {
 public:
  Channel() = default;
  Channel(net::Fd socket, base::Millis timeout) : socket_(std::move(socket)), timeout_(timeout) {}

  /// Returns a channel that is not open if no process listens at `path`. Fails if the listening
  /// process belongs to another user, unless one of the two is root.
  static base::Result<Channel> connect(const std::string& path, base::Millis timeout);

  bool is_open() const { return socket_.is_set(); }
  int fd() const { return socket_.get(); }
  void close() { socket_.reset(); }

  /// Returns the id of the other process, or 0 if it is in a PID namespace that this one cannot
  /// see.
  pid_t peer_pid() const;
  /// Returns the id of the connecting process, or Refused if its user is not trusted.
  base::Result<pid_t> authorize_peer() const;

  /// Sends `message`, with a duplicate of `descriptor` unless that is -1.
  base::Result<void> send(const Message& message, int descriptor = -1);
  /// Sends a Failure if the channel is open and has room for it, and closes the channel.
  void fail(const std::string& reason);
  base::Result<Received<Message>> receive();
  /// Receives a message that must be a `Body`.
  template <typename Body>
  base::Result<Received<Body>> expect() {
    auto received = receive();
    if (!received) {
      return std::move(received).error();
    }
    Body* const body = std::get_if<Body>(&received->body);
    if (body == nullptr) {
      return unexpected_message();
    }
    return Received<Body>{std::move(*body), std::move(received->descriptor)};
  }
  /// Makes the peer's further sends fail. What it has already sent can still be received, so each
  /// of its messages either arrives or is reported to it as an error.
  void refuse_further_messages() const;

 private:
  base::Result<void> await(short events) const;
  base::Result<void> read_exactly(char* bytes, std::size_t size_bytes, net::Fd& descriptor) const;
  base::Error explain_failed_send(int error_number);

  net::Fd socket_;
  base::Millis timeout_{0};
};

}  // namespace kvferry::takeover
