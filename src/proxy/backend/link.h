// Link: one connection to a backend and the FIFO of calls that wait for its replies.
// A call is one request in flight, its sink receives the reply, and a session is one client
// connection.
// dialer.h has the phases of the connection.
//
// Replies are matched to calls by order alone. A call that times out receives a failure, and its
// reply is discarded on arrival (late_replies.h). Malformed or unsolicited bytes close the link,
// and so does a reply that is missing for stall_timeout, so a reply never reaches the wrong
// request.
//
// The link holds requests back until the connection is ready, and keeps them until they are
// answered. After a connection loss it sends the unsent and the retryable ones on the next
// connection, in their original order and before newer ones, and fails the others (link_loss.cc).
// After a failed attempt it refuses calls at once, unless the host is waiting for a restart.
//
// A Redis link sends no call until its greeting is answered, because a server that refuses SELECT
// would run the calls in another database.
//
// A memcached server that wants a login takes a client's `set` for one, and would then serve every
// client of the link. So a link without a login of its own checks that the server wants none before
// it sends such a request, and closes when the server asks for one.
//
// A shared link carries the calls of many sessions. An exclusive link carries one streamed request
// at a time, which avoids head-of-line blocking. A pinned link belongs to one session
// (redis_pin.h), and a timeout there closes the connection.
//
// Lifetime: the LinkHost owns the link. A call must live until the last part of its reply.
// Threads:  one worker.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/base/carry_buffer.h"
#include "core/base/effect.h"
#include "core/base/intrusive_list.h"
#include "core/call/call.h"
#include "core/net/loop.h"
#include "core/net/stream.h"
#include "core/net/timer.h"
#include "core/protocol/memcache/reply_parser.h"
#include "proxy/backend/dialer.h"
#include "proxy/backend/failure_text.h"
#include "proxy/backend/greeting.h"
#include "proxy/backend/late_replies.h"
#include "proxy/backend/options.h"
#include "proxy/backend/resp_reader.h"
#include "proxy/backend/stand_ins.h"
#include "proxy/backend/stats.h"

namespace kvferry::backend {

class Link;

/// The owner of a link, which supplies its settings and receives its events.
class LinkHost {
 public:
  /// The address is unset while the host name has none.
  virtual const net::Address& address() const = 0;
  virtual const PoolOptions& options() const = 0;
  /// Returns the name of the backend in traces.
  virtual std::string_view label() const { return {}; }
  /// Must return the same object for as long as the host has links.
  virtual BackendStats& stats() = 0;
  virtual std::string failure_line(const Failure& failure) const = 0;
  virtual std::uint64_t random() = 0;
  /// Whether a failed link may reconnect without a call.
  virtual bool wants_reconnect() const = 0;
  /// Whether the server was lost within restart_wait, so that calls wait instead of failing.
  virtual bool awaits_return() const { return false; }
  /// Whether one more call may be retried. A true result spends that retry.
  virtual bool may_repeat() { return false; }
  /// Reserves a slot under the pool's connect_rate, and returns the wait until that slot.
  virtual base::Nanos reserve_connection() { return base::Nanos(0); }
  /// Whether the circuit breaker lets one more call through.
  virtual bool may_pass() { return true; }
  /// Whether the server has missed deletes, and must receive no other request until their replay.
  virtual bool is_withheld() const { return false; }
  /// Whether the host wants on_request_failed().
  virtual bool notes_failed_requests() const { return false; }
  /// Reports that `call`, which has sent or queued `request`, is about to fail.
  virtual void on_request_failed(const call::Call& /*call*/, std::string_view /*request*/,
                                 const Failure& /*failure*/) {}
  /// Starts TLS on a new connection if the pool uses it. Returns false if that fails.
  virtual bool secure(net::Stream& stream) = 0;
  virtual const Greeting& greeting() const = 0;
  /// Reports whether the server has accepted the RESP version that the greeting asks for.
  virtual void on_version_told(bool /*has_version*/) {}
  /// Reports the first reply on a new connection, or the first one after timeouts.
  virtual void on_link_proven(Link& link) = 0;
  /// Reports the end of a connection that had worked, even if no call was affected.
  virtual void on_link_lost(Link& /*link*/) {}
  /// Reports a loss with calls outstanding, a failed attempt or timeouts, before the calls fail.
  virtual void on_link_failed(Link& link, const Failure& failure) = 0;
  /// A Redis server's reply to `call`, or one of its replies, begins with `error`. The call's sink
  /// receives it next, and the host may replace that sink.
  virtual void on_error_reply(call::Call& /*call*/, std::string_view /*error*/) {}
  /// Whether exclusive links keep what they send, up to kUploadKeptBytesMax, as shared links do.
  virtual bool keeps_uploads() const { return false; }
  /// Reports that a client that does not read has blocked the link for kStallNotice.
  virtual void on_link_stalled(Link& link) = 0;
  /// Resends the read `request` on another link, because a client blocks the one where `call`
  /// waits. Only shared links ask for this, after on_link_stalled().
  virtual void ask_again(call::Call& call, std::string_view request) = 0;
  /// Reports that the last outstanding call was answered, but never within admit() or commit().
  virtual void on_link_empty(Link& link) = 0;

