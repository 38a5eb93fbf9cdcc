// LateRemoval passes the effect of a blocking pop to one of the other children of a replicating
// route, and repeats the removal of an element that had not arrived there yet.
//
// The push that has woken the pop may come from another worker or proxy, so the pop's effect can
// overtake it. The child would then keep a job that a consumer has taken.
//
//   effect --misses--> answer --> pause --> count on the other child, then on the first --> remove
//
// A child that was added later misses old elements too, and a client may push an equal one, such as
// a semaphore's token. A removal is therefore repeated only if the child has more copies than the
// first one. Neither the client nor its later requests wait for that.
//
// Threads: It is used on one worker.
#pragma once

#include <array>
#include <cstddef>
#include <memory>

#include "core/base/clock.h"
#include "proxy/route/replicas/effect_route.h"

namespace kvferry::route {

/// The pauses before each look for the elements. After the last look, they count as old ones.
inline constexpr std::array kLateElementPauses = {base::Millis(10), base::Millis(200),
                                                  base::Millis(2000)};
/// This many effects may wait for one child. It bounds the memory while an old queue drains.
inline constexpr std::size_t kLateRemovalsMax = 4096;

class LateRemoval final : public EffectRoute {
 public:
  using EffectRoute::EffectRoute;

 private:
  std::unique_ptr<StepRun> make_run() override;

  std::size_t waiting_ = 0;
};

}  // namespace kvferry::route
