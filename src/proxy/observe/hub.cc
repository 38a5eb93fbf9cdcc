#include "proxy/observe/hub.h"

namespace kvferry::observe {

void Hub::configure(const Settings& settings, base::SteadyTime now) {
  keys_.configure(settings.keys, now);
  const std::lock_guard lock(mutex_);
  traces_ = settings.traces;
}

Settings Hub::settings() const {
  const std::lock_guard lock(mutex_);
  return {.keys = keys_.settings(), .traces = traces_};
}

SpanQueue& Hub::add_queue() {
  const std::lock_guard lock(mutex_);
  return *queues_.emplace_back(std::make_unique<SpanQueue>());
}

std::vector<SpanQueue*> Hub::queues() const {
  const std::lock_guard lock(mutex_);
  std::vector<SpanQueue*> all;
  all.reserve(queues_.size());
  for (const auto& queue : queues_) {
    all.push_back(queue.get());
  }
  return all;
}

std::uint64_t Hub::dropped_spans() const {
  std::uint64_t dropped = 0;
  for (const SpanQueue* const queue : queues()) {
    dropped += queue->dropped();
  }
  return dropped;
}

}  // namespace kvferry::observe
