// PeerLink: one connection to another node, and the requests that wait for its replies.
//
//   Down --start(), timer--> Connecting --connected--> Up --lost, silent, damaged--> Down
//     ^---- back-off ----- refused, late --/
//
// Replies are matched by the id of their request, so any order will do; nodes of the C
// implementation keep to that of the requests. A request that runs out of time fails alone, and its
// reply is dropped when it comes. When nothing at all has come for a while since, the connection is
// given up. Whatever was sent on a lost connection fails: it may have run, and only who sent it
// knows whether it may run again.
//
// Replies are handed over whole. What asks several nodes has to keep them anyway, and nobody who
// reads slowly can hold up the others that share the connection.
//
// After `failure_limit` time-outs without a byte between them it is ejected, until something comes
// or the connection is made anew: reads should go elsewhere at once. Writes still should go here,
// since a node that was only slow then has them all.
//
// Source:    protocol/dnode; docs/cluster-wire.md.
// Lifetime:  calls are pointed to until they are answered. The host outlives it, and does not
//            destroy it from within a callback.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "backend/backoff.h"
#include "base/carry_buffer.h"
#include "base/clock.h"
#include "call/call.h"
#include "net/loop.h"
#include "net/stream.h"
#include "net/timer.h"
#include "net/tls_context.h"
#include "ring/peer/message_meter.h"
#include "ring/peer/peer_stats.h"
#include "ring/peer/peer_wire.h"
#include "ring/peer/slot_queue.h"
#include "ring/replication/failure.h"

