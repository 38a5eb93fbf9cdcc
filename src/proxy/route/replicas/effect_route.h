// EffectRoute is the base of the routes through which a replicating route passes an effect to one
// of its other children. They may consult the first child, and they take no holds.
//
// Threads: They are used on one worker.
#pragma once

#include <cstddef>
#include <utility>

#include "proxy/route/tiers/step_route.h"

namespace kvferry::route {

/// The children of an EffectRoute.
inline constexpr std::size_t kFirstChild = 0;
inline constexpr std::size_t kOtherChild = 1;

class EffectRoute : public StepRoute {
 public:
  /// `setup` is that of the replicating route.
  EffectRoute(const RouteSetup& setup, const RouteChild& other)
      : StepRoute({.loop = setup.loop,
                   .calls = setup.calls,
                   .host = setup.host,
                   .children = {setup.children.front(), other}},
                  kOtherChild) {}
};

/// The base of the runs of an EffectRoute. Their first step is Run::start().
template <typename Run>
class EffectRun : public StepRun {
 protected:
  using Step = void (Run::*)();

  /// Sets the next step. A step that sets none ends the run.
  void then(Step next) { next_ = next; }

 private:
  friend Run;

  explicit EffectRun(StepRoute& route) : StepRun(route) {}

  bool step() final {
    (static_cast<Run*>(this)->*(next_ == nullptr ? &Run::start : std::exchange(next_, nullptr)))();
    return next_ != nullptr;
  }

  Step next_ = nullptr;
};

}  // namespace kvferry::route
