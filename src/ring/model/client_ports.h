// ClientPorts: where the clients of a node with `sentinel_listen` or `cluster_listen` reach it.
// Nodes exchange these, so that each can name the others.
//
// Threads: plain values.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>

namespace kvferry::convergence {

struct HostPort {
  std::string host{};
  std::uint16_t port = 0;  // It is 0 if the node has no such listener.

  static auto fields(auto& self) { return std::tie(self.host, self.port); }
  friend bool operator==(const HostPort&, const HostPort&) = default;
};

struct ClientPorts {
  HostPort data{};
  HostPort sentinel{};
  /// `data` is `primary_listen`. A hello has this among its flags, so it is no field here.
  bool reports_roles = false;
  HostPort cluster{};  // A hello has this after its flags.

  static auto fields(auto& self) { return std::tie(self.data, self.sentinel); }
};

}  // namespace kvferry::convergence
