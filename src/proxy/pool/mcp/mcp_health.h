// McpHealth decides whether one connection of a script's backend is marked bad, and for how long.
//
// It counts consecutive failures until a connection is validated. It also counts connections that
// end soon after they were made as flapping, until one lasts.
//
// Source: docs/reference/routelib.md, "Backends".
// Threads: one at a time. The class does no I/O, and the caller supplies the time.
#pragma once

#include <cstdint>

#include "core/base/clock.h"
#include "proxy/pool/mcp/mcp_failure.h"
#include "proxy/pool/mcp/mcp_options.h"

namespace kvferry::pool {

class McpHealth {
 public:
  struct Verdict {
    bool is_bad = false;        // If true, wait for `pause`; otherwise reconnect at once.
    bool is_newly_bad = false;  // The connection was not marked bad before.
    bool is_flapping = false;   // Flapping is the reason for is_bad.
    base::Seconds pause{0};
  };

  /// Reports that a new connection has answered `version`.
  void on_validated(base::SteadyTime now) noexcept;
  /// Counts a failed connection or attempt, and returns when to connect again.
  Verdict on_failure(const McpBackendOptions& options, McpFailure failure,
                     base::SteadyTime now) noexcept;

  bool is_bad() const noexcept { return is_bad_; }
  std::uint32_t failures() const noexcept { return failures_; }
  std::uint32_t flaps() const noexcept { return flaps_; }

 private:
  std::uint32_t failures_ = 0;         // Since the last validation.
  std::uint32_t flaps_ = 0;            // Consecutive connections that did not last.
  base::SteadyTime last_change_at_{};  // The last validation or failure.
  bool is_bad_ = false;
};

/// Returns the pause after `flaps` flaps. It is retry_waittime grown by flap_backoff_ramp, in whole
/// seconds from 1 to flap_backoff_max.
base::Seconds mcp_flap_pause(const McpBackendOptions& options, std::uint32_t flaps) noexcept;

}  // namespace kvferry::pool
