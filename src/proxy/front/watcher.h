// Watcher delivers the lines of log streams to the event loop of a client that has sent `watch` or
// MONITOR.
//
// Lifetime: The hub and the loop must outlive it. `on_lines` never runs after its destruction.
// Threads:  It is used on one worker. The hub may notify it from any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "core/base/delegate.h"
#include "core/net/loop.h"
#include "core/watch/hub.h"

namespace kvferry::front {

class Watcher {
 public:
  /// Returns null if the hub has reached its limit of watchers. `on_lines` runs on `loop` whenever
  /// the first line after a take() has arrived.
  static std::unique_ptr<Watcher> start(watch::Hub& hub, watch::StreamMask mask, net::Loop& loop,
                                        base::Delegate<void()> on_lines);
  ~Watcher();
  Watcher(const Watcher&) = delete;
  Watcher& operator=(const Watcher&) = delete;

  /// Removes and returns the buffered lines, preceded by "skipped=<n>" if any were lost.
  std::string take() { return feed_->take(); }
  /// Acts like take(), but reports the number of lost lines in `skipped`.
  std::string take(std::uint64_t& skipped) { return feed_->take(skipped); }

 private:
  /// Notifications share this, as they may arrive after the watcher is destroyed. Only the loop's
  /// thread uses it.
  struct Place {
    base::Delegate<void()> on_lines;
    bool is_left = false;
  };

  explicit Watcher(watch::Hub& hub) noexcept : hub_(hub) {}

  watch::Hub& hub_;
  std::shared_ptr<Place> place_;
  std::shared_ptr<watch::Feed> feed_;
};

}  // namespace kvferry::front
