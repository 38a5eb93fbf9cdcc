// FailureTap: stands in front of a RecordingSink and records the typed failure of each call.
#pragma once

#include <map>

#include "call/call.h"
#include "tests/support/recording_sink.h"

namespace kvferry::test {

class FailureTap final : public call::ReplySink {
 public:
  explicit FailureTap(RecordingSink& sink) : sink_(sink) {}

  /// Watches the call of `outcome`, which must not have been answered yet.
  Outcome& watch(Outcome& outcome) {
    outcome.call->sink = this;
    outcomes_[outcome.call] = &outcome;
    return outcome;
  }
  /// Returns the failure of the last reply part of a watched call.
  call::Failure of(const Outcome& outcome) const { return failures_.at(&outcome); }

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override {
    failures_[outcomes_.at(&call)] = part.failure;
    return sink_.on_reply(call, part);
  }

 private:
  RecordingSink& sink_;
  std::map<const call::Call*, const Outcome*> outcomes_;
  std::map<const Outcome*, call::Failure> failures_;
};

}  // namespace kvferry::test
