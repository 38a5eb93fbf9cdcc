// PeerSession is one incoming connection from a peer, which carries its requests and its gossip.
//
//   Open --EOF, error, drain()--> Ending --all answered--> Closing --output sent--> Over
//     \_______ on_closed(), shut() __/________________________/ --> Dead --all answered--> Over
//
// The session sends replies in request order, each in one frame with its exact length, because C
// nodes otherwise drop their clients' requests. The length comes first, so a streamed reply is
// buffered until it is complete.
//
// The host may claim a connection for another worker by its first request, whose sender must wait
// for the reply. The session is then Moving until the socket has no I/O in progress. TLS
// connections are never moved.
//
// A malformed request gets an error and ends the connection. If the peer encrypts its requests, the
// replies are encrypted too.
//
// Source: core/protocol/dnode; docs/cluster-reference.md.
// Lifetime: the session owns its calls, and lives until the last is answered, even if the peer has
// disconnected.
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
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
#include "ring/peer/message_meter.h"
#include "ring/peer/peer_stats.h"
#include "ring/peer/peer_wire.h"
#include "ring/peer/slot_queue.h"

namespace kvferry::ring {

/// The session stops reading while this many of the peer's requests are unanswered.
inline constexpr std::size_t kPeerInflightMax = 20'000;
/// The session also stops reading while this many bytes of replies are unsent.
inline constexpr std::size_t kPeerOutputBytesMax = std::size_t{16} * 1024 * 1024;
/// A closing session waits this long for the peer to read its remaining replies.
inline constexpr base::Millis kPeerClosingMax{5'000};

/// The views are valid only during on_peer_request().
struct PeerRequest {
  /// If true, the request runs on all replicas in this datacenter. Otherwise it runs on the local
  /// store, whichever node owns the key.
  bool is_forward = false;
  std::string_view bytes{};  // The request as a store receives it; for Redis, in RESP.
  std::span<const std::string_view> args{};     // For Redis; at least one.
  const memcache::Request* memcache = nullptr;  // For memcached.
};

class PeerSession;

class PeerSessionHost {
 public:
  /// The host owns `call` until its last reply part, which may be sent before this returns.
  virtual void on_peer_request(call::Call& call, const PeerRequest& request) = 0;
  /// Takes a request of the convergence protocol, and answers `call` in one part, which must not be
  /// empty. It is called only with PeerSessionOptions::has_messages.
  virtual void on_peer_message(call::Call& /*call*/, dnode::FrameType /*type*/,
                               std::string_view /*payload*/) {}
  /// Takes a message of that protocol which gets no reply.
  virtual void on_peer_post(std::string_view /*payload*/) {}
  /// Whether a connection that starts with `request` belongs on another worker.
  virtual bool claims_connection(std::string_view /*request*/) const { return false; }
  /// Passes on a duplicate of `fd`, and all its input so far. Returns false to be called again.
  virtual bool move_connection(int /*fd*/, std::string_view /*input*/) { return true; }
  /// `payload` is for dnode::parse_gossip().
  virtual void on_peer_gossip(std::string_view payload) = 0;
  /// Reports that the session has ended; the host may destroy it now or later. `reason` is for the
  /// log, and is empty if the peer closed the connection normally.
  virtual void on_peer_session_over(PeerSession& session, std::string_view reason) = 0;

 protected:
  ~PeerSessionHost() = default;
};

struct PeerSessionOptions {
  bool is_redis = true;  // False if the ring's stores speak memcached's text protocol.
  std::shared_ptr<const dnode::RingKey> ring_key{};  // Null: encrypted frames end the connection.
  std::size_t buffer_bytes = dnode::kBufferBytesDefault;  // mbuf_size of all nodes.
  bool refuses_plain_frames = false;                      // Unencrypted frames end the connection.
  bool has_messages = false;                              // The node has `convergence: on`.
};

class PeerSession final : public net::StreamHandler, public call::ReplySink {
 public:
  /// `host`, `loop`, `calls` and `stats` must outlive the session.
  PeerSession(PeerSessionHost& host, net::Loop& loop, call::CallPool& calls, PeerStats& stats,
              net::StreamPtr stream, const PeerSessionOptions& options, call::ClientId client_id);
  PeerSession(const PeerSession&) = delete;
  PeerSession& operator=(const PeerSession&) = delete;
  /// No call may be outstanding.
  ~PeerSession();

  /// Stops reading requests, and ends the session once the outstanding ones are answered.
  void drain();
  /// Whether the peer has sent a message of the convergence protocol.
  bool carries_messages() const noexcept { return carries_messages_; }
  /// Closes the connection now. The session ends once its calls are answered.
  void shut(std::string_view reason);

  // net::StreamHandler
  void on_data(std::string_view bytes) override;
  void on_end() override;
  void on_closed(int error) override;
  void on_drained() override;

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;

 private:
  enum class Phase : std::uint8_t { Open, Moving, Ending, Closing, Dead, Over };

  /// A request's slot in the reply order.
  struct Answer {
    std::uint64_t id = 0;
    bool is_same_dc = false;
    bool is_hidden = false;  // The peer asked for no reply.
    bool is_done = false;
    base::ByteChain reply{};
  };

  /// Sends the replies to messages as soon as they come, in any order.
  class MessageSink final : public call::ReplySink {
   public:
    explicit MessageSink(PeerSession& session) : session_(session) {}
    call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

   private:
    PeerSession& session_;
  };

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
  bool is_redis_;
  call::ClientId client_id_;
  RedisRequestMeter redis_meter_;
  MemcacheRequestMeter memcache_meter_;
  PeerWire wire_;
  base::CarryBuffer carry_;
  SlotQueue<Answer> answers_{0};
  MessageSink message_sink_{*this};
  base::Slots<std::uint64_t> message_ids_;  // The ids of the messages without a reply yet.
  std::vector<call::Call*> paused_;         // Calls paused at the store until the peer reads.
  std::string rewritten_;                   // An inline command, rewritten as RESP.
  std::string first_input_;                 // Only in phase Moving.
  std::string reason_;
  net::Task go_on_task_;
  net::Task over_task_;
  net::Timer closing_timer_;
  net::Timer move_timer_{net::Timer::Callback::to<&PeerSession::move_when_at_rest>(this)};
  std::uint64_t resyncs_ = 0;  // The resyncs that stats_ already includes.
  Phase phase_ = Phase::Open;
  bool is_waiting_ = false;   // Reading is paused until replies have been sent.
  bool is_spilling_ = false;  // No call is paused until the output has been sent.
  bool is_consuming_ = false;
  bool has_consumed_ = false;
  bool carries_messages_ = false;
};

}  // namespace kvferry::ring
