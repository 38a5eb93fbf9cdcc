// RedisHub: publish/subscribe of a pool of Redis servers, as one worker sees it.
//
//   sessions --channel--> RedisHub --tap--> SubscriberFeed --> server     once for all its sessions
//
// A channel, and a shard channel, is heard at the server that PUBLISH sends its messages to, which
// is that of a key of the same name. Patterns, and the channels of keyspace notifications, are
// heard at all servers: each message comes from one of them only, so nobody gets it twice.
//
// SUBSCRIBE is answered once the servers have confirmed all that it names, so that what others
// publish after the answer is heard. When a server is lost its channels stay subscribed and are
// asked for again (on_gap: resubscribe), or their sessions are closed (disconnect). Messages of the
// time between are gone, as with a server.
//
// Threads:   one worker; SharedSubscriptionCounts are shared by those of a pool.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "call/channel_table.h"
#include "call/subscriptions.h"
#include "net/timer.h"
#include "pool/kept_backends.h"
#include "pool/pool_context.h"
#include "pool/redis/pubsub/pubsub_stats.h"
#include "pool/redis/pubsub/subscriber_feed.h"
#include "pool/redis/pubsub/subscription_counts.h"
#include "pool/redis/redis_backend.h"

namespace kvferry::pool {

class RedisHub final : public call::SubscriptionHub, private FeedHost {
 public:
  using Kept = KeptBackends<RedisBackend>;

  /// `kept` outlives it.
  RedisHub(const PoolContext& context, Kept& kept);
  ~RedisHub();
  RedisHub(const RedisHub&) = delete;
  RedisHub& operator=(const RedisHub&) = delete;

  // call::SubscriptionHub
  void subscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                 std::span<const std::string_view> names) override;
  bool unsubscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                   std::string_view name) override;
  void forget(call::Subscriber& subscriber) override;

  /// `kept` has taken a new snapshot over: channels move to where they belong now.
  void follow();
  /// Drops all subscribers, and takes no more.
  void retire();

  /// Nobody hears or asks for anything.
  bool is_idle() const { return requests_.empty() && all_channels().empty(); }

  const std::shared_ptr<SharedSubscriptionCounts>& shared_counts() const { return shared_; }
  const std::shared_ptr<PubsubStats>& shared_stats() const { return stats_; }

 private:
  struct Request;
  struct Channel final : call::Channel {
    using call::Channel::Channel;
    bool is_wanted() const { return !subscribers.empty() || !waiting.empty(); }

    std::vector<std::unique_ptr<Tap>> taps;  // One for each feed; some may be on their way out.
    std::vector<Request*> waiting;           // That name it.
    bool is_present = false;                 // All taps that are wanted are, and there are some.
  };
  /// A SUBSCRIBE that waits for servers.
  struct Request {
    call::Subscriber* subscriber;
    std::vector<Channel*> channels;  // As they were named.
    std::size_t missing = 0;         // Channels among them that are not present.
    base::SteadyTime since;
  };
  using Requests = std::list<Request>;

  // FeedHost
  std::size_t on_feed_message(call::ChannelKind kind, std::string_view name,
                              std::string_view frame) override;
  void on_tap_present(Tap& tap) override;
  void on_tap_absent(Tap& tap) override;
  void on_tap_refused(Tap& tap, std::string_view error) override;
  void on_feed_lost(SubscriberFeed& feed, const backend::Failure& failure) override;

  const backend::PoolOptions& options() const { return kept_.options(); }
  static Channel& channel_of(const Tap& tap) { return static_cast<Channel&>(tap.channel); }

  // Where channels are heard.
  std::vector<SubscriberFeed*> homes_of(const Channel& channel);
  bool place(Channel& channel);
  void sweep(Channel& channel);
  void look_at(Channel& channel);
  void settle(Channel& channel);
  void uncount(Tap& tap);
  std::vector<std::unique_ptr<SubscriberFeed>> renew_feeds();
  std::vector<Channel*> all_channels() const;

  // Requests.
  std::string refusal_of(const Channel& channel) const;
  std::string failure_line(const SubscriberFeed* feed, const backend::Failure& failure) const;
  bool await(Request& request, std::string& refusal);
  Request take(Request& request);
  void finish(Request& request);
  void fail(Request& request, std::string_view line);
  void fail_all(std::vector<Request*> requests, std::string_view line);
  void arm_timer();
  void on_timer();

  // Subscribers.
  bool leave(Channel& channel, call::Subscriber& subscriber);
  void drop_all(const std::vector<Channel*>& channels);
  void note_gap(const std::vector<Channel*>& channels);

  PoolContext context_;
  Kept& kept_;
  std::shared_ptr<SharedSubscriptionCounts> shared_;
  std::shared_ptr<PubsubStats> stats_;
  std::vector<std::unique_ptr<SubscriberFeed>> feeds_;  // Beside the backends of `kept`.
  call::ChannelTable<Channel> channels_;
  Requests requests_;  // The oldest first.
  std::unordered_map<call::Subscriber*, Requests::iterator> requests_by_subscriber_;
  net::Timer timer_;     // Until the oldest request has waited for too long.
  std::string scratch_;  // Of MessageText.
  bool is_retired_ = false;
};

}  // namespace kvferry::pool
