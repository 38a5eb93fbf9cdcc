// PublishBatcher: merges changes that arrive close together into one publication.
//
// A lone change is published at the end of its event-loop iteration. After each publication the
// batcher pauses for a multiple of the time that it took. A storm of changes, such as a thousand
// ejections, therefore costs a bounded share of the control thread and of the workers.
//
// Threads: control.
#pragma once

#include <functional>

#include "core/base/clock.h"
#include "core/net/loop.h"
#include "core/net/timer.h"

namespace kvferry::runtime {

class PublishBatcher {
 public:
  /// `loop` must outlive the batcher.
  PublishBatcher(net::Loop& loop, std::function<void()> publish);
  PublishBatcher(const PublishBatcher&) = delete;
  PublishBatcher& operator=(const PublishBatcher&) = delete;

  /// Publishes before it returns, including all pending changes.
  void publish_now();
  /// Calls `publish` later from the loop, after the pause. Calls until then share that publication.
  void publish_soon();
  bool is_pending() const { return task_.is_queued() || timer_.is_armed(); }

 private:
  net::Loop& loop_;
  std::function<void()> publish_;
  net::Task task_;
  net::Timer timer_;
  base::SteadyTime paused_until_{};
};

}  // namespace kvferry::runtime
