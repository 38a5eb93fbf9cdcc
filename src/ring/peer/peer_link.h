// PeerLink is one outgoing connection to a peer, with the requests that await its replies.
//
// Replies are matched by request id, so they may arrive in any order (Netflix Dynomite's nodes keep
// the request order). A timeout fails only its own request, and the late reply is discarded. If the
// peer then stays silent for silence_max, the link closes. All requests on a lost connection fail.
// They may have run, so only the sender can decide whether to retry them.
//
// The link delivers whole replies. A quorum has to buffer them anyway, and a slow client cannot
// cause head-of-line blocking on the shared connection.
//
// After `failure_limit` timeouts with no data between them, the link is ejected until data arrives
// or it reconnects. The caller should then send reads elsewhere, but keep sending writes here, so
// that a peer that was only slow misses none.
//
// While a peer's replies are late, the link refuses requests once its backlog takes an eighth of
// `memory_limit`, or once the node uses three quarters of that limit. One slow peer thus cannot use
// up the memory that the node needs for its clients.
//
// Source: core/protocol/dnode defines the frames; see also docs/reference/ring.md.
// Lifetime: A call must stay alive until it is answered. The PeerLinkHost must outlive the link,
// and must not destroy it inside a callback.
// Threads: Only one worker thread uses a link.
#pragma once

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "core/base/clock.h"
#include "core/call/call.h"
#include "core/net/tls_context.h"
#include "proxy/backend/dialer.h"
#include "ring/dynomite/failure.h"
#include "ring/peer/message_meter.h"
#include "ring/peer/peer_stats.h"
#include "ring/peer/peer_wire.h"
#include "ring/peer/slot_queue.h"

