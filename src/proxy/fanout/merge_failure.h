// The typed failure of a reply that is merged from the replies of several backends.
// A part is the request that one of those backends receives.
//
// Threads: pure functions.
#pragma once

#include <algorithm>
#include <functional>

#include "core/call/failure.h"
#include "proxy/backend/options.h"

namespace kvferry::fanout {

/// A part's reply was cut off.
inline constexpr call::Failure kLostPart = call::outcome_unknown(call::FailureKind::Closed);
/// A part's reply does not fit the command.
inline constexpr call::Failure kBadPart = call::outcome_unknown(call::FailureKind::BadReply);
/// The parts' replies are too large to keep.
inline constexpr call::Failure kMergeTooLarge = call::outcome_unknown(call::FailureKind::Overload);

/// Returns the rule for a merge after a part has failed with `failure`. A part that a limit of
/// kvferry has refused says nothing about its keys, so it is never reported as misses.
constexpr backend::OnPartial on_partial_after(backend::OnPartial rule,
                                              call::Failure failure) noexcept {
  const bool is_own_limit = failure.kind == call::FailureKind::Overload;
  return is_own_limit && rule == backend::OnPartial::Null ? backend::OnPartial::Error : rule;
}

/// Whether a backend may have run the part that has `failure`. A part without one was answered or
/// is still in flight.
constexpr bool part_may_have_run(call::Failure failure) noexcept {
  return !failure || failure.may_have_run;
}

/// Returns the failure of a merged reply that reports an error of `kind`, or no failure if that
/// error is a backend's own. The request may have run if any of its `parts` may have.
template <typename Parts, typename FailureOf = std::identity>
call::Failure merged_failure(call::FailureKind kind, const Parts& parts,
                             FailureOf failure_of = {}) {
  if (kind == call::FailureKind::None) {
    return {};
  }
  return {.kind = kind, .may_have_run = std::ranges::any_of(parts, part_may_have_run, failure_of)};
}

/// Returns the kind of a PARTIAL error whose first failed part has `first`. That error is always
/// kvferry's, even when it quotes an error of a backend.
constexpr call::FailureKind partial_kind(call::Failure first) noexcept {
  return first ? first.kind : call::FailureKind::Rejected;
}

}  // namespace kvferry::fanout
