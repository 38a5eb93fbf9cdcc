// EventHub: copies each event into the queue of every subscriber.
//
// Threads: any.
#pragma once

#include <cstddef>
#include <kvferry/events.h>
#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

namespace kvferry::embed {

class EventHub {
 public:
  /// Returns a reader of later events, which may outlive the hub. Its queue holds `capacity`
  /// events, at least one. Further events are dropped, and counted in one Lost event.
  std::unique_ptr<Subscription> subscribe(std::size_t capacity);
  bool has_subscribers();
  void publish(const Event& event);
  /// Publishes one Log event for each line of `text`.
  void publish_log(std::string_view text);

 private:
  class Queue;
  class Reader;

  std::mutex mutex_;
  std::vector<std::weak_ptr<Queue>> queues_;
};

}  // namespace kvferry::embed
