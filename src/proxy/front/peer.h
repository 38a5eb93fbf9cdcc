// PeerAddress is a compact copy of a client's address. The functions format it for logs.
//
// Source:  The lines follow memcached's `watch connevents`.
// Threads: These are plain values.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/net/address.h"

namespace kvferry::front {

struct PeerAddress {
  std::array<std::uint8_t, 16> ip{};
  std::int32_t fd = -1;
  std::uint16_t port = 0;
  std::uint16_t family = 0;  // AF_INET, AF_INET6, or a family without an IP address.

  static PeerAddress of(const net::Address& address, int fd) noexcept;
};

/// Returns true for a loopback address or a Unix socket.
bool is_local(const PeerAddress& peer) noexcept;
/// Returns "127.0.0.1:50188", "[::1]:50188" or, for a Unix socket, "unix:0".
std::string peer_text(const PeerAddress& peer);
/// Returns fields such as "type=conn_new rip=127.0.0.1 rport=5 transport=tcp cfd=7".
std::string conn_new_fields(const PeerAddress& peer);
/// Returns the fields of a closed connection. `reason` is normal, error, idle_timeout or shutdown.
std::string conn_close_fields(const PeerAddress& peer, std::string_view reason);

}  // namespace kvferry::front
