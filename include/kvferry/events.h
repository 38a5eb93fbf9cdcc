// Events: what happens in a running server. Server::subscribe() returns a queue of them.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

namespace kvferry {

/// Later versions may add kinds.
enum class EventKind {
  Started,       // The listeners are bound.
  Stopped,       // This is the last event. `text` is the error if the server failed.
  Reloaded,      // A new configuration is in force.
  ReloadFailed,  // `text` is the error.
  BackendDown,   // `pool` and `name` identify the backend.
  BackendUp,     // A backend that was down has returned.
  PeerDown,      // `name` is the address of another ring node.
  PeerUp,
  Log,   // `text` is a line of the log. There are none if the configuration names a log file.
  Lost,  // The queue was full, and `count` events are missing at this place.
};

struct Event {
  EventKind kind = EventKind::Log;
  std::string pool{};
  std::string name{};
  std::string text{};
  std::uint64_t count = 0;
};

/// A bounded queue of events, for which the server never waits.
///
/// Lifetime: it may outlive its server. Destroying it ends the subscription.
/// Threads: any.
class Subscription {
 public:
  virtual ~Subscription() = default;

  /// Returns the oldest event, or nothing if none arrives within `timeout`.
  virtual std::optional<Event> next(std::chrono::milliseconds timeout) = 0;
};

}  // namespace kvferry
