// StreamOrder passes an effect to one of the other children of a replicating route, once that child
// has the entries that precede the effect's new stream entries.
//
// A server refuses an entry whose id is below its stream's last one. The effects of two workers or
// proxies travel on different connections, so the later entry would otherwise shut the earlier one
// out for good.
//
//   for each stream: ask the first child for the preceding id --> poll the other child's last id
//
// Of a stream's entries on one worker, only the first polls without a pause. It wakes the next one.
//
// The wait ends early if the child's stream stops growing, because a child that was added later or
// has failed may never get the preceding entry. If that entry arrives after all, the child refuses
// it, and its client gets an error.
//
// Threads: It is used on one worker.
#pragma once

#include <memory>

#include "core/base/clock.h"
#include "proxy/route/replicas/effect_route.h"

namespace kvferry::route {

/// How long an effect waits for a stream that does not grow, and for one that does not exist.
inline constexpr base::Millis kStreamStallMax{1000};
inline constexpr base::Millis kStreamAbsenceMax{100};

/// Returns whether `ask` has an XADD.
bool adds_stream_entry(const request::RedisCommandOrBlock& ask);

class StreamOrder final : public EffectRoute {
 public:
  /// `setup` is that of the replicating route, which must hold each request until it is answered.
  StreamOrder(const RouteSetup& setup, const RouteChild& other);
  ~StreamOrder() override;

  struct Queue;

 private:
  std::unique_ptr<StepRun> make_run() override;

  std::unique_ptr<Queue> queue_;
};

}  // namespace kvferry::route
