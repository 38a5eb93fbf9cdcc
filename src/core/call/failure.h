// Failure: why a call got no reply from its backend, as a value that code can act on.
//
// The error text that travels with a failure is for the client alone. Retries, quorums and
// statistics read this type, so rewording an error changes no decision.
#pragma once

#include <cstdint>

namespace kvferry::call {

/// The kinds up to Handshake are failures of a backend; their values index its counters.
enum class FailureKind : std::uint8_t {
  Unresolved,      // The backend's name has no address.
  ConnectRefused,  // The connection attempt failed.
  ConnectTimeout,  // The connection attempt took too long.
  Timeout,         // The reply did not arrive in time.
  Closed,          // The connection was closed or reset before the reply was complete.
  BadReply,        // The backend sent bytes that are not a reply to the request.
  Overload,        // A queue or memory limit was reached.
  Down,            // The backend is known to be unhealthy, so the call was not attempted.
  Draining,        // A reload removed the backend.
  Handshake,       // The backend refused the set-up of a new connection, such as AUTH.
  Rejected,        // kvferry refused the request itself, or a route or script could not serve it.
  None,            // The reply is the backend's own, which may be an error of that backend.
};

struct Failure {
  FailureKind kind = FailureKind::None;
  /// False only when no backend can have executed any part of the request, so that sending it
  /// again is safe.
  bool may_have_run = false;

  explicit constexpr operator bool() const noexcept { return kind != FailureKind::None; }
  friend constexpr bool operator==(const Failure&, const Failure&) = default;
};

/// The failure of a request that reached no backend.
constexpr Failure not_sent(FailureKind kind) noexcept {
  return {.kind = kind, .may_have_run = false};
}

/// The failure of a request that a backend may have executed.
constexpr Failure outcome_unknown(FailureKind kind) noexcept {
  return {.kind = kind, .may_have_run = true};
}

}  // namespace kvferry::call