 protected:
  ~LinkHost() = default;
};

class Link final : public net::StreamHandler, public call::ReplySource, public call::BodySink {
 public:
  using Phase = Dialer::Phase;
  enum class Use : std::uint8_t { Shared, Exclusive, Pinned };

  /// The value of Call::repeats that forbids a retry. It exceeds every valid `retries`.
  static constexpr std::uint8_t kNeverAgain = 255;

  /// `host` and `loop` must outlive the link.
  Link(LinkHost& host, net::Loop& loop, Use use);
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;
  /// No call may be outstanding.
  ~Link();

  /// Returns nothing if a call may be queued now, or else the reason. It connects if necessary.
  std::optional<FailureKind> admit() {
    if (phase() != Phase::Up) [[unlikely]] {
      if (const auto refusal = prepare()) {
        return refusal;
      }
    }
    if (inflight_ >= limits_.inflight || queued_bytes() >= limits_.queue_bytes) [[unlikely]] {
      return look_closely();
    }
    return std::nullopt;
  }
  /// Adds the cause to `refusal`, which admit() has just returned.
  Failure explain(FailureKind refusal) const;
  /// Must precede write() for a whole request that may be a memcached `set`.
  void screen(std::string_view request) {
    if (phase() != Phase::Up || !dialer_.is_proven()) [[unlikely]] {
      guard_against_login(request);
    }
  }
  /// Appends bytes of an admitted request. commit() must follow.
  void write(std::string_view bytes) {
    output_->append_output(loop_.blocks(), bytes);
    written_ += bytes.size();
  }
  /// Queues `call`, whose bytes were written, for its reply.
  void commit(call::Call& call);
  /// Keeps the last `bytes` that were written from counting against max_queue_bytes, so that one
  /// large request makes admit() refuse no other. Its sender must have checked has_queue_room().
  void exempt(std::size_t bytes);
  bool has_queue_room() const { return queued_bytes() < limits_.queue_bytes; }
  /// As commit(), for a streamed request on an exclusive link: the body follows through on_body().
  void commit_upload(call::Call& call);

  /// Fails the streamed request and closes the connection if the request's client has sent nothing
  /// for `silence`. Returns whether it did. The backend is not blamed.
  bool abandon_stalled_upload(base::Millis silence);

  /// Connects ahead of the first call. It does nothing unless the link is Down and not backing off.
  void preconnect();
  /// Ends the back-off, because the backend is known to be healthy.
  void clear_backoff();
  /// Rereads the host's limits and timeouts, and restarts a running back-off within the new limits.
  void follow_options();
  /// Sets whether each call must pass the circuit breaker (LinkHost::may_pass).
  void spare(bool is_spared);
  /// Replaces the pool's timeout for replies on this link. 0 means no limit.
  void set_reply_time(base::Millis time_max);
  /// Takes the calls of `from`, another shared link, that were not sent to any connection.
  void adopt_unsent(Link& from);
  /// Tracks how long the link has been idle. The host must call it about once a second.
  void run_maintenance();
  /// Closes the connection if no call is outstanding. The next call reconnects.
  void rest();
  /// Stops reconnecting, and closes once no call is outstanding. Calls that would need a new
  /// connection fail.
  void retire();
  /// Fails every outstanding call and closes.
  void shut(FailureKind kind);
  /// Retires the link and sends no further byte. Unsent calls fail as Draining. Sent calls keep
  /// waiting for their replies, unless a request is half sent, which ends the connection.
  void stop_sending();

