// These structs hold the options of mcp.backend and mcp.pool, as in memcached's built-in proxy.
//
// Source: docs/reference/routelib.md, "Backends" and "Pools of backends".
// Threads: the control thread builds them. Once published, they are immutable and shared.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/clock.h"
#include "core/call/answerer.h"
#include "core/net/tls_context.h"
#include "proxy/backend/options.h"
#include "proxy/placement/placement.h"

namespace kvferry::pool {

inline constexpr std::uint32_t kMcpConnectionsMax = 8;

struct McpBackendOptions {
  std::string label;  // Identity across reloads and in statistics.
  std::string host;   // Name or address.
  std::string port;
  base::Micros connect_timeout{5'000'000};
  base::Micros read_timeout{3'000'000};
  base::Seconds retry_waittime{3};
  std::uint32_t failure_limit = 3;  // Consecutive failures allowed; one more marks it bad.
  std::uint32_t depth_limit = 0;    // Queue length above which new requests fail; 0: none.
  base::Micros flap_time{0};        // A connection must outlive this to count as stable; 0: off.
  double flap_backoff_ramp = 1.5;
  base::Seconds flap_backoff_max{3600};
  bool tcp_keepalive = false;
  bool is_tls = false;
  net::TlsContextPtr tls;         // Set if is_tls, once a pool names the backend.
  bool is_down = false;           // Never connected to; every request fails.
  std::uint32_t connections = 1;  // For each worker that owns connections.
  call::ReplyLogging logging;

  friend bool operator==(const McpBackendOptions&, const McpBackendOptions&) = default;
};

struct McpPoolOptions {
  std::vector<std::shared_ptr<const McpBackendOptions>> backends;  // In array order; may be empty.
  placement::PlacementOptions placement;
  /// The result of place_mcp_pool(), which all workers share. If null, each computes its own.
  std::shared_ptr<const placement::Placement> placed;
  /// Pools share the connections to a backend only if they have the same prefix.
  std::string prefix;
  /// Whether a multi-key get sends each backend one request for all its keys. If unset, the route
  /// decides.
  std::optional<bool> has_wide_gets;
  bool is_process_wide = false;  // One set of connections for the whole process ("iothread").
};

}  // namespace kvferry::pool
