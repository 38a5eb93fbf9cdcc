// RedisTracking: reports the changed keys of one Redis pool to its listeners on one worker.
// A listener is a client with CLIENT TRACKING or a near cache. A feed is the connection on which
// one server reports its changed keys.
//
//   primaries --InvalidationFeed--> RedisTracking --WatchedKeys--> listeners of that key
//                                                 \--------------> listeners of all keys
//
// It has no connections, and costs nothing, until the first listener joins.
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "core/base/clock.h"
#include "core/call/key_changes.h"
#include "core/net/loop.h"
#include "core/net/timer.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/redis_shared.h"
#include "proxy/pool/redis/tracking/invalidation_feed.h"
#include "proxy/pool/redis/tracking/watched_keys.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::pool {

/// The feeds stay open for this long after the last listener has left.
inline constexpr base::Millis kTrackingLinger{5000};
/// Names and listener ids may take this much for each of `tracking_table_keys`, on average.
inline constexpr std::size_t kTrackedBytesPerKey = 256;

class RedisTracking final : public call::ChangeSource, private InvalidationFeed::Host {
 public:
  /// `counts` must outlive it.
  RedisTracking(const PoolContext& context, std::shared_ptr<const PoolSnapshot> snapshot,
                TrackingCounts& counts);
  RedisTracking(const RedisTracking&) = delete;
  RedisTracking& operator=(const RedisTracking&) = delete;
  ~RedisTracking();

  /// Adopts a new snapshot of the pool.
  void follow(std::shared_ptr<const PoolSnapshot> snapshot);
  /// Closes the feeds and dismisses all listeners, because the pool is ending.
  void retire();
  bool is_idle() const { return listeners_.empty(); }
  /// Implements call::Trackable for the pool.
  std::string_view list_sources(std::vector<call::ReachedSource>& sources);

  // call::ChangeSource
  // `listener` must live until it leaves or is dismissed.
  ListenerId join(call::ChangeListener& listener, call::WatchScope scope) override;
  void leave(ListenerId id) override;
  bool is_starting() const override { return phase_ == Phase::Starting; }
  std::string_view refusal() const override { return refusal_; }
  bool watch(ListenerId id, std::string_view key) override;
  bool unwatch(ListenerId id, std::string_view key) override;

 private:
  /// Off --join()--> Starting --every feed has tried--> Running --no listener--> Off
  enum class Phase : std::uint8_t { Off, Starting, Running, Retired };
  using Listeners = std::unordered_map<ListenerId, call::ChangeListener*>;

  // InvalidationFeed::Host
  void on_feed_keys(std::span<const std::string_view> keys) override;
  void on_feed_reset() override { report_all(); }
  void on_feed_attempt(InvalidationFeed& feed) override;

  bool update_feeds();
  void update_status();
  void stop();
  bool is_present(ListenerId id) const { return listeners_.contains(id); }
  bool is_hidden(std::string_view key) const;
  bool is_covered(std::string_view key);
  void evict_excess();
  std::uint64_t report(std::string_view key, std::span<const ListenerId> ids);
  void report_all();
  void publish_size();

  net::Loop& loop_;
  backend::PoolEvents& events_;
  std::shared_ptr<const PoolSnapshot> snapshot_;
  TrackingCounts& counts_;
  /// One for the primary of each shard, in their order, and then one for each spare of a cluster.
  std::vector<std::unique_ptr<InvalidationFeed>> feeds_;
  Listeners listeners_;
  Listeners listeners_of_all_;  // Those of listeners_ with WatchScope::AllKeys.
  WatchedKeys keys_;
  std::size_t published_size_ = 0;   // This worker's part of TrackingCounts::keys,
  std::size_t published_items_ = 0;  // and of TrackingCounts::items.
  std::string refusal_;
  net::Timer linger_timer_;
  ListenerId last_id_ = 0;
  Phase phase_ = Phase::Off;
};

}  // namespace kvferry::pool
