// SubscriberFeed is the RESP2 connection on which one Redis server sends a worker the messages of
// the channels that its clients subscribe to.
//
// It connects for its first tap, and closes once it has had no tap for a while.
//
// A tap is the subscription to one channel on this server. It has at most one command in flight:
//
//   Absent --SUBSCRIBE--> Asked --answered--> Present --UNSUBSCRIBE--> Leaving --answered--> Absent
//
// The feed sends commands at the end of an event-loop iteration, each for up to kTapsPerCommand
// taps. After a reconnect it subscribes again to all wanted taps. It sends PING to a silent server,
// because a connection that only receives would never detect a failure.
//
// Lifetime: the FeedHost owns the feed. The host and the RedisBackend must outlive it.
// Threads: one worker.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/intrusive_list.h"
#include "core/call/subscriptions.h"
#include "proxy/backend/dialer.h"
#include "proxy/backend/failure_text.h"
#include "proxy/backend/greeting.h"
#include "proxy/pool/redis/pubsub/push_reader.h"
#include "proxy/pool/redis/redis_backend.h"

namespace kvferry::pool {

class SubscriberFeed;

/// The limit on channels in one SUBSCRIBE or UNSUBSCRIBE.
inline constexpr std::size_t kTapsPerCommand = 512;
/// A server that is silent for this long receives PING, and has the same time to reply.
inline constexpr base::Millis kFeedSilenceMax{10'000};
/// After this many deliveries to sessions, the feed yields until the next event-loop iteration.
inline constexpr std::size_t kDeliveriesPerTurn = std::size_t{32} * 1024;

struct TapTag;
struct TapWorkTag;

/// The subscription to one channel on one server.
struct Tap : base::ListHook<TapTag>, base::ListHook<TapWorkTag> {
  enum class Phase : std::uint8_t { Absent, Asked, Present, Leaving };

  Tap(call::Channel& channel_in, SubscriberFeed& feed_in) : channel(channel_in), feed(feed_in) {}
  ~Tap() {
    base::ListHook<TapTag>::unlink();
    base::ListHook<TapWorkTag>::unlink();
  }

  bool is_listed() const { return base::ListHook<TapTag>::is_linked(); }
  bool has_work() const { return base::ListHook<TapWorkTag>::is_linked(); }

  call::Channel& channel;
  SubscriberFeed& feed;
  Phase phase = Phase::Absent;
  bool is_wanted = true;
  bool is_alone = false;  // A batch that included it was refused, so it gets its own command.
  // The remaining fields are the host's.
  bool is_counted = false;   // The server has confirmed it, as far as the host knows.
  bool is_required = false;  // PUBLISH can send to this server, so SUBSCRIBE fails without it.
  bool is_awaited = true;    // SUBSCRIBE waits for it even if it is not required.
};

/// The owner of a feed. Its callbacks may destroy Absent taps and call update() and lose(), but
/// must not call anything else on the feed.
class FeedHost {
 public:
  /// Delivers a message, and returns the number of sessions that received it.
  virtual std::size_t on_feed_message(SubscriberFeed& feed, const PushFrame& frame,
                                      std::string_view bytes) = 0;
  /// A node of a cluster has ended the subscription to a shard channel, because its slot has moved.
  /// The host passes the channel's tap, if there is one, to lose().
  virtual void on_shard_channel_moved(SubscriberFeed& feed, std::string_view name) = 0;
  /// Reports that the server has confirmed the subscription.
  virtual void on_tap_present(Tap& tap) = 0;
  /// Reports that the subscription has ended. The host destroys `tap` if it is not wanted, and must
  /// not destroy any other tap.
  virtual void on_tap_absent(Tap& tap) = 0;
  /// Reports that the server has refused `tap`, which is Absent. `error` is a line without CRLF.
  virtual void on_tap_refused(Tap& tap, std::string_view error) = 0;
  /// Reports a lost connection or a failed attempt. All taps are Absent. The feed reconnects by
  /// itself while any tap is wanted.
  virtual void on_feed_lost(SubscriberFeed& feed, const backend::Failure& failure) = 0;

 protected:
  ~FeedHost() = default;
};

class SubscriberFeed final : public backend::DialerOwner {
 public:
  using Taps = base::List<Tap, TapTag>;

  SubscriberFeed(FeedHost& host, net::Loop& loop, RedisBackend& backend, std::uint64_t random_seed);
  SubscriberFeed(const SubscriberFeed&) = delete;
  SubscriberFeed& operator=(const SubscriberFeed&) = delete;
  /// No tap may be left.
  ~SubscriberFeed();

  /// Call this when a tap of this feed is new or its is_wanted has changed. Destroy a tap that is
  /// Absent and not wanted instead.
  void update(Tap& tap);
  /// Makes `tap`, which is Present, Absent. The server no longer has it.
  static void lose(Tap& tap) { tap.phase = Tap::Phase::Absent; }
  /// Whether the last connection, or attempt at one, has failed.
  bool has_failed() const { return has_failed_; }
  /// Returns why a new subscription would fail now, or nothing if it is worth waiting for.
  std::optional<backend::Failure> refusal() const;
  /// Whether the server was lost so recently that it may be restarting, and subscriptions wait for
  /// it.
  bool awaits_return() const { return loop_.now() < awaited_until_; }
  /// Replaces the connection if the backend's new configuration requires a different one.
  void follow_options();
  /// Closes the connection and forgets all taps, which become Absent. The host is not called.
  void shut();

  RedisBackend& backend() const { return backend_; }
  Taps& taps() { return taps_; }

  // backend::DialerOwner
  void on_connected() override;
  void on_data(std::string_view bytes) override;
  void on_closed(int error) override;
  void on_wait_over() override;
  void on_too_slow() override;
  void on_wake() override;

 private:
  using Stage = backend::Dialer::Stage;
  /// A command in flight, with the taps that its replies refer to.
  struct Command {
    std::vector<Tap*> taps;  // Empty for PING.
    std::size_t answered = 0;
    /// This is SUNSUBSCRIBE in a cluster, followed by PING. Only the reply to PING ends it, because
    /// its own reply looks like the node's report that the slot has moved.
    bool is_fenced = false;
  };
  using Work = base::List<Tap, TapWorkTag>;

  const backend::PoolOptions& options() const { return *backend_.setup().options; }
  bool is_of_cluster() const { return options().topology.kind == backend::TopologyKind::Cluster; }
  backend::Greeting greeting() const;
  bool wants_connection();
  void connect();
  void on_up();
  void close_stream();
  void fail(const backend::Failure& failure);
  void sync();
  void send(std::vector<Tap*>& taps);
  void ping();
  std::size_t deliver(std::string_view bytes);
  std::size_t take_greeting_reply(std::string_view bytes);
  bool take(const PushFrame& frame, std::string_view bytes);
  bool take_answer(const PushFrame& frame);
  void end_fence();
  bool take_refusal(std::string_view line);
  void go_on();

  FeedHost& host_;
  net::Loop& loop_;
  RedisBackend& backend_;
  backend::Dialer dialer_;  // It is proven once a tap has been Present.
  PushReader reader_;
  // The settings of the current connection.
  backend::Greeting greeting_;
  net::Address address_;
  net::TlsContextPtr tls_;
  std::uint8_t greeted_ = 0;  // Steps of the greeting that were answered.
  net::Task sync_task_;
  net::Task go_on_task_;
  base::SteadyTime awaited_until_{};
  std::uint64_t random_state_;
  Taps taps_;
  Work work_;  // Taps that may need SUBSCRIBE or UNSUBSCRIBE.
  std::deque<Command> sent_;
  std::size_t deliveries_ = 0;  // Since the feed last yielded.
  bool is_heard_ = false;       // Data has arrived since the last silence check.
  bool is_asked_ = false;       // The last silence check sent PING.
  bool has_failed_ = false;
  bool has_a_break_ = false;  // The feed yields before the next message.
};

}  // namespace kvferry::pool
