// Address is a socket address: TCP over IPv4 or IPv6, or a Unix socket.
//
// Threads: It is a value, and its copies may be on any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <sys/socket.h>
#include <utility>

#include "core/base/result.h"

namespace kvferry::net {

/// A resolved address, ready for bind() or connect().
class Address {
 public:
  /// Finds out whether the host name that has led to an address still has it. Any thread may call
  /// it. `done` runs at most once, on any thread.
  using NameCheck = std::function<void(const Address&, std::function<void(bool has_it)> done)>;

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

  /// Returns null unless the address comes from a DnsTracker. Comparisons ignore it.
  const NameCheck* name_check() const noexcept { return name_check_.get(); }
  void set_name_check(std::shared_ptr<const NameCheck> check) { name_check_ = std::move(check); }

  friend bool operator==(const Address& left, const Address& right) noexcept;

 private:
  sockaddr_storage storage_{};
  socklen_t size_ = 0;
  std::shared_ptr<const NameCheck> name_check_;
};

}  // namespace kvferry::net
