// SplitSurvey collects the SplitSamples of all members, and decides from them whether a change of
// members would make requests fail that clients are sending.
//
// Lifetime: The constructor's arguments must outlive this object, and must not call any of this
// object's callbacks after its destruction.
// Threads:  Only the first worker thread, which runs the replication engine, uses this code.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ring/engine/engine.h"
#include "ring/service/split_samples.h"

namespace kvferry::convergence {

/// The message type that asks a peer for its samples. EngineRunner passes these messages to the
/// SplitSurvey, so the replication engine never sees them.
inline constexpr MessageType kSplitSurveyType{97};
/// A survey goes on without the members that have not answered after this time.
inline constexpr base::Millis kSplitSurveyTimeout{1'000};

class SplitSurvey {
 public:
  SplitSurvey(const SplitSamples& own, const Engine& engine, Environment& environment,
              Network& network)
      : own_(own), engine_(engine), environment_(environment), network_(network) {}

  /// Asks the members for their samples. `done` runs once, possibly before this returns.
  void refresh(base::Callback<void()> done);
  void on_request(Responder respond) const;
  /// Implements EngineHost::obstacle_of_split(). It starts a survey if the last one is old.
  std::string obstacle(const ring::Ring& present, const ring::Ring& next);

 private:
  const SplitSamples& own_;
  const Engine& engine_;
  Environment& environment_;
  Network& network_;
  std::vector<SplitSample> samples_;
  base::SteadyTime next_due_{};
  std::optional<base::SteadyTime> ended_at_;
};

}  // namespace kvferry::convergence
