// Address is a socket address: TCP over IPv4 or IPv6, or a Unix socket.
//
// Threads: It is a plain value.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <sys/socket.h>

#include "core/base/result.h"

namespace kvferry::net {

/// A resolved address, ready for bind() or connect().
class Address {
 public:
  Address() = default;
  /// Copies `length` bytes of a kernel address.
  Address(const sockaddr* address, socklen_t length);

  /// Parses a numeric IPv4 or IPv6 address without brackets. A host name gives NotFound.
  static base::Result<Address> from_ip(std::string_view host, std::uint16_t port);
  /// Returns InvalidInput if the Unix socket's path is empty or longer than 107 bytes.
  static base::Result<Address> from_path(std::string_view path);

  /// The pointer refers to this object, and size() is the length to pass with it.
  const sockaddr* get() const noexcept { return reinterpret_cast<const sockaddr*>(&storage_); }
  socklen_t size() const noexcept { return size_; }
  int family() const noexcept { return storage_.ss_family; }
  bool is_unix() const noexcept { return storage_.ss_family == AF_UNIX; }
  bool is_set() const noexcept { return size_ != 0; }
  /// Returns 0 for a Unix socket.
  std::uint16_t port() const noexcept;
  /// Returns "127.0.0.1:11211", "[::1]:11211" or the path.
  std::string to_string() const;

  friend bool operator==(const Address& left, const Address& right) noexcept;

 private:
  sockaddr_storage storage_{};
  socklen_t size_ = 0;
};

}  // namespace kvferry::net
