// AddressPattern: selects servers by host, by host and port, or by network.
//
// Threads: any, but it allocates and does not belong on the request path.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"

namespace kvferry::placement {

struct HostAndPort {
  std::string host;        // A name, or an IP address without brackets.
  std::uint16_t port = 0;  // 0 if the text has none.
};

/// Whether `host` is an IP address, or has the length and the characters of a host name.
bool is_valid_host(std::string_view host);

/// Parses `host`, `host:port`, an IPv6 address, or `[address]:port`.
base::Result<HostAndPort> parse_host_and_port(std::string_view text);

class AddressPattern {
 public:
  /// Parses what parse_host_and_port() does, or a network such as `10.0.0.0/8` or `fd00::/8`.
  static base::Result<AddressPattern> parse(std::string_view text);

  /// Names are compared without regard to case and are never resolved, so a network matches only
  /// IP addresses.
  bool matches(std::string_view host, std::uint16_t port) const;

  /// Returns the length of a network's prefix in IPv6 form: 128 for an address, and 0 for a name.
  unsigned prefix_bits() const noexcept { return prefix_bits_; }
  /// Returns every pattern that matches `host` and `port`, and has one of these `prefix_bits`.
  static std::vector<AddressPattern> all_matching(std::string_view host, std::uint16_t port,
                                                  const std::set<unsigned>& prefix_bits);

  /// Two spellings of one name or network are equal.
  friend std::strong_ordering operator<=>(const AddressPattern&, const AddressPattern&) = default;

 private:
  using IpBytes = std::array<std::uint8_t, 16>;  // IPv4 addresses are mapped into IPv6.

  static std::optional<IpBytes> ip_of(std::string_view host);
  void set_network(const IpBytes& address, unsigned prefix_bits);

  std::string name_;   // In lower case. It is empty for an address or a network.
  IpBytes network_{};  // The bits after the prefix are 0.
  unsigned prefix_bits_ = 0;
  std::uint16_t port_ = 0;  // 0 matches every port.
};

}  // namespace kvferry::placement
