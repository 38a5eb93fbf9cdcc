// NodeRules: applies a pool's `rewrite`, `allow_nodes` and `zones` to the addresses that servers,
// Sentinels and DNS report.
//
// Threads: control.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/result.h"
#include "proxy/backend/topology_options.h"
#include "proxy/placement/address_pattern.h"
#include "proxy/placement/server_options.h"
#include "proxy/topology/layout.h"

namespace kvferry::topology {

/// Returns host:port, with an IPv6 address in brackets, or the path of a Unix socket.
std::string address_label(std::string_view host, std::uint16_t port);

/// Returns the stand-in for the primary of shard `name` while that primary is unknown.
placement::ServerOptions unknown_primary(const std::string& name);

/// Returns the patterns of `zones` that match no server of `layout`.
std::vector<std::string> unmatched_zone_patterns(const backend::TopologyOptions& options,
                                                 const Layout& layout);

class NodeRules {
 public:
  /// The configuration has validated the patterns. The first rule that matches applies.
  explicit NodeRules(const backend::TopologyOptions& options);

  /// Returns the server to connect to for a reported address. `allow_nodes` is checked after the
  /// rewrite, and `zones` may match either address.
  base::Result<placement::ServerOptions> locate(std::string_view host, std::uint16_t port) const;
  /// Returns true if `allow_nodes` permits a connection to `server`.
  bool allows(const placement::ServerOptions& server) const;
  /// Returns true if a pattern of any of the three keys matches the address.
  bool mentions(std::string_view host, std::uint16_t port) const;
  /// Gives a configured server its zone, unless it has one.
  placement::ServerOptions with_zone(placement::ServerOptions server) const;

 private:
  struct Rule {
    placement::AddressPattern pattern;
    std::string value;
  };

  static std::vector<Rule> parse_rules(const std::vector<backend::AddressRule>& rules);
  /// Returns an empty text if no rule matches.
  static std::string value_for(const std::vector<Rule>& rules, std::string_view host,
                               std::uint16_t port);

  std::vector<Rule> rewrites_;
  std::vector<Rule> zones_;
  std::vector<placement::AddressPattern> allowed_;
  bool allows_all_;
};

}  // namespace kvferry::topology