  Phase phase() const { return dialer_.phase(); }
  Use use() const { return use_; }
  bool is_empty() const { return calls_.empty(); }
  bool is_retired() const { return is_retired_; }
  bool is_paused() const { return (obstacles_ & kPaused) != 0; }
  /// Returns the number of calls that the backend has yet to answer, including timed-out ones.
  std::uint32_t inflight() const { return inflight_; }
  std::size_t queued_bytes() const {
    return held_.size() + (is_connected() ? stream_->output_bytes() : 0);
  }
  /// Takes time linear in the number of calls while some output is unsent.
  QueueSample queues() const;
  /// Whether a call of `client` is outstanding. It takes linear time, and is for stalled links.
  bool has_client(call::ClientId client) const;
  std::uint32_t count_client(call::ClientId client) const {
    std::uint32_t count = 0;
    for (const call::Call* call = calls_.front(); call != nullptr; call = call->next_at_target) {
      count += call->origin.client == client ? 1 : 0;
    }
    return count;
  }

  // net::StreamHandler
  void on_connected() override;
  void on_data(std::string_view bytes) override;
  std::span<char> input_space(std::span<char> scratch) override {
    return is_in_reply_ ? scratch : scratch.first(net::kReceiveBytes);
  }
  void on_end() override;
  void on_closed(int error) override;
  void on_drained() override;

  // call::ReplySource
  void resume(call::Call& call) override;
  void discard(call::Call& call) override;

  // call::BodySink
  call::Flow on_body(call::Call& call, std::string_view bytes, bool is_last) override;
  void on_body_lost(call::Call& call) override;

 private:
  friend class UnansweredRequests;
  using CallFifo = base::Fifo<call::Call, &call::Call::next_at_target>;

  /// The reasons why the next input does not go straight to the front call, as bits.
  enum Obstacle : std::uint8_t {
    kCut = 1,     // The connection was closed while it was delivering.
    kPaused = 2,  // The front call's sink has returned Pause.
    kGreet = 4,   // The input answers the greeting or a check.
    kLate = 8,    // The input answers calls that have timed out.
  };

  /// The options that each call needs, copied from the host.
  struct Limits {
    std::uint32_t inflight = 0;
    std::uint64_t queue_bytes = 0;
    base::Millis reply{0};  // 0 means no limit, here and in the next two.
    base::Millis queue{0};
    base::Millis stall{0};
    bool has_times = false;  // One of them is set.
  };

  /// The request bytes of a lost connection.
  struct Remains {
    std::string sent;        // May have reached the backend. It starts with the front call.
    base::ByteChain unsent;  // The bytes after `sent`.
    bool is_known = false;   // Together the two are complete.
  };

  bool is_connected() const { return dialer_.is_connected(); }
  /// Whether an open connection holds requests back until its first reply (guard_against_login()).
  bool is_holding() const { return is_connected() && output_ == &held_; }
  /// The part of admit() for links that are not Up.
  std::optional<FailureKind> prepare();
  /// The part of admit() for a reached limit. Under the circuit breaker, every call comes here.
  std::optional<FailureKind> look_closely();
  std::uint64_t unsent_exempt_bytes() const;

  void connect();
  void greet();
  void check(Greeting::Step step, std::string_view question);
  void add_step(Greeting::Step step, std::string_view question);
  void guard_against_login(std::string_view request);
  void ask(std::string_view bytes);
  void on_up();
  void send_held();
  void close_stream();
  /// Whether the connection worked, or lasted so long that reconnecting at once cannot spin.
  bool has_lasted() const;

  // link_loss.cc
  /// With `is_front_damaged`, the front call's reply was malformed, and that call is not retried.
  void fail(const Failure& failure, bool is_front_damaged = false);
  Remains take_remains();
  void keep_calls(CallFifo& calls, Remains& remains, std::uint64_t begin, bool is_front_spoilt);
  bool may_repeat(const call::Call& call, base::Effect effect);
  void queue_again(call::Call& call, std::uint64_t bytes);
  void answer_lost(CallFifo& calls, const Failure& failure, std::uint64_t sent_to,
                   bool is_reply_cut);

  // link_replies.cc, link_resp.cc
  /// Delivers whole parts from the front of `bytes`, and returns the number of bytes consumed.
  std::size_t deliver(std::string_view bytes);
  std::size_t deliver_memcache(std::string_view bytes);
  std::size_t deliver_resp(std::string_view bytes);
  /// Fails the link and returns true if `error`, the reply to `call`, refuses the connection.
  bool fail_if_refused(const call::Call& call, std::string_view error);
  /// Handles input that answers no waiting call: replies to the greeting, and late replies.
  void take_other(const memcache::ReplyChunk& chunk, std::string_view bytes);
  memcache::ReplyKind other_reply_kind() const;
  void take_greeting_reply(const memcache::ReplyChunk& chunk, std::string_view bytes);
  void drop_late(const memcache::ReplyChunk& chunk, std::string_view bytes);
  void fail_as_stray(std::string_view bytes);
  void hand_over(call::Call& call, const memcache::ReplyChunk& chunk, std::string_view bytes);
  void hand_over_part(call::Call& call, memcache::ReplyCode code, std::string_view bytes,
                      bool is_first);
  void on_call_answered(call::Call& call);
  void note_reply() {
    if (owes_word_) [[unlikely]] {
      on_sign_of_life();
    }
  }
  void on_sign_of_life();
  void check_step(memcache::Command command, memcache::ReplyCode code, std::string_view bytes);
  void release_answered();
  void continue_delivery();
  void after_delivery();

