#include "proxy/placement/address_pattern.h"

#include <algorithm>
#include <arpa/inet.h>
#include <cctype>
#include <cstddef>
#include <limits>
#include <utility>

#include "core/base/number_text.h"
#include "core/base/text.h"

namespace kvferry::placement {
namespace {

constexpr std::size_t kHostNameBytesMax = 253;
constexpr unsigned kIpv4Bits = 32;
constexpr unsigned kIpv6Bits = 128;
constexpr std::string_view kMappedIpv4Prefix = "::ffff:";

bool is_ipv6_text(std::string_view host) {
  in6_addr address{};
  return host.find('\0') == std::string_view::npos &&
         inet_pton(AF_INET6, std::string(host).c_str(), &address) == 1;
}

std::optional<unsigned> decimal_up_to(std::string_view text, unsigned max) {
  unsigned value = 0;
  if (!base::read_number(text, value) || value > max) {
    return std::nullopt;
  }
  return value;
}

base::Error bad_address(std::string_view text, std::string_view reason) {
  return {base::ErrorCode::InvalidInput, "'" + std::string(text) + "' " + std::string(reason)};
}

}  // namespace

bool is_valid_host(std::string_view host) {
  const auto is_name_byte = [](unsigned char byte) {
    return std::isalnum(byte) != 0 || byte == '-' || byte == '.' || byte == '_';
  };
  return !host.empty() && host.size() <= kHostNameBytesMax &&
         (std::ranges::all_of(host, is_name_byte) || is_ipv6_text(host));
}

base::Result<HostAndPort> parse_host_and_port(std::string_view text) {
  std::string_view host = text;
  std::uint16_t port = 0;
  const std::size_t colon = text.rfind(':');
  if (colon != std::string_view::npos && !text.ends_with(']') && !is_ipv6_text(text)) {
    const auto number =
        decimal_up_to(text.substr(colon + 1), std::numeric_limits<std::uint16_t>::max());
    if (!number || *number == 0) {
      return bad_address(text, "needs a port from 1 to 65535 after the colon");
    }
    host = text.substr(0, colon);
    port = static_cast<std::uint16_t>(*number);
  }
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  }
  if (!is_valid_host(host)) {
    return bad_address(text, "is not a host name or an IP address, with or without a port");
  }
  return HostAndPort{std::string(host), port};
}

std::optional<AddressPattern::IpBytes> AddressPattern::ip_of(std::string_view host) {
  std::string text(host.find(':') == std::string_view::npos ? kMappedIpv4Prefix : "");
  text += host;
  IpBytes bytes{};
  if (!is_valid_host(host) || inet_pton(AF_INET6, text.c_str(), bytes.data()) != 1) {
    return std::nullopt;
  }
  // Require a colon or a dot, because a short name such as "db" would form a valid IPv6 address
  // with the prefix.
  return host.find_first_of(":.") == std::string_view::npos ? std::nullopt : std::optional(bytes);
}

void AddressPattern::set_network(const IpBytes& address, unsigned prefix_bits) {
  prefix_bits_ = prefix_bits;
  for (unsigned at = 0; at < address.size(); ++at) {
    const unsigned kept = std::min(8U, prefix_bits - std::min(prefix_bits, 8 * at));
    network_[at] = static_cast<std::uint8_t>(address[at] & (0xFF00U >> kept));
  }
}

base::Result<AddressPattern> AddressPattern::parse(std::string_view text) {
  AddressPattern pattern;
  if (const std::size_t slash = text.find('/'); slash != std::string_view::npos) {
    const std::string_view host = text.substr(0, slash);
    const unsigned bits_max = is_ipv6_text(host) ? kIpv6Bits : kIpv4Bits;
    const auto network = ip_of(host);
    const auto bits = decimal_up_to(text.substr(slash + 1), bits_max);
    if (!network || !bits) {
      return bad_address(text, "is not a network such as 10.0.0.0/8 or fd00::/8");
    }
    pattern.set_network(*network, kIpv6Bits - bits_max + *bits);
    return pattern;
  }
  auto address = parse_host_and_port(text);
  if (!address) {
    return std::move(address).error();
  }
  pattern.port_ = address->port;
  if (const auto ip = ip_of(address->host)) {
    pattern.set_network(*ip, kIpv6Bits);
  } else {
    pattern.name_ = base::lower_case(address->host);
  }
  return pattern;
}

bool AddressPattern::matches(std::string_view host, std::uint16_t port) const {
  if (port_ != 0 && port_ != port) {
    return false;
  }
  if (!name_.empty()) {
    return base::equals_any_case(name_, host);
  }
  const auto ip = ip_of(host);
  if (!ip) {
    return false;
  }
  for (unsigned bit = 0; bit < prefix_bits_; ++bit) {
    if ((((*ip)[bit / 8] ^ network_[bit / 8]) & (0x80U >> (bit % 8))) != 0) {
      return false;
    }
  }
  return true;
}

std::vector<AddressPattern> AddressPattern::all_matching(std::string_view host, std::uint16_t port,
                                                         const std::set<unsigned>& prefix_bits) {
  std::vector<AddressPattern> patterns;
  const auto ip = ip_of(host);
  for (const std::uint16_t named_port : {port, std::uint16_t{0}}) {
    AddressPattern pattern;
    pattern.port_ = named_port;
    if (ip) {
      for (const unsigned bits : prefix_bits) {
        pattern.set_network(*ip, bits);
        patterns.push_back(pattern);
      }
    } else if (!host.empty()) {
      pattern.name_ = base::lower_case(host);
      patterns.push_back(pattern);
    }
  }
  return patterns;
}

}  // namespace kvferry::placement
