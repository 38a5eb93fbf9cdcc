// Hub holds the sampling state that the workers and the control thread share: the settings, the key
// tracker and the span queues.
// A plan is the immutable configuration that the control thread sends to the workers.
//
// Lifetime: It outlives the workers.
// Threads:  any. Workers use it when they adopt a plan, not for each request.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "core/base/clock.h"
#include "proxy/observe/key_tracker.h"
#include "proxy/observe/settings.h"
#include "proxy/observe/span_queue.h"

namespace kvferry::observe {

class Hub {
 public:
  /// Workers follow the new settings when they adopt their next plan.
  void configure(const Settings& settings, base::SteadyTime now);
  Settings settings() const;

  KeyTracker& keys() noexcept { return keys_; }
  const KeyTracker& keys() const noexcept { return keys_; }

  /// Returns a new queue for one worker. It lives as long as the hub.
  SpanQueue& add_queue();
  std::vector<SpanQueue*> queues() const;
  /// Returns the number of spans for which the workers had no room.
  std::uint64_t dropped_spans() const;

 private:
  KeyTracker keys_;
  mutable std::mutex mutex_;
  TraceSettings traces_;
  std::vector<std::unique_ptr<SpanQueue>> queues_;
};

}  // namespace kvferry::observe
