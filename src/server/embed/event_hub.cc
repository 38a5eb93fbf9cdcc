#include "server/embed/event_hub.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <optional>
#include <string>
#include <utility>

namespace kvferry::embed {
namespace {

/// A longer wait would overflow the clock.
constexpr std::chrono::milliseconds kEventWaitMax = std::chrono::years(10);

}  // namespace

class EventHub::Queue {
 public:
  explicit Queue(std::size_t capacity) : capacity_(std::max<std::size_t>(capacity, 1)) {}

  /// Lost and Stopped may exceed the capacity, so that a reader can rely on both.
  void push(const Event& event) {
    const std::scoped_lock lock(mutex_);
    if (events_.size() < capacity_ || event.kind == EventKind::Stopped) {
      events_.push_back(event);
    } else if (events_.back().kind == EventKind::Lost) {
      ++events_.back().count;
    } else {
      events_.push_back({.kind = EventKind::Lost, .count = 1});
    }
    arrived_.notify_all();
  }

  std::optional<Event> pop(std::chrono::milliseconds timeout) {
    std::unique_lock lock(mutex_);
    if (!arrived_.wait_for(lock, std::min(timeout, kEventWaitMax),
                           [this] { return !events_.empty(); })) {
      return std::nullopt;
    }
    Event event = std::move(events_.front());
    events_.pop_front();
    return event;
  }

 private:
  const std::size_t capacity_;
  std::mutex mutex_;
  std::condition_variable arrived_;
  std::deque<Event> events_;
};

class EventHub::Reader final : public Subscription {
 public:
  explicit Reader(std::shared_ptr<Queue> queue) : queue_(std::move(queue)) {}
  std::optional<Event> next(std::chrono::milliseconds timeout) override {
    return queue_->pop(timeout);
  }

 private:
  std::shared_ptr<Queue> queue_;
};

std::unique_ptr<Subscription> EventHub::subscribe(std::size_t capacity) {
  auto queue = std::make_shared<Queue>(capacity);
  const std::scoped_lock lock(mutex_);
  queues_.push_back(queue);
  return std::make_unique<Reader>(std::move(queue));
}

bool EventHub::has_subscribers() {
  const std::scoped_lock lock(mutex_);
  std::erase_if(queues_, [](const std::weak_ptr<Queue>& queue) { return queue.expired(); });
  return !queues_.empty();
}

void EventHub::publish(const Event& event) {
  const std::scoped_lock lock(mutex_);
  for (const std::weak_ptr<Queue>& subscriber : queues_) {
    if (const std::shared_ptr<Queue> queue = subscriber.lock()) {
      queue->push(event);
    }
  }
}

void EventHub::publish_log(std::string_view text) {
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    publish({.kind = EventKind::Log, .text = std::string(line)});
    text.remove_prefix(std::min(line.size() + 1, text.size()));
  }
}

}  // namespace kvferry::embed
