// SessionPort is the side of a Session that its ProtocolClient works with. Through it, the client
// starts calls, adds replies, and stops the input for a while or for good.
//
// Threads: It is used on one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "core/base/carry_buffer.h"
#include "core/call/call.h"
#include "core/net/loop.h"
#include "core/net/stream.h"
#include "proxy/front/connection_list.h"
#include "proxy/front/peer.h"
#include "proxy/front/reply_queue.h"
#include "proxy/front/session_host.h"

namespace kvferry::front {

class BodyStream;

class SessionPort : public ReplyOwner {
 public:
  /// Each bit is a reason to stop parsing.
  enum Hold : std::uint8_t {
    kInflight = 1,
    kOutput = 2,
    kBarrier = 4,
    kBody = 8,
    kTurn = 16,
    kPaused = 32,     // CLIENT PAUSE
    kHub = 64,        // SUBSCRIBE or CLIENT TRACKING waits for the backends.
    kTakeover = 128,  // An upgrade in place. It lets an open exchange finish.
  };
  /// Framing is lost if the session cannot tell where the client's next request begins.
  enum class Framing : std::uint8_t { Intact, Lost };
  /// Selects what happens to output that has not been sent yet.
  enum class PendingOutput : std::uint8_t { Drop, Send };

  SessionHost& host() const { return host_; }
  const PeerAddress& peer() const { return peer_; }
  /// The session must not be closed.
  net::Stream& stream() const { return *stream_; }
  /// Returns the input that has arrived, but has not been consumed.
  base::CarryBuffer& unparsed() { return carry_; }
  ReplyQueue& replies() { return replies_; }
  /// Returns what passes on the value of a long request. It is created on first use.
  virtual BodyStream& body() = 0;
  /// Returns true while the session may start further requests.
  bool is_open() const { return phase_ == Phase::Open; }
  bool is_closed() const { return phase_ == Phase::Dead; }
  bool is_draining() const { return is_draining_; }
  /// Returns true if the listener had ServiceOptions::credentials when the client connected.
  bool has_met_credentials() const { return has_met_credentials_; }

  void hold(Hold reason) { holds_ |= reason; }
  void unhold(Hold reason);
  /// If calls are outstanding, this returns true and stops parsing until all are answered.
  bool hold_if_outstanding();
  /// Stops parsing if too many calls are in flight.
  void hold_if_full() {
    if (replies_.size() >= host_.options().inflight_max) {
      hold(kInflight);
    }
  }
  /// Counts a request against this event-loop iteration's share.
  void count_request() { ++turn_requests_; }
  /// Returns true if the current request has arrived before an earlier one's reply was sent.
  bool is_pipelined() const { return turn_requests_ > 1 || !replies_.empty(); }
  /// Discards the next `bytes` of input.
  void skip_input(std::uint64_t bytes) { skip_left_ = bytes; }
  /// Ignores all further input, and closes the connection after the outstanding replies. Unlike
  /// end(), it never destroys the session.
  void stop_input(Framing framing = Framing::Intact);
  /// Starts no further request, and closes the connection after the outstanding replies.
  virtual void end() = 0;
  /// Closes the connection at once. `reason` appears in `watch connevents`.
  virtual void abort(std::string_view reason = "error",
                     PendingOutput output = PendingOutput::Drop) = 0;
  /// Closes the connection after `timeout`, unless that is 0 or an earlier timeout is running.
  void await_login(base::Millis timeout);
  void cancel_login_timeout() { login_timer_.reset(); }

  /// Reserves the next place in the reply order. The caller must send or answer the call.
  call::Call& begin_call(call::ReplySink& sink) {
    call::Call& call = host_.context().calls.acquire();
    call.sink = &sink;
    call.origin.started = host_.loop().now();
    call.origin.client = client_id_;
    call.origin.client_fd = stream_->fd();
    replies_.add(call);
    return call;
  }
  /// Adds a complete reply behind those that are outstanding, and counts it under `code`.
  void answer_with(std::string_view bytes, memcache::ReplyCode code);
  /// Sets what `stats conns` shows until the next input has been consumed.
  void show_state(ConnectionState state) { listed_.set_state(state); }

  // ReplyOwner
  Input input() const final;
  void on_reply_paused(call::Call& call) final;
  void on_room_grown() final { unhold(kOutput); }
  void on_reply_broken() final { abort("error", PendingOutput::Send); }
  void on_stalled() final;

 protected:
  enum class Phase : std::uint8_t { Open, Ending, Dead };

  /// `resume` runs in a later event-loop iteration, once parsing may continue.
  SessionPort(SessionHost& host, net::StreamPtr stream, const PeerAddress& peer,
              call::ClientId client_id, net::Task::Callback resume);
  ~SessionPort() = default;

  /// The listener must have a maximum age.
  bool is_past_max_age() const;

  SessionHost& host_;
  net::StreamPtr stream_;
  ReplyQueue replies_{*this, host_, stream_};
  base::CarryBuffer carry_;
  net::Task task_;
  std::unique_ptr<net::Timer> login_timer_;
  std::uint64_t skip_left_ = 0;  // Input bytes to discard.
  PeerAddress peer_;
  call::ClientId client_id_;
  ConnectionEntry listed_;
  base::SteadyTime opened_at_;
  std::uint32_t turn_requests_ = 0;
  Phase phase_ = Phase::Open;
  std::uint8_t holds_ = 0;
  bool is_draining_ = false;
  bool has_lost_framing_ = false;  // It is closed because of input that could not be parsed.

 private:
  void on_login_late();

  bool has_met_credentials_;
};

}  // namespace kvferry::front
