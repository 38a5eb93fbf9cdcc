// The error lines that a pool makes itself, in the wording that the pool asks for.
//
// Kvferry style says what failed, where, and whether the command may have run; twemproxy style is
// what twemproxy writes: the text of a system error. Clients of Redis get the same facts as an
// error of their protocol, whose first word is the kind.
#pragma once

#include <cerrno>
#include <string>
#include <string_view>

#include "backend/greeting.h"
#include "backend/options.h"
#include "backend/stats.h"
#include "call/call.h"

namespace kvferry::backend {

/// A call::Failure with the details that its error text, the log and health tracking need.
struct Failure {
  FailureKind kind = FailureKind::Down;
  int error = 0;                // errno of the cause, 0 when there is none.
  bool may_have_run = false;    // Bytes of the request may have reached the backend.
  std::string_view evidence{};  // What the backend sent, of BadReply and Handshake; for the log,
                                // valid during the call.
  std::string_view detail{};  // Of Handshake: which part of it, a constant (backend/greeting.h). Of
                              // Overload and Draining: what happened, when not the usual.
  bool is_of_request = false;  // The server has refused one, and may have lost step over it.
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

/// Returns the failure of a connection whose greeting the server answered with `reply`.
inline Failure handshake_failure(GreetingRefusal refusal, std::string_view reply) noexcept {
  return {.kind = FailureKind::Handshake,
          .evidence = reply,
          .detail = refusal_text(refusal),
          .refusal = refusal};
}

/// Whether `failure` says something of the server's health. It does not when the server refuses a
/// client's request or login, or when we have no descriptor to reach it with.
inline bool speaks_against_server(const PoolOptions& options, const Failure& failure) {
  const bool is_of_login = options.redis.is_of_client && failure.kind == FailureKind::Handshake;
  return !is_of_login && !failure.is_of_request && failure.error != EMFILE;
}

/// One line, with its line end, in the protocol of the pool. `label` is the backend's.
std::string failure_line(const PoolOptions& options, const std::string& label,
                         const Failure& failure);

/// Fails `call` because the pool has no usable backend for it.
void answer_no_backend(call::Call& call, const PoolOptions& options);

/// The parenthesis at the end of an error line for clients of Redis, a blank before it; empty where
/// the pool wants none.
std::string redis_place(const PoolOptions& options, const std::string& label);

}  // namespace kvferry::backend