namespace kvferry::ring {

struct PeerLinkOptions {
  net::Address address{};
  std::string host{};  // The peer's configured host name, which its certificate must match.
  bool is_same_dc = true;
  bool is_redis = true;      // False if the ring's stores speak memcached's text protocol.
  net::TlsContextPtr tls{};  // If null, the connection does not use TLS.
  /// The key for Dynomite's own encryption. If it is null, frames are not encrypted.
  std::shared_ptr<const dnode::RingKey> ring_key{};
  /// The `mbuf_size` setting, which is the chunk size of encryption and must be equal on all nodes.
  std::size_t buffer_bytes = dnode::kBufferBytesDefault;
  base::Millis connect_timeout{2'000};
  /// The link aborts a connection whose output TCP has not acknowledged for this long, or for
  /// connect_timeout if that is longer. The kernel then drops that output, which it would otherwise
  /// deliver after newer writes when the network recovers.
  base::Millis confirm_max{5'200};
  base::Millis backoff_min{1'000};
  base::Millis backoff_max{10'000};
  /// The longest back-off after a connection attempt that did not reach the peer's machine. It may
  /// be shorter than backoff_max.
  base::Millis unreachable_backoff_max{10'000};
  /// The link closes when a reply is overdue and the peer has sent nothing for this long.
  base::Millis silence_max{10'000};
  /// After this many consecutive timeouts, is_ejected() asks the caller to send reads to other
  /// peers. 0 disables ejection.
  std::uint32_t failure_limit = 0;
  std::size_t waiting_max = 20'000;  // The limit on unanswered requests.
  std::size_t output_bytes_max = std::size_t{64} * 1024 * 1024;  // The limit on unsent output.
  /// If set, the link also carries kvferry's own replication messages (`convergence: on`), and not
  /// only requests for the peer's store. Replies to those messages have ReplyCode::Value.
  bool has_messages = false;
  /// If set, the size of a reply that is arriving slowly is reported to base::note_arrival().
  bool reports_progress = false;
};

/// The deadline of a replication message (`convergence: on`) is extended by at most this much while
/// its reply, or an earlier reply on the same link, is still arriving.
inline constexpr base::Millis kReplyExtensionMax{30'000};

/// Why TLS has ended a connection.
enum class PeerTlsFault : std::uint8_t {
  None,
  Handshake,  // One side has rejected the other's handshake.
  PeerLacksIt,
  PeerRequiresIt,
  // The connection was older than the link's TLS. A peer closes it when it begins to require TLS.
  Outdated,
};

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

class PeerLink final : public backend::DialerOwner {
 public:
  /// `loop` and `stats` must outlive the link, which stays idle until start().
  PeerLink(PeerLinkHost& host, net::Loop& loop, PeerStats& stats, PeerLinkOptions options,
           std::uint64_t random_seed);
  PeerLink(const PeerLink&) = delete;
  PeerLink& operator=(const PeerLink&) = delete;
  /// No call may be outstanding when the link is destroyed.
  ~PeerLink();

  /// Connects, and reconnects after each failure until stop().
  void start();
  /// Closes the connection and fails outstanding calls. The link stays idle until start().
  void stop();
  /// Closes an established connection as if it had been lost. The link then reconnects with its
  /// usual back-off.
  void abandon(std::string_view reason);
  /// Restarts the measurement of the peer's silence, so that the timeouts so far do not close the
  /// link. Call it when the peer is known to be alive.
  void excuse_silence() noexcept { silent_since_.reset(); }
  /// Reports that the peer may be back. A link that is down resets its back-off and reconnects at
  /// once, but no sooner than backoff_min after its last attempt.
  void retry_soon();
  void set_failure_limit(std::uint32_t limit) noexcept { options_.failure_limit = limit; }
  /// Sets the TLS context for future connections. The present connection is not affected.
  void set_tls(net::TlsContextPtr tls) { options_.tls = std::move(tls); }

  /// Sends one complete request in the store's protocol, in a frame of `type` Request or Forward.
  /// The call receives the whole reply in one part, or a failure after `time_max`. If this returns
  /// a Failure, nothing was sent and the caller must answer the call.
  /// The request must produce a reply, so the caller must remove "noreply".
  std::optional<Failure> send(call::Call& call, dnode::FrameType type, std::string_view request,
                              base::Millis time_max);
  /// Sends a post, which is a replication message that gets no reply. Returns false if the link is
  /// down or its output is full. Posts such as acknowledgements let the peer free memory, so they
  /// are limited only by this link's backlog, and not by the node's total memory use. The backlog
  /// may exceed its limit by one message plus 1 MiB.
  bool post(std::string_view payload);
  /// Sends a payload from dnode::compose_gossip(). `id` is this node's gossip sequence number.
  /// Returns false if the link is down or its output is full.
  bool gossip(std::uint64_t id, std::string_view payload);

  bool is_up() const noexcept { return dialer_.is_up(); }
  /// Whether the last connection attempt was refused by the peer's machine.
  bool is_refused() const noexcept { return last_error_ == ECONNREFUSED; }
  /// Returns why the last connection ended, if TLS was the cause.
  PeerTlsFault tls_fault() const noexcept { return tls_fault_; }
  bool is_ejected() const noexcept {
    return options_.failure_limit != 0 && timeouts_in_row_ >= options_.failure_limit;
  }
  /// Returns `deadline`, postponed by up to kReplyExtensionMax if a reply is still arriving slowly.
  base::SteadyTime extended(base::SteadyTime deadline) const noexcept;
  std::size_t waiting_count() const noexcept { return waiting_.size(); }
  const PeerLinkOptions& options() const noexcept { return options_; }

  // These overrides implement backend::DialerOwner.
  void on_connected() override;
  void on_data(std::string_view bytes) override;
  void on_closed(int error) override;
  void on_wait_over() override;
  void on_too_slow() override { lose("the connection attempt timed out", true); }
  void on_wake() override;

 private:
  /// A request that has been sent to the peer and awaits its reply.
  struct Waiting {
    call::Call* call = nullptr;  // Null once the call has been answered or has timed out.
    base::SteadyTime sent_at{};
    base::SteadyTime deadline{};
  };

  void close_stream();
  void lose(std::string_view reason, bool is_unreachable = false);
  bool is_full();
  bool admits_post(std::size_t bytes);
  void fail_waiting();
  std::size_t deliver(std::string_view bytes);
  void answer(std::uint64_t id, std::string_view reply);
  void prefetch_behind(std::uint64_t id);
  void drop_answered();
  void set_timeouts_in_row(std::uint32_t count);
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
  /// Between start() and stop(), it has a socket or waits for the next attempt.
  backend::Dialer dialer_;
  /// The framing and encryption state of the current connection.
  std::unique_ptr<PeerWire> wire_;
  SlotQueue<Waiting> waiting_{1};  // The requests that await a reply, indexed by request id.
  base::SteadyTime attempted_at_{};
  /// When more bytes of a slowly arriving reply were last received.
  base::SteadyTime progress_at_{};
  /// When post() last found less than kBacklogBytesMin of unsent output.
  base::SteadyTime caught_up_at_{};
  /// post() accepts messages until the unsent output reaches this size, even if that is above the
  /// usual limit.
  std::size_t post_ceiling_bytes_ = 0;
  /// The time of the first timeout since the peer last sent data, or nothing if there has been
  /// none.
  std::optional<base::SteadyTime> silent_since_;
  net::QueueGauge gauge_;
  std::uint64_t random_state_;
  /// The part of wire_->resync_count() that has already been added to stats_.
  std::uint64_t resyncs_ = 0;
  /// The number of entries in waiting_ whose call is not yet answered.
  std::size_t unanswered_count_ = 0;
  std::uint32_t timeouts_in_row_ = 0;
  int last_error_ = 0;
  PeerTlsFault tls_fault_ = PeerTlsFault::None;
  bool has_input_ = false;  // Of the current connection.
};

}  // namespace kvferry::ring
