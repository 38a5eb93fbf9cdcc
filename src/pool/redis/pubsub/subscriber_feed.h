// SubscriberFeed: the connection over which one Redis server sends a worker the messages of the
// channels that its clients hear.
//
//   Down --first tap--> Connecting --greeting answered--> Up --closed, silent, bad bytes--> Down
//     ^--- back-off -----/ refused, late                   \--no taps for a while--> Down
//
// A tap is one channel that is wanted from this server. One command at a time is on its way for it:
//
//   Absent --SUBSCRIBE--> Asked --answered--> Present --UNSUBSCRIBE--> Leaving --answered--> Absent
//
// Commands are sent at the end of a turn, for up to kTapsPerCommand taps together. After a loss all
// taps that are still wanted are asked for anew. A server that has been silent is asked with PING,
// since a connection that only listens would never notice that it is dead.
//
// It speaks version 2 of the protocol, which all servers know.
// Lifetime:  owned by its hub (the FeedHost), which outlives it, as does the RedisBackend.
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backend/backoff.h"
#include "backend/failure_text.h"
#include "backend/greeting.h"
#include "base/carry_buffer.h"
#include "base/intrusive_list.h"
#include "call/subscriptions.h"
#include "net/loop.h"
#include "net/stream.h"
#include "net/timer.h"
#include "pool/redis/pubsub/push_reader.h"
#include "pool/redis/redis_backend.h"

namespace kvferry::pool {

class SubscriberFeed;

/// Most channels of one (UN)SUBSCRIBE.
inline constexpr std::size_t kTapsPerCommand = 512;
/// A server that has sent nothing for so long is asked with PING, and has as long to answer.
inline constexpr base::Millis kFeedSilenceMax{10'000};
/// Messages are passed to so many sessions in one turn; then others get theirs.
inline constexpr std::size_t kDeliveriesPerTurn = std::size_t{32} * 1024;

struct TapTag;
struct TapWorkTag;

/// One channel at one server.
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
  bool is_alone = false;  // It was refused among others: it gets a command of its own.
  // The remaining fields are the host's.
  bool is_counted = false;   // The server has confirmed it, as far as the host knows.
  bool is_required = false;  // PUBLISH can send to this server, so SUBSCRIBE fails without it.
  bool is_awaited = true;    // SUBSCRIBE waits for it even if it is not required.
};

/// Whose feed it is. Within its functions it may destroy taps that are Absent, and call update()
/// and lose(); nothing else of the feed.
class FeedHost {
 public:
  /// A message came; returns how many sessions have got it.
  virtual std::size_t on_feed_message(SubscriberFeed& feed, const PushFrame& frame,
                                      std::string_view bytes) = 0;
  /// A node of a cluster has ended the subscription to a shard channel, because its slot has moved.
  /// The host passes the channel's tap, if there is one, to lose().
  virtual void on_shard_channel_moved(SubscriberFeed& feed, std::string_view name) = 0;
  /// The server sends messages of `tap` from now on.
  virtual void on_tap_present(Tap& tap) = 0;
  /// It does not any more. A tap that is not wanted is destroyed now, and no other.
  virtual void on_tap_absent(Tap& tap) = 0;
  /// The server refuses `tap`, which is Absent, with `error`, a line without its end.
  virtual void on_tap_refused(Tap& tap, std::string_view error) = 0;
  /// The connection is lost, or was not made; all taps are Absent. The feed tries again by itself
  /// while any is wanted.
  virtual void on_feed_lost(SubscriberFeed& feed, const backend::Failure& failure) = 0;

 protected:
  ~FeedHost() = default;
};

class SubscriberFeed final : public net::StreamHandler {
 public:
  using Taps = base::List<Tap, TapTag>;

  SubscriberFeed(FeedHost& host, net::Loop& loop, RedisBackend& backend, std::uint64_t random_seed);
  SubscriberFeed(const SubscriberFeed&) = delete;
  SubscriberFeed& operator=(const SubscriberFeed&) = delete;
  /// No tap may be left.
  ~SubscriberFeed();

  /// `tap`, which is of this feed, is new, or Tap::is_wanted has changed. What is Absent and not
  /// wanted is not told but destroyed.
  void update(Tap& tap);
  /// Makes `tap`, which is Present, Absent. The server no longer has it.
  static void lose(Tap& tap) { tap.phase = Tap::Phase::Absent; }
  /// Whether the last connection, or attempt at one, has failed.
  bool has_failed() const { return has_failed_; }
  /// Why a channel that is not Present could not be had now; none: it can be waited for.
  std::optional<backend::Failure> refusal() const;
  /// The server was there a moment ago: it may be restarting, and is waited for.
  bool awaits_return() const { return loop_.now() < awaited_until_; }
  /// The backend was configured anew: a connection that would be made otherwise now is replaced.
  void follow_options();
  /// Closes, and forgets its taps, which become Absent. Nothing is reported.
  void shut();

  RedisBackend& backend() const { return backend_; }
  Taps& taps() { return taps_; }

  // net::StreamHandler
  void on_connected() override;
  void on_data(std::string_view bytes) override;
  void on_end() override;
  void on_closed(int error) override;

 private:
  enum class State : std::uint8_t { Down, Connecting, Up };
  /// A command that was sent: what its answers are about.
  struct Command {
    std::vector<Tap*> taps;  // None: PING.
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
  void on_timer();
  void check_silence();

  FeedHost& host_;
  net::Loop& loop_;
  RedisBackend& backend_;
  net::StreamPtr stream_;
  base::CarryBuffer carry_;
  PushReader reader_;
  // What the connection was made with.
  backend::Greeting greeting_;
  net::Address address_;
  net::TlsContextPtr tls_;
  std::uint8_t greeted_ = 0;  // Steps of the greeting that were answered.
  /// Down: the next attempt. Connecting: its end. Up: the next look at silence.
  net::Timer timer_;
  net::Task sync_task_;
  net::Task go_on_task_;
  base::SteadyTime awaited_until_{};
  backend::Backoff backoff_;
  std::uint64_t random_state_;
  Taps taps_;
  Work work_;  // Taps that may have to be asked for, or left.
  std::deque<Command> sent_;
  std::size_t deliveries_ = 0;  // Since the last break.
  State state_ = State::Down;
  bool is_heard_ = false;   // Something came since the last look.
  bool is_asked_ = false;   // PING was sent at the last look.
  bool is_proven_ = false;  // A tap was Present since it was connected.
  bool has_failed_ = false;
  bool is_delivering_ = false;
  bool is_cut_ = false;       // The connection was closed while it was delivering.
  bool has_a_break_ = false;  // Others get their turn before the next message.
};

}  // namespace kvferry::pool
