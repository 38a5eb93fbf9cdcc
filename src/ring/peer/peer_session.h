// PeerSession is one incoming connection from a peer, which carries its requests and its gossip.
//
//   Open --EOF, error, drain()--> Ending --all answered--> Closing --output sent--> Over
//     \_______ on_closed(), shut() __/________________________/ --> Dead --all answered--> Over
//
// The session sends replies in request order, each in one frame with its exact length, because
// Netflix Dynomite's nodes otherwise drop their clients' requests. The length comes first, so a
// streamed reply is buffered until it is complete.
//
// After seeing a connection's first request, the PeerSessionHost may move the connection to another
// worker. The peer must wait for the reply to that request before it sends more. The session stays
// in the phase Moving until the socket has no I/O in progress. TLS connections are never moved.
//
// The first input shows whether the peer uses TLS. If the port does not admit that kind of
// connection, the session answers in the other form, from which the peer's PeerLink learns the
// cause.
//
// A malformed request gets an error and ends the connection. If the peer encrypts its requests, the
// replies are encrypted too.
//
// Source: core/protocol/dnode defines the frames; see also docs/reference/ring.md.
// Lifetime: The session owns its calls, and lives until the last call is answered, even if the peer
// has disconnected.
// Threads: Only one worker thread uses a session.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/byte_chain.h"
#include "core/base/carry_buffer.h"
#include "core/base/clock.h"
#include "core/base/slots.h"
#include "core/call/call.h"
#include "core/net/loop.h"
#include "core/net/stream.h"
#include "core/net/timer.h"
#include "core/net/tls_context.h"
#include "ring/peer/message_meter.h"
#include "ring/peer/peer_stats.h"
#include "ring/peer/peer_wire.h"
#include "ring/peer/slot_queue.h"

