#include "server/runtime/pools/publish_batcher.h"

#include <algorithm>
#include <utility>

namespace kvferry::runtime {
namespace {

/// The pause after a publication, as a multiple of its duration, and the limits of that pause.
constexpr int kPublishPauseFactor = 4;
constexpr base::Nanos kPublishPauseMin = base::Millis(10);
constexpr base::Nanos kPublishPauseMax = base::Millis(1000);

}  // namespace

PublishBatcher::PublishBatcher(net::Loop& loop, std::function<void()> publish)
    : loop_(loop),
      publish_(std::move(publish)),
      task_(net::Task::Callback::to<&PublishBatcher::publish_now>(this)),
      timer_(net::Timer::Callback::to<&PublishBatcher::publish_now>(this)) {}

void PublishBatcher::publish_now() {
  task_.cancel();
  timer_.cancel();
  // The loop's own clock stands still during an iteration.
  const base::SteadyTime start = base::SteadyTime::clock::now();
  publish_();
  const base::SteadyTime end = base::SteadyTime::clock::now();
  paused_until_ = end + std::clamp<base::Nanos>((end - start) * kPublishPauseFactor,
                                                kPublishPauseMin, kPublishPauseMax);
}

void PublishBatcher::publish_soon() {
  if (is_pending()) {
    return;
  }
  if (loop_.now() >= paused_until_) {
    loop_.defer(task_);
  } else {
    loop_.timers().arm(timer_, paused_until_);
  }
}

}  // namespace kvferry::runtime
