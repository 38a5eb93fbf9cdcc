// PeerLink is one outgoing connection to a peer, with the requests that await its replies.
//
//   Down --start(), timer--> Connecting --connected--> Up --lost, silent, malformed--> Down
//     ^---- back-off --- refused, timeout --/
//
// Replies are matched by request id, so they may arrive in any order (C nodes keep the request
// order). A timeout fails only its own request, and the late reply is discarded. If the peer then
// stays silent for silence_max, the link closes. All requests on a lost connection fail. They may
// have run, so only the sender can decide whether to retry them.
//
// The link delivers whole replies. A quorum has to buffer them anyway, and a slow client cannot
// cause head-of-line blocking on the shared connection.
//
// After `failure_limit` timeouts with no data between them, the link is ejected until data arrives
// or it reconnects. The caller should then send reads elsewhere, but keep sending writes here, so
// that a peer that was only slow misses none.
//
// The link refuses requests once the backlog of a late peer takes an eighth of `memory_limit`, or
// three quarters of that limit are in use, so that one peer cannot make the node refuse clients.
//
// Source: core/protocol/dnode; docs/cluster-reference.md.
// Lifetime: a call must stay alive until it is answered. The host must outlive the link, and must
// not destroy it inside a callback.
// Threads: one worker.
#pragma once

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "core/base/carry_buffer.h"
#include "core/base/clock.h"
#include "core/call/call.h"
#include "core/net/loop.h"
#include "core/net/stream.h"
#include "core/net/timer.h"
#include "core/net/tls_context.h"
#include "proxy/backend/backoff.h"
#include "ring/dynomite/failure.h"
#include "ring/peer/message_meter.h"
#include "ring/peer/peer_stats.h"
#include "ring/peer/peer_wire.h"
#include "ring/peer/slot_queue.h"

