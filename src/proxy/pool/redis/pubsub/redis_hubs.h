// RedisHubs routes each subscriber of a pool to the RedisHub that serves it on this worker.
// A hub subscribes on the servers on behalf of its clients, and delivers the messages to them.
//
// With `subscriber_connections: shared` that is one hub for all. With `dedicated` each subscriber
// has a hub, and so connections, of its own; the servers then count subscribers exactly, whichever
// proxy they use. There are at most `max_pins` such hubs. A subscriber keeps its hub over a reload,
// for as long as it is subscribed.
//
// Threads:   one worker.
#pragma once

#include <memory>
#include <span>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "core/call/subscriptions.h"
#include "core/net/loop.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/pubsub/redis_hub.h"

namespace kvferry::pool {

class RedisHubs final : public call::SubscriptionHub {
 public:
  /// `kept` must outlive this object.
  RedisHubs(const PoolContext& context, RedisHub::Kept& kept);
  ~RedisHubs();
  RedisHubs(const RedisHubs&) = delete;
  RedisHubs& operator=(const RedisHubs&) = delete;

  // call::SubscriptionHub
  void subscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                 std::span<const std::string_view> names) override;
  bool unsubscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                   std::string_view name) override;
  void forget(call::Subscriber& subscriber) override;

  // These apply the functions of RedisHub to all hubs.
  // Call follow() after `kept` has changed its servers. retire() drops all subscribers for good.
  void follow();
  void retire();
  bool is_idle() const { return shared_hub_.is_idle() && dedicated_.empty(); }

  const std::shared_ptr<pubsub::SharedSubscriptionCounts>& shared_counts() const {
    return counters_.subscriptions;
  }
  const std::shared_ptr<pubsub::PubsubStats>& shared_stats() const { return counters_.stats; }

 private:
  RedisHub& hub_of(const call::Subscriber& subscriber);
  void add_dedicated(const call::Subscriber& subscriber);
  void reap();

  PoolContext context_;
  RedisHub::Kept& kept_;
  RedisHub::Counters counters_;
  RedisHub shared_hub_;
  /// The keys are only compared, because a hub outlives its subscriber until the servers have
  /// confirmed UNSUBSCRIBE.
  std::unordered_map<const call::Subscriber*, std::unique_ptr<RedisHub>> dedicated_;
  std::vector<const call::Subscriber*> idle_;  // The keys of hubs that reap() has to look at.
  net::Task reap_task_;                        // A hub is destroyed outside its own callbacks.
  bool is_retired_ = false;
};

}  // namespace kvferry::pool
