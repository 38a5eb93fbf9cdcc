// A non-blocking TCP socket with an output buffer, registered with a Poller.
//
// Threads:   One.
#pragma once

#include <cstddef>
#include <cstdint>
#include <netinet/in.h>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "load/poller.h"

namespace kvferry::load {

/// Returns nothing if `host` is not an IPv4 address.
std::optional<sockaddr_in> address_of(const std::string& host, std::uint16_t port);

class Socket {
 public:
  /// The events of this socket carry `owner`.
  Socket(const Poller& poller, void* owner) : poller_(poller), owner_(owner) {}
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;
  ~Socket() { close(); }

  /// Blocks until the connection is made. On failure it returns false and leaves errno set.
  bool connect(const sockaddr_in& address);
  /// Takes over a connected socket.
  void adopt(int fd);
  /// Closes the socket and discards its output.
  void close();
  bool is_open() const { return fd_ >= 0; }

  /// Returns the bytes read into `buffer`, which may be none, or nothing once the stream has ended.
  std::optional<std::string_view> receive(std::span<char> buffer) const;
  void set_reading(bool is_reading);

  /// The caller appends to this buffer and then calls flush().
  std::string& output() { return output_; }
  std::size_t unsent_bytes() const { return output_.size() - sent_bytes_; }
  /// Sends what the kernel takes, and asks for EPOLLOUT while bytes remain. The output of a broken
  /// connection is discarded; receive() reports its end.
  void flush();
  /// Whether the last flush() left bytes behind.
  bool is_blocked() const { return (events_ & EPOLLOUT) != 0; }

 private:
  void watch(std::uint32_t event, bool is_wanted);

  const Poller& poller_;
  void* owner_;
  int fd_ = -1;
  std::uint32_t events_ = 0;
  std::string output_;
  std::size_t sent_bytes_ = 0;  // The prefix of `output_` that the kernel has taken.
};

}  // namespace kvferry::load
