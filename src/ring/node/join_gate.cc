#include "ring/node/join_gate.h"

namespace kvferry::ring {

std::string_view JoinGate::review(const Availability& availability,
                                  const convergence::Readiness* readiness, base::SteadyTime now) {
  using convergence::CatchUp;
  const convergence::Readiness without_reports;
  const convergence::Readiness& own = readiness == nullptr ? without_reports : *readiness;
  if (!availability.why_unready.empty() || !own.is_connected || own.catch_up == CatchUp::UnderWay) {
    absent_since_.reset();
  } else {
    absent_since_ = absent_since_.value_or(now);
    const bool lacks_nothing = !own.lacks_partner && own.catch_up == CatchUp::Done;
    is_open_ = is_open_ || lacks_nothing || availability.awaits_ordered_start ||
               now - *absent_since_ >= kAbsenceMin;
  }
  // A name that this node cannot find may belong to a member that its peers reach. That is no
  // ordered start, but a DNS cache that remembers the time between two pods.
  if (availability.awaits_ordered_start && (is_open_ || own.is_connected)) {
    return {};
  }
  return availability.why_unready.empty() && !is_open_ ? kJoiningState : availability.why_unready;
}

}  // namespace kvferry::ring