namespace kvferry::ring {

struct PeerLinkOptions {
  net::Address address{};
  std::string host{};  // As configured: what the peer's certificate is checked against.
  bool is_same_dc = true;
  bool is_redis = true;      // What the stores of the ring speak; memcached's text otherwise.
  net::TlsContextPtr tls{};  // Null: no TLS.
  std::shared_ptr<const dnode::RingKey> ring_key{};       // Null: nothing is encrypted their way.
  std::size_t buffer_bytes = dnode::kBufferBytesDefault;  // mbuf_size of all nodes.
  base::Millis connect_timeout{2'000};
  /// A connection whose bytes the other machine has not taken for so long, and for connect_timeout,
  /// is cut. The kernel then drops them; else it would deliver old writes after newer ones once the
  /// network is whole again.
  base::Millis confirm_max{5'200};
  base::Millis backoff_min{1'000};
  base::Millis backoff_max{10'000};
  /// A connection that owes a reply that is late, and has said nothing for so long, is given up.
  base::Millis silence_max{10'000};
  std::uint32_t failure_limit = 0;   // Time-outs in a row that eject it; 0: none do.
  std::size_t waiting_max = 20'000;  // Requests without a reply.
  std::size_t output_bytes_max = std::size_t{64} * 1024 * 1024;  // Not yet taken by the system.
  /// send() also takes frames of the convergence protocol. Their replies have the code Value.
  bool has_messages = false;
};

class PeerLink;

class PeerLinkHost {
 public:
  virtual void on_peer_up(PeerLink& link) = 0;
  /// It is not connected any more, or could not be; `reason` is for the log. It tries again by
  /// itself. Calls are answered after this.
  virtual void on_peer_lost(PeerLink& link, std::string_view reason) = 0;
  /// PeerLink::is_ejected() has changed.
  virtual void on_peer_ejection(PeerLink& /*link*/) {}

 protected:
  ~PeerLinkHost() = default;
};

class PeerLink final : public net::StreamHandler {
 public:
  PeerLink(PeerLinkHost& host, net::Loop& loop, PeerStats& stats, PeerLinkOptions options,
           std::uint64_t random_seed);
  PeerLink(const PeerLink&) = delete;
  PeerLink& operator=(const PeerLink&) = delete;
  /// No call may be outstanding.
  ~PeerLink();

  /// Connects, and sees to it that the connection stands from now on.
  void start();
  /// Closes, fails what is outstanding, and rests until start().
  void stop();
  /// Reports that the peer may be back. A link that is down tries again now, or backoff_min after
  /// its last attempt, and its back-off starts from the beginning.
  void retry_soon();
  void set_failure_limit(std::uint32_t limit) noexcept { options_.failure_limit = limit; }
  /// For the connections that follow.
  void set_tls(net::TlsContextPtr tls) { options_.tls = std::move(tls); }

  /// Sends one whole request, as it goes to a store. It must ask for an answer: "noreply" is the
  /// business of whoever has the client. `type` is Request or Forward. The call gets the whole
  /// reply in one part, or a failure after `time_max`. A value: nothing was sent, and the call is
  /// still the caller's.
  std::optional<Failure> send(call::Call& call, dnode::FrameType type, std::string_view request,
                              base::Millis time_max);
  /// Sends a payload that dnode::compose_gossip() has made. `id` counts the gossip of this node.
  /// False: there is no connection, or it is full.
  bool gossip(std::uint64_t id, std::string_view payload);

  bool is_up() const noexcept { return phase_ == Phase::Up; }
  /// Whether the last connection attempt was refused by the peer's machine.
  bool is_refused() const noexcept { return is_refused_; }
  bool is_ejected() const noexcept {
    return options_.failure_limit != 0 && timeouts_in_row_ >= options_.failure_limit;
  }
  std::size_t waiting_count() const noexcept { return waiting_.size(); }
  const PeerLinkOptions& options() const noexcept { return options_; }

  // net::StreamHandler
  void on_connected() override;
  void on_data(std::string_view bytes) override;
  void on_end() override;
  void on_closed(int error) override;

 private:
  enum class Phase : std::uint8_t { Rests, Down, Connecting, Up };

  /// A request that was sent.
  struct Waiting {
    call::Call* call = nullptr;  // Null: answered.
    base::SteadyTime sent_at{};
    base::SteadyTime deadline{};
  };

  void connect();
  void close_stream();
  void lose(std::string_view reason);
  void fail_waiting();
  std::size_t deliver(std::string_view bytes);
  void answer(std::uint64_t id, std::string_view reply);
  void prefetch_behind(std::uint64_t id);
  void drop_answered();
  void on_timer();
  void check_deadlines();
  void set_timeouts_in_row(std::uint32_t count);
  void wake_at(base::SteadyTime time);
  bool is_message_reply() const noexcept {
    return wire_->header().type == dnode::FrameType::MessageReply;
  }
  memcache::ReplyCode code_of(std::string_view reply) const noexcept;

  PeerLinkHost& host_;
  net::Loop& loop_;
  PeerStats& stats_;
  PeerLinkOptions options_;
  RedisReplyMeter redis_meter_;
  MemcacheReplyMeter memcache_meter_;
  net::StreamPtr stream_;
  std::unique_ptr<PeerWire> wire_;  // Of the connection that stands, or is being made.
  base::CarryBuffer carry_;
  SlotQueue<Waiting> waiting_{1};  // Numbers are the ids of requests.
  /// Down: the next attempt. Connecting: its end. Up: the next deadline.
  net::Timer timer_;
  base::SteadyTime wakes_at_{};
  base::SteadyTime attempted_at_{};
  base::SteadyTime connected_at_{};
  /// Since when nothing has come, though a reply is late.
  std::optional<base::SteadyTime> silent_since_;
  backend::Backoff backoff_;
  net::QueueGauge gauge_;
  std::uint64_t random_state_;
  std::uint64_t resyncs_ = 0;  // Of the connection, as far as counted.
  std::uint32_t timeouts_in_row_ = 0;
  Phase phase_ = Phase::Rests;
  bool is_refused_ = false;
  bool is_delivering_ = false;
  bool is_cut_ = false;  // The connection was closed while it was delivering.
};

}  // namespace kvferry::ring
