// RedisHub implements one worker's publish/subscribe for a pool of Redis servers.
// A feed is its connection to one server, and a tap is the subscription to one channel on a feed.
//
//   sessions --channel--> RedisHub --tap--> SubscriberFeed --> server     once for all its sessions
//
// A channel is subscribed on all servers, because a script publishes on whichever server runs it.
// Each message comes from one server, so no subscriber receives it twice. The owner of a channel is
// the server that PUBLISH sends it to, which is that of a key with the same name. Patterns and
// keyspace notifications have all servers as owners.
//
// SUBSCRIBE is answered once the servers have confirmed all that it names, so that the client
// receives what is published after the reply. It fails without the owners, and waits for the other
// servers for at most kOtherServersWait.
//
// When a server is lost, the hub closes the sessions of its channels, as the server would, so that
// they know of the gap. With `on_gap: resubscribe` it subscribes to those channels again instead,
// and the messages that are published in between are lost.
//
// A Redis Cluster has other rules, which redis_hub_cluster.cc states.
//
// Threads:   one worker. The hubs of a pool share their SharedSubscriptionCounts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "core/call/channel_table.h"
#include "core/call/subscriptions.h"
#include "core/net/timer.h"
#include "core/pubsub/pubsub_stats.h"
#include "core/pubsub/subscription_counts.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/pubsub/subscriber_feed.h"
#include "proxy/pool/redis/redis_backend.h"

namespace kvferry::pool {

/// How long SUBSCRIBE waits for a server that does not own the channel.
inline constexpr base::Millis kOtherServersWait{500};

class RedisHub final : public call::SubscriptionHub, private FeedHost {
 public:
  using Kept = KeptBackends<RedisBackend>;

  /// The counters that the hubs of a pool share.
  struct Counters {
    std::shared_ptr<pubsub::SharedSubscriptionCounts> subscriptions;
    std::shared_ptr<pubsub::PubsubStats> stats;
  };

  /// `kept` must outlive the hub. `on_idle`, if given, is called when the last channel is gone, and
  /// must not destroy the hub.
  RedisHub(const PoolContext& context, Kept& kept, const Counters& counters,
           std::function<void()> on_idle = {});
  ~RedisHub();
  RedisHub(const RedisHub&) = delete;
  RedisHub& operator=(const RedisHub&) = delete;

  // call::SubscriptionHub
  void subscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                 std::span<const std::string_view> names) override;
  bool unsubscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                   std::string_view name) override;
  void forget(call::Subscriber& subscriber) override;

  /// Moves channels to their new servers. Call it after `kept` has applied a new snapshot.
  void follow();
  /// Drops all subscribers, and accepts no new ones.
  void retire();

  /// Whether there is no subscription and no pending SUBSCRIBE.
  bool is_idle() const { return requests_.empty() && channels_.is_empty(); }

 private:
  struct Request;
  struct Channel final : call::Channel {
    using call::Channel::Channel;
    bool is_wanted() const { return !subscribers.empty() || !waiting.empty(); }

    std::vector<std::unique_ptr<Tap>> taps;  // One per feed; some may be unsubscribing.
    std::vector<Request*> waiting;           // The requests that name this channel.
    std::size_t counted_taps = 0;
    /// In a cluster, the node whose messages are delivered. It is only compared, and may be null.
    const SubscriberFeed* lead = nullptr;
    std::uint32_t setbacks = 0;  // How often nodes have refused a shard channel in a row.
    bool is_present = false;     // It has an owner, and no tap has to be waited for.
  };
  /// A SUBSCRIBE that waits for servers.
  struct Request {
    call::Subscriber* subscriber;
    std::vector<Channel*> channels;  // In the order of the command.
    std::size_t missing = 0;         // Channels among them that are not present.
    base::SteadyTime since;
  };
  using Requests = std::list<Request>;
  /// A server on which a channel is to be subscribed.
  struct Home {
    SubscriberFeed* feed;
    bool is_owner;
  };

  // FeedHost
  std::size_t on_feed_message(SubscriberFeed& feed, const PushFrame& frame,
                              std::string_view bytes) override;
  void on_shard_channel_moved(SubscriberFeed& feed, std::string_view name) override;
  void on_tap_present(Tap& tap) override;
  void on_tap_absent(Tap& tap) override;
  void on_tap_refused(Tap& tap, std::string_view error) override;
  void on_feed_lost(SubscriberFeed& feed, const backend::Failure& failure) override;

  const backend::PoolOptions& options() const { return kept_.options(); }
  static Channel& channel_of(const Tap& tap) { return static_cast<Channel&>(tap.channel); }

  // Placement of channels on servers.
  static bool is_of_keyspace(std::string_view name);
  static bool may_match_keyspace(std::string_view pattern);
  std::vector<Home> homes_of(Channel& channel);
  void find_aliases();
  static bool update_tap(Tap& tap, const Home* home);
  bool place(Channel& channel);
  void sweep(Channel& channel);
  void look_at(Channel& channel);
  void settle(Channel& channel);
  void uncount(Tap& tap);
  std::vector<std::unique_ptr<SubscriberFeed>> renew_feeds();
  std::vector<Channel*> all_channels() const;

  // The same in a Redis Cluster: redis_hub_cluster.cc.
  bool is_cluster() const { return options().topology.kind == backend::TopologyKind::Cluster; }
  /// Whether every node of a cluster can serve `channel`, so that it moves when its node is lost.
  bool can_roam(const Channel& channel) const;
  std::vector<Home> homes_in_cluster(Channel& channel);
  SubscriberFeed* choose_lead(const Channel& channel, std::uint32_t owner) const;
  SubscriberFeed* choose_shard_lead(const Channel& channel, std::uint32_t owner) const;
  bool is_serving(std::size_t index) const;
  bool is_duplicate(const Channel& channel, const SubscriberFeed& feed,
                    const PushFrame& frame) const;
  bool follow_refusal(Tap& tap, std::string_view error);
  void place_later(const Channel& channel);
  void on_place_timer();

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
  base::Millis other_servers_wait() const;
  void on_other_servers_late();

  // Subscribers.
  bool leave(Channel& channel, call::Subscriber& subscriber);
  void drop_all(const std::vector<Channel*>& channels);
  void note_gap(const std::vector<Channel*>& channels);

  PoolContext context_;
  Kept& kept_;
  std::shared_ptr<pubsub::SharedSubscriptionCounts> shared_;
  std::shared_ptr<pubsub::PubsubStats> stats_;
  std::vector<std::unique_ptr<SubscriberFeed>> feeds_;  // Parallel to the backends of `kept`.
  /// For each feed, the index of the first one with the same address. It is filled on demand.
  std::vector<std::size_t> first_aliases_;
  call::ChannelTable<Channel> channels_;
  Requests requests_;  // The oldest first.
  std::unordered_map<call::Subscriber*, Requests::iterator> requests_by_subscriber_;
  net::Timer timer_;  // The timeout of the oldest request.
  net::Timer other_servers_timer_;
  net::Timer place_timer_;
  std::vector<std::pair<call::ChannelKind, std::string>> unplaced_;  // They wait for place_timer_.
  std::function<void()> on_idle_;
  std::string scratch_;  // Scratch space for MessageText.
  bool is_retired_ = false;
};

}  // namespace kvferry::pool