  // link_blocked.cc
  void on_stalled();
  void ask_elsewhere();

  // link_timers.cc
  void on_timer();
  void on_deadline();
  void arm_deadline();
  void expire_unsent();
  void expire_front();
  void expire_replies();
  void give_up(call::Call& call);
  /// Reports the requests that have waited for `limit`, before they fail.
  void note_timeouts(base::Millis limit);
  void note_lateness();
  base::Millis call_time_max() const;
  base::Millis debt_age() const;
  base::Millis age(std::uint32_t since_ms) const {
    return base::Millis(static_cast<std::int32_t>(now_ms() - since_ms));
  }
  std::uint32_t now_ms() const;

  LinkHost& host_;
  net::Loop& loop_;
  BackendStats& stats_;
  Dialer dialer_;
  net::StreamPtr stream_;
  base::ByteChain* output_ = &held_;  // Where write() goes: held_, or the output of stream_.
  CallFifo calls_;
  Limits limits_;
  net::QueueGauge gauge_;
  // These three are offsets in the stream of request bytes, without greetings and checks.
  std::uint64_t written_ = 0;      // Its end.
  std::uint64_t answered_to_ = 0;  // Where the front call's request begins.
  std::uint64_t kept_from_ = 0;    // Where kept_ begins.
  std::uint32_t inflight_ = 0;
  std::uint8_t obstacles_ = 0;
  bool is_in_reply_ = false;         // A reply has begun and not ended.
  bool is_passed_on_ = false;        // A part of it has reached the front call's sink.
  bool is_discarding_ = false;       // The front call's sink has discarded its reply.
  bool is_reply_a_failure_ = false;  // The present reply does not prove the server's health.
  bool owes_word_ = false;           // Call on_link_proven() when the next reply arrives.
  bool is_delivering_ = false;
  bool is_retired_ = false;
  bool is_upload_paused_ = false;
  bool is_timed_;  // Its latency reflects the server, which a blocking command's does not.
  bool is_spared_ = false;
  Use use_;
  net::Timer deadline_timer_;            // Of calls.
  base::ByteChain held_;                 // Requests that wait for the connection.
  base::ByteChain kept_;                 // Requests that are sent and unanswered.
  memcache::ReplyParser parser_;         // Of memcached servers.
  std::unique_ptr<RespReader> resp_;     // Null: a memcached server.
  std::unique_ptr<LateReplies> late_;    // Null until a call times out.
  std::unique_ptr<StandIns> stand_ins_;  // Null until calls are resent on another link.
  base::CarryBuffer carry_;
  net::Timer timer_;  // Of the connection; see link_timers.cc.
  net::Task resume_task_;
  base::SteadyTime late_since_{};  // When timeouts were last reported to the host.
  base::SteadyTime idle_since_{};
  std::uint64_t written_before_ = 0;  // written_ at the last run_maintenance().
  std::uint64_t exempt_bytes_ = 0;
  std::uint64_t exempt_to_ = 0;   // Where the last exempt request ends.
  call::Call* upload_ = nullptr;  // The call whose body is being sent.
};

/// A paused link is reported as stalled once its front call is this old, and then at this interval.
inline constexpr base::Millis kStallNotice{200};
inline constexpr base::Millis kStallNoticeMin{10};
/// Returns how long a pause of `call` may last. The time counts from the request, because others
/// would wait without end behind a reader that pauses often but briefly, or behind several readers.
inline base::Millis time_to_stall(const call::Call& call, base::SteadyTime now) {
  return std::max(kStallNoticeMin,
                  std::chrono::ceil<base::Millis>(call.origin.started + kStallNotice - now));
}
/// Whether calls of other sessions wait behind `front` on its link.
bool is_blocking_others(const call::Call& front);
/// The client of a streamed request is paused once this many of its bytes are unsent.
inline constexpr std::size_t kUploadWindowBytes = std::size_t{256} * 1024;
/// A longer request on an exclusive link is not kept, so it cannot follow a redirect.
inline constexpr std::size_t kUploadKeptBytesMax = std::size_t{16} << 20;

}  // namespace kvferry::backend
