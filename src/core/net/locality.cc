#include "core/net/locality.h"

#include <array>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <netinet/in.h>
#include <string>
#include <string_view>
#include <sys/socket.h>

#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/net/socket.h"

namespace kvferry::net {
namespace {

/// An IPv6 address, or an IPv4 address that is mapped to one, in the byte order of the network.
using IpWords = std::array<std::uint32_t, 4>;

IpWords mapped_ip(std::uint32_t v4) {
  return {0, 0, htonl(0xffff), v4};
}

bool is_mapped_ip(const IpWords& ip) {
  return ip == mapped_ip(ip[3]);
}

IpWords ip_words_of(const Address& address) {
  IpWords ip{};
  if (address.family() == AF_INET) {
    ip = mapped_ip(reinterpret_cast<const sockaddr_in*>(address.get())->sin_addr.s_addr);
  } else if (address.family() == AF_INET6) {
    std::memcpy(ip.data(), &reinterpret_cast<const sockaddr_in6*>(address.get())->sin6_addr,
                sizeof(ip));
  }
  return ip;
}

std::uint32_t hex_word(std::string_view digits) {
  std::uint32_t word = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), word, 16);
  return word;
}

/// The kernel prints the words of an address as the numbers that they are in memory.
IpWords listed_ip(std::string_view digits) {
  constexpr std::size_t kWordDigits = 8;
  IpWords ip{};
  if (digits.size() != ip.size() * kWordDigits) {
    return mapped_ip(hex_word(digits));
  }
  for (std::size_t i = 0; i < ip.size(); ++i) {
    ip.at(i) = hex_word(digits.substr(i * kWordDigits, kWordDigits));
  }
  return ip;
}

struct PortOwners {
  std::vector<uid_t> of_address{};
  std::vector<uid_t> of_all_addresses{};
};

void add_port_owners(const char* list, const Address& server, PortOwners& owners) {
  constexpr std::size_t kAddressColumn = 1;
  constexpr std::size_t kStateColumn = 3;
  constexpr std::size_t kOwnerColumn = 7;
  const IpWords wanted = ip_words_of(server);
  std::ifstream file(list);
  std::string line;
  std::getline(file, line);  // The first line has the headings.
  while (std::getline(file, line)) {
    const std::vector<std::string_view> columns = base::split_words(line);
    uid_t owner = 0;
    // The listeners come first, and a busy host has very many rows after them.
    if (columns.size() <= kOwnerColumn || columns[kStateColumn] != "0A" ||
        !base::read_number(columns[kOwnerColumn], owner)) {
      return;
    }
    const std::string_view address = columns[kAddressColumn];
    const std::size_t colon = address.find(':');
    if (hex_word(address.substr(colon + 1)) != server.port()) {
      continue;
    }
    const IpWords ip = listed_ip(address.substr(0, colon));
    if (ip == wanted) {
      owners.of_address.push_back(owner);
    } else if (ip == IpWords{} || (ip == mapped_ip(0) && is_mapped_ip(wanted))) {
      owners.of_all_addresses.push_back(owner);
    }
  }
}

}  // namespace

bool is_loopback(const Address& address) {
  const IpWords ip = ip_words_of(address);
  return is_mapped_ip(ip) ? ntohl(ip[3]) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET
                          : ip == IpWords{0, 0, 0, htonl(1)};
}

bool has_local_peer(int fd) {
  const Address own = local_address(fd);
  const Address peer = peer_address(fd);
  return own.is_unix() || is_loopback(peer) ||
         (peer.is_set() && ip_words_of(peer) == ip_words_of(own));
}

std::vector<uid_t> listener_owners(int fd) {
  const Address server = peer_address(fd);
  if (server.is_unix()) {
    ucred listener{};
    socklen_t size = sizeof(listener);
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &listener, &size) != 0) {
      return {};
    }
    return {listener.uid};
  }
  // The connection's own row does not serve, because it has no owner until it has been accepted.
  PortOwners owners;
  add_port_owners("/proc/thread-self/net/tcp", server, owners);
  add_port_owners("/proc/thread-self/net/tcp6", server, owners);
  // The kernel prefers a listener for the very address.
  return owners.of_address.empty() ? owners.of_all_addresses : owners.of_address;
}

}  // namespace kvferry::net
