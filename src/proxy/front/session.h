// Session serves one client connection: it turns requests into calls, and writes their replies in
// request order. README.md describes its back-pressure and how it closes.
//
//   Open --on_end, quit, drain--> Ending --queue empty, output sent--> (gone)
//     \__________________________________ on_closed, broken reply --> Dead --queue empty--> (gone)
//
// A call is one request in flight to the listener's pool, route or store.
//
// Lifetime:  Its Service destroys it when the connection has closed and no call is outstanding.
// Threads:   It is used on one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "core/base/carry_buffer.h"
#include "core/base/intrusive_list.h"
#include "core/call/call.h"
#include "core/net/loop.h"
#include "core/net/stream.h"
#include "core/net/timer.h"
#include "core/protocol/memcache/request_parser.h"
#include "core/takeover/client_state.h"
#include "proxy/front/binary_client.h"
#include "proxy/front/body_stream.h"
#include "proxy/front/connection_list.h"
#include "proxy/front/peer.h"
#include "proxy/front/reply_queue.h"
#include "proxy/front/service.h"
#include "proxy/front/session_port.h"
#include "proxy/front/watcher.h"

namespace kvferry::front {

class RespClient;

/// A client in a blocking command may send this much more. Then reading stops until the reply.
inline constexpr std::size_t kWaitingBytesMax = std::size_t{1} << 20;

class Session final : public net::StreamHandler,
                      public SessionPort,
                      public call::BodySource,
                      private ReplyOwner,
                      public base::ListHook<SessionTag> {
 public:
  /// What a session is doing. All fields are false once its connection has closed.
  struct Activity {
    bool is_open = false;          // It may start further requests.
    bool awaits_replies = false;   // A call is outstanding, other than one blocking command.
    bool is_in_body = false;       // A part of a long request has yet to arrive.
    bool is_mid_exchange = false;  // It is in a body, a skipped line or a transaction.
    /// It uses TLS, is draining, or waits for messages, invalidations or a blocking command.
    bool is_tied_to_process = false;
    bool is_stream_at_rest = false;  // See net::Stream::is_at_rest().
  };

  Session(Service& service, net::StreamPtr stream, call::ClientId client_id, bool is_counted);
  ~Session();

  /// Writes `line` and closes the connection without serving a request.
  void reject(std::string_view line);
  /// Closes the connection at the first pause in the client's requests, once all are answered.
  /// Requests that wait in the socket, and the rest of a partial request, are still served.
  void drain();
  /// Drains this session while its service goes on, and aborts it after the drain timeout. A
  /// client repeats unanswered requests elsewhere, so each request that takes effect gets its
  /// reply. A blocking command stops waiting, and stays unanswered unless it has found an element.
  void dismiss();
  /// Starts no further request, and closes the connection after the outstanding replies.
  void end();
  /// Closes the connection at once. `reason` appears in `watch connevents`.
  void abort(std::string_view reason = "error");
  /// Ends the session, and returns true, if it has reached the maximum age and has no request,
  /// reply, transaction or subscription open. The listener must have a maximum age.
  bool end_if_aged();
  void set_peer(const PeerAddress& peer) { peer_ = peer; }
  /// Starts the handshake timeout of a Redis client, if it has to log in.
  void await_first_login();
  /// Makes the next request pass all permission checks, because the listener's options changed.
  void check_again();
  /// Follows a reload that has changed the listener's routes. Later requests may use other
  /// connections, so they wait for the outstanding ones. A blocked write moves to the new routes.
  void follow_routes();
  const PeerAddress& peer() const { return peer_; }
  bool is_counted() const { return is_counted_; }
  bool is_idle_since(base::SteadyTime time) const {
    return replies_.empty() && listed_.last_active() < time && phase_ == Phase::Open &&
           !is_listening();
  }

  int fd() const { return stream_->fd(); }
  Activity activity() const;
  /// Starts no request after the current one, or after the open transaction, until resume_input().
  void pause_input();
  void resume_input() { unhold(kTakeover); }
  /// Returns what another process needs to continue the connection. The session must be open.
  takeover::ClientState export_state() const;
  /// Continues a connection of another process. Returns false if its database or user is missing.
  bool import_state(const takeover::ClientState& state);

  // net::StreamHandler
  void on_data(std::string_view bytes) override;
  std::span<char> input_space(std::span<char> scratch) override;
  void on_end() override;
  void on_closed(int error) override;
  void on_drained() override;

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  bool take_runs(call::Call& call, std::span<const std::string_view> runs) override {
    return replies_.take_runs(call, runs);
  }
  void on_blocked(call::Call& call) override { replies_.on_blocked(call); }

  // call::BodySource
  void resume_body(call::Call& call) override;
  void discard_body(call::Call& call) override;

 private:
  // These classes are the Redis side of a session.
  friend class PausedReaders;
  friend class RespClient;
  friend class RespConnection;
  friend class RespSubscriber;

  enum class Phase : std::uint8_t { Open, Ending, Dead };
  /// The client's protocol, which its first byte selects.
  enum class Wire : std::uint8_t { Unknown, Text, Binary, Resp };
  /// Each bit is a reason to stop parsing.
  enum Hold : std::uint8_t {
    kInflight = 1,
    kOutput = 2,
    kBarrier = 4,
    kBody = 8,
    kTurn = 16,
    kPaused = 32,     // CLIENT PAUSE
    kHub = 64,        // SUBSCRIBE or CLIENT TRACKING waits for the backends.
    kTakeover = 128,  // An upgrade in place. It takes effect only outside is_mid_exchange().
  };

  // SessionPort
  bool is_locked() const override { return is_locked_; }
  void set_locked(bool is_locked) override { is_locked_ = is_locked; }
  bool may_flush() const override;
  void report_admin_command(std::string_view command) const override {
    service_.report_admin_command(*this, "memcached", command);
  }
  bool hold_if_outstanding() override;
  void hold_if_full() override;
  void on_request_consumed() override;
  void skip_input(std::uint64_t bytes) override { skip_left_ = bytes; }
  void stop_input(Framing framing) override;
  call::Call& make_call(const memcache::Request& request) override;
  void send(call::Call& call, const memcache::Request& request) override {
    if (observe::Sampler* const sampler = service_.sampler_.get()) [[unlikely]] {
      if (sampler->exposes_keys()) {
        call.message_prefix.keep(request.line);  // For the slow log.
      }
      sampler->observe(call, request);
    }
    if (request.value_bytes + request.key.size() > service_.options_.item_room_bytes) [[unlikely]] {
      service_.report_large_value(request.value_bytes);
    }
    service_.target_->send(call, request);
  }
  void send_streamed(call::Call& call, const memcache::Request& request,
                     std::uint64_t body_bytes) override;
  call::Call* begin_stats(std::string_view words) override;
  void answer_with(std::string_view bytes, memcache::ReplyCode code) override;
  bool accepts_output() const override {
    return phase_ == Phase::Open && stream_->output_bytes() <= kOutputWindowBytes;
  }
  std::size_t outstanding() const override { return replies_.size(); }
  void write(std::string_view bytes) override { replies_.write(bytes); }

  // ReplyOwner
  Input input() const override;
  std::string_view cut_line() const override;
  void on_call_ended(call::Call& call) override;
  void on_answered() override;
  void on_reply_paused(call::Call& call) override;
  void on_output_grown() override { guard_output(); }
  void on_room_grown() override { unhold(kOutput); }
  void on_reply_broken() override { die("error", PendingOutput::SendOutput); }
  void on_stalled() override;

  std::size_t consume(std::string_view bytes);
  std::size_t consume_one(std::string_view bytes);
  std::size_t consume_line(std::string_view bytes);
  bool begin_wire(char first);
  std::size_t pass_body(std::string_view bytes);
  void pass_binary_body(call::Call& call, std::string_view bytes);
  void on_body_taken(call::Flow flow, std::size_t part_bytes);
  void on_body_begun();
  void await_body();
  bool lose_body();
  void on_body_late();
  bool guard_unfinished();
  void give_up_unfinished(std::string_view line);
  void await_login();
  void on_login_late();
  void on_drain_late() { abort("role changed"); }
  void limit_wait_for_dump();
  void delete_replaced_item(const memcache::ParseFailure& failure);
  std::size_t on_parse_failure(const memcache::ParseFailure& failure, std::string_view bytes);
  /// Returns false if the request must wait. Nothing of it is consumed then.
  bool dispatch(const memcache::Request& request);
  void send_in_window(call::Call& call, const memcache::Request& request);
  bool dispatch_streamed(const memcache::Request& request);
  call::Call& begin_call();
  void answer_locally(const memcache::Request& request);
  void answer_stats(std::string_view words);
  void set_verbosity(const memcache::Request& request);
  bool administer(const memcache::Request& request);
  bool is_sound(const memcache::Request& request);
  void authenticate(const memcache::Request& request);
  void refuse_before_login(const memcache::ParseFailure& failure);
  void refuse_memory(const memcache::Request& request);

  /// Timers are created on first use, to keep an idle session small.
  template <auto Method>
  void arm(std::unique_ptr<net::Timer>& timer, base::Millis delay) {
    if (timer == nullptr) {
      timer = std::make_unique<net::Timer>(net::Timer::Callback::to<Method>(this));
    }
    net::Loop& loop = service_.context_.loop;
    loop.timers().arm(*timer, loop.now() + delay);
  }
  void hold(Hold reason) { holds_ |= reason; }
  bool is_held() const { return holds_ != 0 && (holds_ != kTakeover || !is_mid_exchange()); }
  void unhold(Hold reason);
  void continue_parsing();
  void after_input();
  ConnectionState state_after_input() const;
  void update_reading();
  void guard_output();
  bool is_in_body() const;
  bool is_input_over() const;
  bool is_waiting() const;
  void drop_rest_of_body();
  bool end_if_ready();
  /// Selects what happens to output that has not been sent yet.
  enum class PendingOutput : std::uint8_t { DropOutput, SendOutput };
  void die(std::string_view reason, PendingOutput output = PendingOutput::DropOutput);
  void release_if_done();
  bool is_listening() const;
  bool is_mid_exchange() const;
  bool is_past_max_age() const;

  net::StreamPtr stream_;
  ReplyQueue replies_{*this, service_, stream_};
  memcache::RequestParser parser_;
  base::CarryBuffer carry_;
  net::Task task_;
  std::unique_ptr<net::Timer> login_timer_;  // Limits the wait for a Redis client's login.
  std::unique_ptr<net::Timer> dump_timer_;   // Limits the silence after a refused key dump.
  std::unique_ptr<net::Timer> drain_timer_;  // Set by dismiss().
  BodyStream body_;
  std::uint64_t skip_left_ = 0;       // Input bytes to discard.
  std::unique_ptr<RespClient> resp_;  // Set for a Redis client.
  std::unique_ptr<Watcher> watcher_;  // Set after `watch` or MONITOR.
  BinaryClient binary_{*this};
  PeerAddress peer_;
  call::ClientId client_id_;
  ConnectionEntry listed_;
  base::SteadyTime opened_at_;
  std::uint32_t turn_requests_ = 0;
  Phase phase_ = Phase::Open;
  Wire wire_ = Wire::Unknown;
  std::uint8_t holds_ = 0;
  bool is_parsing_ = false;  // consume() is running, so the session must not be destroyed.
  bool has_ended_ = false;   // The client will send no more.
  bool is_locked_ = false;   // The client has yet to authenticate.
  bool is_draining_ = false;
  bool has_lost_framing_ = false;  // It is closed because of input that could not be parsed.
  bool is_counted_;                // It counts against the client limits; a rejected one does not.
};

}  // namespace kvferry::front
