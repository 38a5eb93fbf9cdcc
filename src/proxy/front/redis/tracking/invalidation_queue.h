// InvalidationQueue: the invalidations of one client that wait for earlier replies.
// An invalidation is the message of CLIENT TRACKING that tells a client to drop cached keys.
//
// Threads: one worker. An Invalidation is a value that may be sent to another one.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/protocol/resp/reply_writer.h"
#include "proxy/front/redis/tracking/tracking_mode.h"

namespace kvferry::front {

/// When more than this waits, the queue replaces it with the invalidation of everything.
inline constexpr std::size_t kInvalidationQueueBytesMax = std::size_t{1} << 20;

/// The keys whose invalidations are sent together.
class Invalidation {
 public:
  void add_key(std::string_view key);
  /// Replaces the keys with the invalidation of all keys, as after FLUSHALL.
  void add_everything();
  void add(const Invalidation& other);
  bool is_empty() const { return keys_.empty() && !is_everything_; }
  std::size_t bytes() const { return keys_.size(); }
  /// Divides the keys into messages as a server does: one for each key, or in BCAST mode one for
  /// each prefix, which names no key twice. Call it after the last key has been added.
  void divide(const TrackingMode& mode);
  /// Returns the messages of divide(), as pushes in RESP3 and on the channel __redis__:invalidate
  /// in RESP2.
  std::string encode(resp::Version version) const;

 private:
  std::string keys_;  // As bulk strings, which divide() gathers into one array for each message.
  bool is_everything_ = false;
};

class InvalidationQueue {
 public:
  /// The invalidation will follow the replies to all requests that began at `now` or before.
  void add_key(std::string_view key, base::SteadyTime now);
  void add_everything(base::SteadyTime now);
  /// Removes and returns the invalidations that may be sent. `oldest_request` is when the oldest
  /// unanswered request began, if there is one.
  Invalidation take_due(std::optional<base::SteadyTime> oldest_request);
  bool is_empty() const { return waiting_.empty(); }

 private:
  struct Waiting {
    base::SteadyTime since;
    Invalidation invalidation{};
  };

  Invalidation& invalidation_at(base::SteadyTime now);

  std::vector<Waiting> waiting_;  // The oldest is first.
  std::size_t bytes_ = 0;         // Of all entries but the last.
};

}  // namespace kvferry::front