namespace kvferry::ring {

struct PeerLinkOptions {
  net::Address address{};
  std::string host{};  // The configured name, which the peer's certificate must match.
  bool is_same_dc = true;
  bool is_redis = true;      // False if the ring's stores speak memcached's text protocol.
  net::TlsContextPtr tls{};  // Null: no TLS.
  std::shared_ptr<const dnode::RingKey> ring_key{};       // Null: no Dynomite encryption.
  std::size_t buffer_bytes = dnode::kBufferBytesDefault;  // mbuf_size of all nodes.
  base::Millis connect_timeout{2'000};
  /// The link aborts a connection whose output stays unacknowledged for this long, and for at least
  /// connect_timeout. The kernel then drops that output, which it would otherwise deliver after
  /// newer writes when the network recovers.
  base::Millis confirm_max{5'200};
  base::Millis backoff_min{1'000};
  base::Millis backoff_max{10'000};
  /// A lower limit for the back-off after an attempt that did not reach the peer's machine.
  base::Millis unreachable_backoff_max{10'000};
  /// The link closes when a reply is overdue and the peer has sent nothing for this long.
  base::Millis silence_max{10'000};
  std::uint32_t failure_limit = 0;   // Consecutive timeouts that eject the link; 0: never.
  std::size_t waiting_max = 20'000;  // The limit on unanswered requests.
  std::size_t output_bytes_max = std::size_t{64} * 1024 * 1024;  // The limit on unsent output.
  /// send() also takes frames of the convergence protocol. Their replies have the code Value.
  bool has_messages = false;
  bool reports_progress = false;  // A reply that arrives slowly is passed to base::note_arrival().
};

/// A request of the convergence protocol waits this much longer at most while its reply, or an
/// earlier one, keeps arriving.
inline constexpr base::Millis kReplyExtensionMax{30'000};

class PeerLink;

class PeerLinkHost {
 public:
  virtual void on_peer_up(PeerLink& link) = 0;
  /// Reports a lost connection or a failed attempt, with a `reason` for the log. The link then
  /// fails its calls, and reconnects by itself.
  virtual void on_peer_lost(PeerLink& link, std::string_view reason) = 0;
  /// Reports that PeerLink::is_ejected() has changed.
  virtual void on_peer_ejection(PeerLink& /*link*/) {}

 protected:
  ~PeerLinkHost() = default;
};

class PeerLink final : public net::StreamHandler {
 public:
  /// `loop` and `stats` must outlive the link, which stays idle until start().
  PeerLink(PeerLinkHost& host, net::Loop& loop, PeerStats& stats, PeerLinkOptions options,
           std::uint64_t random_seed);
  PeerLink(const PeerLink&) = delete;
  PeerLink& operator=(const PeerLink&) = delete;
  /// No call may be outstanding.
  ~PeerLink();

  /// Connects, and reconnects after each failure until stop().
  void start();
  /// Closes the connection and fails outstanding calls. The link stays idle until start().
  void stop();
  /// Treats an established connection as lost, so that the next one observes the back-off.
  void abandon(std::string_view reason);
  /// Forgets the timeouts so far, because the peer is known to be alive.
  void excuse_silence() noexcept { silent_since_.reset(); }
  /// Reports that the peer may be back. A link that is down tries again now, or backoff_min after
  /// its last attempt, and its back-off starts from the beginning.
  void retry_soon();
  void set_failure_limit(std::uint32_t limit) noexcept { options_.failure_limit = limit; }
  /// Applies to future connections.
  void set_tls(net::TlsContextPtr tls) { options_.tls = std::move(tls); }

  /// Sends one complete request in the store's protocol, in a frame of `type` Request or Forward.
  /// The call receives the whole reply in one part, or a failure after `time_max`. If this returns
  /// a Failure, nothing was sent and the caller must answer the call.
  /// The request must produce a reply, so the caller must remove "noreply".
  std::optional<Failure> send(call::Call& call, dnode::FrameType type, std::string_view request,
                              base::Millis time_max);
  /// Sends a frame of the type Post, and returns false if the link is down or its output is full.
  /// Posts free memory, so only this link's own backlog counts. It stays below the limit plus one
  /// message and 1 MiB.
  bool post(std::string_view payload);
  /// Sends a payload from dnode::compose_gossip(). `id` is this node's gossip sequence number.
  /// Returns false if the link is down or its output is full.
  bool gossip(std::uint64_t id, std::string_view payload);

  bool is_up() const noexcept { return phase_ == Phase::Up; }
  /// Whether the last connection attempt was refused by the peer's machine.
  bool is_refused() const noexcept { return last_error_ == ECONNREFUSED; }
  /// Whether the last connection ended because one side rejected the other's TLS handshake.
  bool has_tls_failed() const noexcept { return last_error_ == EPROTO; }
  bool is_ejected() const noexcept {
    return options_.failure_limit != 0 && timeouts_in_row_ >= options_.failure_limit;
  }
  /// Returns a deadline with the extension that it gets while a message is arriving slowly.
  base::SteadyTime extended(base::SteadyTime deadline) const noexcept;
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
    call::Call* call = nullptr;  // Null once it is answered.
    base::SteadyTime sent_at{};
    base::SteadyTime deadline{};
  };

  void connect();
  void close_stream();
  void lose(std::string_view reason, bool is_unreachable = false);
  bool is_full();
  bool admits_post(std::size_t bytes);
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
  std::unique_ptr<PeerWire> wire_;  // The state of the current connection or attempt.
  base::CarryBuffer carry_;
  SlotQueue<Waiting> waiting_{1};  // Indexed by request id.
  /// Fires for the next attempt (Down), the connect timeout (Connecting) or the next deadline (Up).
  net::Timer timer_;
  base::SteadyTime wakes_at_{};
  base::SteadyTime attempted_at_{};
  base::SteadyTime connected_at_{};
  base::SteadyTime progress_at_{};      // When a slow message last advanced.
  base::SteadyTime caught_up_at_{};     // When a post last found the backlog small.
  std::size_t post_ceiling_bytes_ = 0;  // Posts may fill the output up to this size in any case.
  /// The start of the peer's silence, set while a reply is overdue.
  std::optional<base::SteadyTime> silent_since_;
  backend::Backoff backoff_;
  net::QueueGauge gauge_;
  std::uint64_t random_state_;
  std::uint64_t resyncs_ = 0;         // The connection's resyncs that stats_ already includes.
  std::size_t unanswered_count_ = 0;  // The entries of waiting_ that have a call.
  std::uint32_t timeouts_in_row_ = 0;
  Phase phase_ = Phase::Rests;
  int last_error_ = 0;
  bool is_delivering_ = false;
  bool is_cut_ = false;  // The connection was closed during deliver().
};

}  // namespace kvferry::ring