namespace kvferry::ring {

/// The session stops reading while this many of the peer's requests are unanswered.
inline constexpr std::size_t kPeerInflightMax = 20'000;
/// The session stops reading requests while this many bytes of replies are unsent.
inline constexpr std::size_t kPeerOutputBytesMax = std::size_t{16} * 1024 * 1024;
/// A closing session waits this long for the peer to read its remaining replies.
inline constexpr base::Millis kPeerClosingMax{5'000};

/// A request that a peer has sent. The views are valid only during on_peer_request().
struct PeerRequest {
  /// If true, the request runs on all replicas in this datacenter. Otherwise it runs on the local
  /// store, whichever node owns the key.
  bool is_forward = false;
  std::string_view bytes{};  // The request as a store receives it; for Redis, in RESP.
  /// The words of a Redis request, of which there is at least one. Empty for memcached.
  std::span<const std::string_view> args{};
  /// The parsed memcached request, or null for Redis.
  const memcache::Request* memcache = nullptr;
};

class PeerSession;

class PeerSessionHost {
 public:
  /// Reports that a port with TLS has admitted the peer, with or without a handshake.
  virtual void on_peer_admitted() {}
  /// Runs a peer's request. The host owns `call` until it has sent the last part of the reply,
  /// which may happen before this returns.
  virtual void on_peer_request(call::Call& call, const PeerRequest& request) = 0;
  /// Receives one of kvferry's own replication messages, and must answer `call` with a single,
  /// non-empty part. It is called only if PeerSessionOptions::has_messages is set.
  virtual void on_peer_message(call::Call& /*call*/, dnode::FrameType /*type*/,
                               std::string_view /*payload*/) {}
  /// Receives a post, which is a replication message that gets no reply.
  virtual void on_peer_post(std::string_view /*payload*/) {}
  /// Whether a connection whose first request is `request` must move to another worker thread.
  virtual bool claims_connection(std::string_view /*request*/) const { return false; }
  /// Passes a duplicate of `fd`, with all input read from it so far, to another worker. If this
  /// returns false, the session calls it again a moment later.
  virtual bool move_connection(int /*fd*/, std::string_view /*input*/) { return true; }
  /// Receives the payload of a peer's gossip frame, which dnode::parse_gossip() can parse.
  virtual void on_peer_gossip(std::string_view payload) = 0;
  /// Reports that the session has ended; the host may destroy it now or later. `reason` is for the
  /// log, and is empty if the peer closed the connection normally.
  virtual void on_peer_session_over(PeerSession& session, std::string_view reason) = 0;

 protected:
  ~PeerSessionHost() = default;
};

/// The kinds of connections that the peer port admits.
struct PeerPortTls {
  net::TlsContextPtr context{};  // If null, the port has no TLS.
  bool is_optional = false;

  bool is_required() const noexcept { return context != nullptr && !is_optional; }
};

struct PeerSessionOptions {
  bool is_redis = true;  // False if the ring's stores speak memcached's text protocol.
  /// The key for Dynomite's own encryption. If it is null, an encrypted frame ends the connection.
  std::shared_ptr<const dnode::RingKey> ring_key{};
  /// The `mbuf_size` setting, which is the chunk size of encryption and must be equal on all nodes.
  std::size_t buffer_bytes = dnode::kBufferBytesDefault;
  bool refuses_plain_frames = false;  // If set, an unencrypted frame ends the connection.
  /// The node has `convergence: on`, so the session accepts kvferry's own replication messages.
  bool has_messages = false;
  PeerPortTls tls{};
};

class PeerSession final : public net::StreamHandler, public call::ReplySink {
 public:
  /// `host`, `loop`, `calls` and `stats` must outlive the session.
  PeerSession(PeerSessionHost& host, net::Loop& loop, call::CallPool& calls, PeerStats& stats,
              net::StreamPtr stream, const PeerSessionOptions& options, call::ClientId client_id);
  PeerSession(const PeerSession&) = delete;
  PeerSession& operator=(const PeerSession&) = delete;
  /// No call may be outstanding when the session is destroyed.
  ~PeerSession();

  /// Stops reading requests, and ends the session once the outstanding ones are answered.
  void drain();
  /// Whether the peer has sent a replication message (`convergence: on`) on this connection.
  bool carries_messages() const noexcept { return carries_messages_; }
  /// Closes the connection now, unless it uses TLS.
  void shut_unless_tls();
  /// Closes the connection now. The session ends once its calls are answered.
  void shut(std::string_view reason);

  // These overrides implement net::StreamHandler.
  void on_connected() override { host_.on_peer_admitted(); }
  void on_data(std::string_view bytes) override;
  void on_end() override;
  void on_closed(int error) override;
  void on_drained() override;

  // These overrides implement call::ReplySink.
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;

 private:
  enum class Phase : std::uint8_t { Open, Moving, Ending, Closing, Dead, Over };

  /// The reply to one request, which waits in answers_ until all earlier replies have been written.
  struct Answer {
    std::uint64_t id = 0;
    bool is_same_dc = false;
    /// Nothing is left to write for this request, because the peer sent `noreply` or the reply was
    /// written directly.
    bool is_hidden = false;
    bool is_done = false;
    base::ByteChain reply{};
  };

  /// Writes the replies to replication messages as soon as they are ready. Unlike replies from the
  /// store, they need not keep the order of the requests.
  class MessageSink final : public call::ReplySink {
   public:
    explicit MessageSink(PeerSession& session) : session_(session) {}
    call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

   private:
    PeerSession& session_;
  };

  bool open(std::string_view first_input);
  void on_opening_late();
  std::size_t consume(std::string_view bytes);
  bool must_wait() const;
  void take(std::string_view message);
  Answer& add_answer();
  void dispatch(std::string_view message);
  void dispatch_message(std::string_view payload);
  void refuse_message();
  void end(std::string_view reason);
  void write_ready();
  void go_on();
  void resume_paused();
  void settle();
  void move_when_at_rest();
  void tell_over();
  void on_closing_late();

  PeerSessionHost& host_;
  net::Loop& loop_;
  call::CallPool& calls_;
  PeerStats& stats_;
  net::StreamPtr stream_;
  std::shared_ptr<const dnode::RingKey> ring_key_;
  std::optional<PeerPortTls> opening_tls_;  // It is set until the first input arrives.
  bool is_redis_;
  call::ClientId client_id_;
  RedisRequestMeter redis_meter_;
  MemcacheRequestMeter memcache_meter_;
  PeerWire wire_;
  base::CarryBuffer carry_;
  SlotQueue<Answer> answers_{0};
  MessageSink message_sink_{*this};
  /// The frame ids of the replication messages that have not been answered yet.
  base::Slots<std::uint64_t> message_ids_;
  /// The calls whose streamed replies are paused until the peer has read more output.
  std::vector<call::Call*> paused_;
  std::string rewritten_;  // Holds an inline command that was rewritten as RESP.
  /// In the phase Moving, the input that goes to the other worker with the connection.
  std::string first_input_;
  std::string reason_;
  net::Task go_on_task_;
  net::Task over_task_;
  net::Timer closing_timer_;
  net::Timer opening_timer_{net::Timer::Callback::to<&PeerSession::on_opening_late>(this)};
  net::Timer move_timer_{net::Timer::Callback::to<&PeerSession::move_when_at_rest>(this)};
  /// The part of wire_.resync_count() that has already been added to stats_.
  std::uint64_t resyncs_ = 0;
  Phase phase_ = Phase::Open;
  bool is_waiting_ = false;  // Reading is paused until replies have been sent.
  /// Whether streamed replies from the store are buffered for this slow peer instead of being
  /// paused. It is set when a paused reply has blocked other calls, and cleared once the output has
  /// drained.
  bool is_spilling_ = false;
  bool is_consuming_ = false;
  bool has_consumed_ = false;
  bool carries_messages_ = false;
};

}  // namespace kvferry::ring
