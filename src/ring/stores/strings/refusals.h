// Decides in advance which requests a store refuses, so that a transaction runs wholly or not at
// all.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "ring/stores/strings/step_cursor.h"

namespace kvferry::convergence {

/// The replies of the requests that must not run, by their number across all steps.
using Refusals = std::map<std::size_t, std::string>;

/// `error_of(cursor)` returns the error for one request, or "". It is called in order.
template <typename ErrorOf>
Refusals find_refusals(std::span<const LogStep> steps, ErrorOf error_of) {
  Refusals refusals;
  std::string_view cause;
  std::size_t unaborted = 0;  // The first part of the transaction that has no EXECABORT yet.
  for (StepCursor<LogRequest> at(steps); at.next();) {
    const bool is_joined = at.element().is_joined;
    unaborted = is_joined ? unaborted : at.number();
    cause = is_joined && !cause.empty() ? cause : error_of(at);
    if (!cause.empty() && !is_joined) {
      refusals[at.number()] = cause;
    }
    for (; !cause.empty() && is_joined && unaborted <= at.number(); ++unaborted) {
      refusals[unaborted] =
          "-EXECABORT Transaction discarded because of: " + std::string(cause.substr(1));
    }
  }
  return refusals;
}

}  // namespace kvferry::convergence
