// Redirect: an error with which a Redis server declines a request that another server, or a later
// attempt, can serve.
//
// Source:    redis.io, "Redis cluster specification".
// Lifetime:  `host` views the parsed line.
// Threads:   values and pure functions.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::backend {

struct Redirect {
  enum class Kind : std::uint8_t {
    None,
    Moved,
    Ask,
    TryAgain,
    ClusterDown,
    ReadOnly,
    Loading,
    MasterDown,
  };

  Kind kind = Kind::None;
  // MOVED and ASK set these three. The port is 0 if the line is malformed.
  std::uint16_t slot = 0;
  std::uint16_t port = 0;
  std::string_view host{};  // Empty for the host that sent the error.

  bool names_node() const noexcept { return kind == Kind::Moved || kind == Kind::Ask; }
};

/// Parses an error reply, from its '-' on. The line end is optional.
Redirect parse_redirect(std::string_view line) noexcept;

/// Returns `line` from its "-READONLY" on, if that is in a replica's words and not in those of a
/// script or a proxy. Otherwise the result is empty.
std::string_view replica_refusal(std::string_view line) noexcept;

}  // namespace kvferry::backend
