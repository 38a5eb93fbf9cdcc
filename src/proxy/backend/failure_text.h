// Composes the error replies that a pool generates itself, in the pool's error style.
//
// The kvferry style says what failed, where, and whether the command may have run. The twemproxy
// style is the text of a system error. Redis clients receive the same facts as a RESP error whose
// first word is the kind of failure.
//
// Threads: Only a call's own worker may answer it. The other functions are pure.
#pragma once

#include <cerrno>
#include <string>
#include <string_view>

#include "core/call/call.h"
#include "proxy/backend/greeting.h"
#include "proxy/backend/options.h"
#include "proxy/backend/stats.h"

namespace kvferry::backend {

/// A call::Failure with the details that its error text, the log and health tracking need.
struct Failure {
  FailureKind kind = FailureKind::Down;
  int error = 0;                // errno of the cause, 0 when there is none.
  bool may_have_run = false;    // Bytes of the request may have reached the backend.
  std::string_view evidence{};  // The backend's bytes, for BadReply and Handshake. They are
                                // for the log, and valid only during the call.
  std::string_view detail{};    // A constant: the refused step of a Handshake (greeting.h), or
                                // an unusual cause of Overload, Down or Draining.
  bool is_of_request = false;   // The server has refused a request, and may have lost the framing.
  GreetingRefusal refusal = GreetingRefusal::None;  // Of Handshake: why the server refused.
  bool is_backend_behind = false;  // Of Overload: the cause is a backend that answers too slowly.

  /// Returns the part that travels with the reply. Its kind is Overload exactly when the cause is a
  /// limit of kvferry, which says nothing about the backend or its keys.
  call::Failure summary() const noexcept {
    const FailureKind cause = error == EMFILE     ? FailureKind::Overload
                              : is_backend_behind ? FailureKind::Down
                                                  : kind;
    return {.kind = cause, .may_have_run = may_have_run};
  }
};

/// The failure of a request to a server that awaits the replay of its delete log.
inline constexpr Failure kWithheld{.kind = FailureKind::Down,
                                   .detail = "the backend has missed deletes"};

/// Returns the failure of a connection whose greeting the server answered with `reply`.
inline Failure handshake_failure(GreetingRefusal refusal, std::string_view reply) noexcept {
  return {.kind = FailureKind::Handshake,
          .evidence = reply,
          .detail = refusal_text(refusal),
          .refusal = refusal};
}

/// Whether `failure` counts against the server's health. A refused request, a client's refused
/// login, a replica without data and a lack of descriptors do not. Nor does a missing database,
/// unless it may be the pool's first and no periodic health check would notice that.
inline bool speaks_against_server(const PoolOptions& options, const Failure& failure) {
  const bool is_of_login = options.redis.is_of_client && failure.kind == FailureKind::Handshake;
  const bool is_of_database =
      failure.refusal == GreetingRefusal::Database &&
      (options.redis.db_base == 0 || options.topology.kind == TopologyKind::Cluster);
  return !is_of_login && !is_of_database && !failure.is_of_request && failure.error != EMFILE &&
         failure.refusal != GreetingRefusal::NotInSync;
}

/// Returns the error line, with its line end, in the pool's protocol. `label` names the backend.
std::string failure_line(const PoolOptions& options, const std::string& label,
                         const Failure& failure);

/// Fails `call` because the pool has no usable backend for it.
void answer_no_backend(call::Call& call, const PoolOptions& options);

/// Returns the parenthesis, with a leading space, that ends an error for Redis clients. It is empty
/// under ErrorDetail::None.
std::string redis_place(const PoolOptions& options, const std::string& label);

}  // namespace kvferry::backend
