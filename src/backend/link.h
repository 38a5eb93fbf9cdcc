// Link: one connection to a backend and the FIFO of calls that wait for its replies.
//
//   Down --admit()/timer--> Connecting --greeted--> Up --unused for idle_check--> Idle
//     ^  \<-- refused, timeout --/  ^                |                              |
//     |                             \---- asked whether it is still there ----------/
//     \--------------------- closed, damaged, silent for too long ------/
//
// Replies are matched to calls by order alone. A call that runs out of time is answered with a
// failure, and its reply is read and dropped when it comes (late_replies.h). A link whose order is
// in doubt (damage, stray bytes), or that owes a reply for stall_timeout, is closed: so a reply
// never reaches another request.
//
// What was written for calls is held back until the connection is ready, and kept until they are
// answered. When the connection is lost, requests that no backend has seen, and those that may be
// repeated, are sent again on the next one, in their old order and before anything newer; the
// others fail (link_loss.cc). After a failed attempt calls are refused at once, unless the host
// says that the server was there a moment ago and may be back soon.
//
// The greeting of a link to a Redis server (AUTH, SELECT) is answered before any call is sent: a
// server that refuses to select a database must not run them in another one.
//
// Ordinary links carry the calls of many sessions. An exclusive link carries one streamed request
// at a time, whose body would otherwise hold everyone else up. A pinned link is one session's
// (redis_pin.h): a call that runs out of time there ends the connection.
//
// Lifetime:  owned by its Backend (the LinkHost), which outlives it. Calls are pointed to until
// their last reply part. Threads:   one worker.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "backend/backoff.h"
#include "backend/failure_text.h"
#include "backend/greeting.h"
#include "backend/late_replies.h"
#include "backend/options.h"
#include "backend/resp_reader.h"
#include "backend/stand_ins.h"
#include "backend/stats.h"
#include "base/carry_buffer.h"
#include "base/effect.h"
#include "base/intrusive_list.h"
#include "call/call.h"
#include "net/loop.h"
#include "net/stream.h"
#include "net/timer.h"
#include "protocol/memcache/reply_parser.h"

namespace kvferry::backend {

class Link;

/// Whose link it is: answers what a link must know and hears what becomes of it.
class LinkHost {
 public:
  /// Unset while the name has no address.
  virtual const net::Address& address() const = 0;
  virtual const PoolOptions& options() const = 0;
  /// Returns the name of the backend in traces.
  virtual std::string_view label() const { return {}; }
  /// The same object for as long as the host has links.
  virtual BackendStats& stats() = 0;
  virtual std::string failure_line(const Failure& failure) const = 0;
  virtual std::uint64_t random() = 0;
  /// Whether a link that failed may try again by itself.
  virtual bool wants_reconnect() const = 0;
  /// Whether the server was lost so short a time ago that calls wait for it instead of failing.
  virtual bool awaits_return() const { return false; }
  /// Whether one more call may be sent again. It counts as having been.
  virtual bool may_repeat() { return false; }
  /// How long a new connection has to wait for its turn, which is taken with this.
  virtual base::Nanos reserve_connection() { return base::Nanos(0); }
  /// Whether one more call may go to a backend that is spared.
  virtual bool may_pass() { return true; }
  /// Starts TLS on a connection that has begun, where there is to be any. False: it cannot be.
  virtual bool secure(net::Stream& stream) = 0;
  /// What a fresh connection says first.
  virtual const Greeting& greeting() const = 0;
  /// A server that was asked for a version of the protocol has it, or does not.
  virtual void on_version_told(bool /*has_version*/) {}
  /// The first reply of a fresh connection came, or the first one after calls ran out of time.
  virtual void on_link_proven(Link& link) = 0;
  /// A connection that had worked has ended, whether or not that did any harm.
  virtual void on_link_lost(Link& /*link*/) {}
  /// The link failed with calls outstanding, or could not connect, or calls on it ran out of time.
  /// They are answered after this.
  virtual void on_link_failed(Link& link, const Failure& failure) = 0;
  /// A Redis server's reply to `call`, or one of its replies, begins with `error`. The call's sink
  /// receives it next, and the host may replace that sink.
  virtual void on_error_reply(call::Call& /*call*/, std::string_view /*error*/) {}
  /// Whether exclusive links keep what they send, up to kUploadKeptBytesMax, as shared links do.
  virtual bool keeps_uploads() const { return false; }
  /// A client that does not read has blocked the link for kStallNotice.
  virtual void on_link_stalled(Link& link) = 0;
  /// Sends the read `request` anew: its `call` waits on a link that a client blocks. Only shared
  /// links ask for this, after on_link_stalled().
  virtual void ask_again(call::Call& call, std::string_view request) = 0;
  /// The last outstanding call was answered; not reported from within admit() or commit().
  virtual void on_link_empty(Link& link) = 0;

 protected:
  ~LinkHost() = default;
};

class Link final : public net::StreamHandler, public call::ReplySource, public call::BodySink {
 public:
  enum class Phase : std::uint8_t { Down, Connecting, Idle, Up };
  enum class Use : std::uint8_t { Shared, Exclusive, Pinned };

  /// Call::repeats of a call that must not be sent again; above what `retries` may say.
  static constexpr std::uint8_t kNeverAgain = 255;

  Link(LinkHost& host, net::Loop& loop, Use use);
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;
  /// No call may be outstanding.
  ~Link();

  /// Whether a call may be queued now; starts connecting when that is what it takes. A value is the
  /// reason of a refusal.
  std::optional<FailureKind> admit() {
    if (phase_ != Phase::Up) [[unlikely]] {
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
  /// Where the bytes of an admitted request go, before commit().
  void write(std::string_view bytes) {
    output_->append_output(loop_.blocks(), bytes);
    written_ += bytes.size();
  }
  /// Queues `call`, whose bytes were written, for its reply.
  void commit(call::Call& call);
  /// As commit(), for a streamed request on an exclusive link: the body follows through on_body().
  void commit_upload(call::Call& call);

  /// Fails the streamed request and closes the connection if the request's client has sent nothing
  /// for `silence`. Returns whether it did. The backend is not blamed.
  bool abandon_stalled_upload(base::Millis silence);

  /// Starts connecting ahead of the first call; does nothing unless Down and not in back-off.
  void preconnect();
  /// Forgets the back-off: the backend is known to be well again.
  void clear_backoff();
  /// Takes over what it keeps of the host's options: limits and times. A wait for the next attempt
  /// that is under way begins anew within them.
  void follow_options();
  /// From now on the host is asked about each call (LinkHost::may_pass), or is not any more.
  void spare(bool is_spared);
  /// Calls wait for their replies as long as this, in the place of the pool's timeout; 0: for ever.
  void set_reply_time(base::Millis time_max);
  /// Takes the calls of `from`, another shared link, that were not sent to any connection.
  void adopt_unsent(Link& from);
  /// Call about once a second: notes how long the link has been without work.
  void keep_house();
  /// Closes the connection when nobody waits on it; the next call makes a new one.
  void rest();
  /// Takes no new connection attempts from now on; closes at once when no call is outstanding, else
  /// after the last. Calls that would need an attempt fail.
  void retire();
  /// Fails every outstanding call and closes.
  void shut(FailureKind kind);
  /// Retires the link and sends no further byte. Unsent calls fail as Draining. Sent calls keep
  /// waiting for their replies, unless a request is half sent, which ends the connection.
  void stop_sending();

  Phase phase() const { return phase_; }
  Use use() const { return use_; }
  bool is_empty() const { return calls_.empty(); }
  bool is_retired() const { return is_retired_; }
  bool is_paused() const { return (obstacles_ & kPaused) != 0; }
  /// Calls that the backend owes a reply, those that have run out of time included.
  std::uint32_t inflight() const { return inflight_; }
  std::size_t queued_bytes() const {
    return is_connected() ? stream_->output_bytes() : held_.size();
  }
  /// Linear in the calls while some output is unsent.
  QueueSample queues() const;
  /// Whether a call of `client` is outstanding. Linear in the calls; for the rare case of a stalled
  /// link.
  bool has_client(call::ClientId client) const;
  /// How many of its calls are.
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

  /// Why the next bytes are not simply the front call's; bits.
  enum Obstacle : std::uint8_t {
    kCut = 1,     // The connection was closed while it was delivering.
    kPaused = 2,  // The front call's sink said Pause.
    kGreet = 4,   // They answer what the link itself has said.
    kLate = 8,    // They are for calls that have run out of time.
  };

  /// What of the host's options is looked at for each call.
  struct Limits {
    std::uint32_t inflight = 0;
    std::uint64_t queue_bytes = 0;
    base::Millis reply{0};  // 0: for ever, as the next two.
    base::Millis queue{0};
    base::Millis stall{0};
    bool has_times = false;  // One of them is set.
  };

  /// What was written for the calls of a connection that is gone.
  struct Remains {
    std::string sent;        // May have reached the backend; from the front call's first byte on.
    base::ByteChain unsent;  // What follows, of which no byte has.
    bool is_known = false;   // Nothing is missing in between.
  };

  bool is_connected() const { return phase_ >= Phase::Idle; }
  /// The part of admit() for links that are not Up.
  std::optional<FailureKind> prepare();
  /// The same where a limit is reached, or seems to be: there is none while the backend is spared.
  std::optional<FailureKind> look_closely();

  void connect();
  void greet();
  void check();
  void ask(std::string_view bytes);
  void on_up();
  void close_stream();
  /// Whether the connection was of use, or stood for so long that a loop of attempts cannot come of
  /// replacing it at once.
  bool has_lasted() const;

  // link_loss.cc
  /// The reply to the front call was damaged when `is_front_damaged`: that one is not asked again.
  void fail(const Failure& failure, bool is_front_damaged = false);
  Remains take_remains();
  void await_next_attempt(const Failure& failure);
  void keep_calls(CallFifo& calls, Remains& remains, std::uint64_t begin, bool is_front_spoilt);
  bool may_repeat(const call::Call& call, base::Effect effect);
  void queue_again(call::Call& call, std::uint64_t bytes);
  void answer_lost(CallFifo& calls, const Failure& failure, std::uint64_t sent_to,
                   bool is_reply_cut);

  // link_replies.cc, link_resp.cc
  /// Hands over whole parts from the front of `bytes`; returns how many bytes it took.
  std::size_t deliver(std::string_view bytes);
  std::size_t deliver_memcache(std::string_view bytes);
  std::size_t deliver_resp(std::string_view bytes);
  /// Fails the link and returns true if `error`, the reply to `call`, refuses the connection.
  bool fail_if_refused(const call::Call& call, std::string_view error);
  /// Of bytes that answer no call that waits: those of the greeting, and late replies.
  void take_other(const memcache::ReplyChunk& chunk, std::string_view bytes);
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
  /// Whether calls of other sessions wait behind the front call.
  bool is_blocking_others() const;
  void ask_elsewhere();

  // link_timers.cc
  void on_timer();
  void on_deadline();
  void arm_deadline();
  void expire_unsent();
  void expire_front();
  void expire_replies();
  void give_up(call::Call& call);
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
  net::StreamPtr stream_;
  base::ByteChain* output_ = &held_;  // Where write() goes: held_, or the output of stream_.
  CallFifo calls_;
  Limits limits_;
  net::QueueGauge gauge_;
  // Places in all that was written for calls. What the greeting and checks say is not counted.
  std::uint64_t written_ = 0;      // Its end.
  std::uint64_t answered_to_ = 0;  // Where the front call's request begins.
  std::uint64_t kept_from_ = 0;    // Where kept_ begins.
  std::uint32_t inflight_ = 0;
  Phase phase_ = Phase::Down;
  std::uint8_t obstacles_ = 0;
  bool is_in_reply_ = false;    // Parts of a reply have been taken, and not its end.
  bool is_passed_on_ = false;   // ... and at least one was handed to the front call's sink.
  bool is_discarding_ = false;  // The front call's sink wants no more.
  bool owes_word_ = false;      // The host is to hear of the next reply.
  bool is_proven_ = false;      // A reply has come since it was connected.
  bool is_delivering_ = false;
  bool is_retired_ = false;
  bool is_checking_ = false;  // Connecting: the connection stands, and was asked.
  bool is_upload_paused_ = false;
  bool is_timed_;  // Whether its times say something of the server: some wait there on purpose.
  bool is_spared_ = false;
  bool lacked_descriptor_ = false;                   // The cause of the last failure.
  GreetingRefusal refusal_ = GreetingRefusal::None;  // The cause of the last failure.
  bool awaits_turn_ = false;  // Down: timer_ is for the turn of a connection that calls wait for.
  Use use_;
  net::Timer deadline_timer_;            // Of calls.
  base::ByteChain held_;                 // What calls have written before the connection was ready.
  base::ByteChain kept_;                 // What was sent and has not been answered.
  memcache::ReplyParser parser_;         // Of memcached servers.
  std::unique_ptr<RespReader> resp_;     // Null: a memcached server.
  std::unique_ptr<LateReplies> late_;    // Null until a call runs out of time.
  std::unique_ptr<StandIns> stand_ins_;  // Null until calls are asked again elsewhere.
  base::CarryBuffer carry_;
  net::Timer timer_;  // Of the connection; see link_timers.cc.
  net::Task resume_task_;
  Backoff backoff_;
  base::SteadyTime connected_at_{};
  base::SteadyTime late_since_{};  // When the host was last told of calls that ran out of time.
  base::SteadyTime idle_since_{};
  std::uint64_t written_before_ = 0;  // written_ at the last keep_house().
  call::Call* upload_ = nullptr;      // The call whose body is being sent.
  // What the link has asked by itself, and which answer comes next.
  std::array<Greeting::Step, Greeting::kStepsMax> steps_{};
  std::uint8_t step_count_ = 0;
  std::uint8_t step_ = 0;
};

/// A paused link is reported as stalled after this.
inline constexpr base::Millis kStallNotice{200};
/// The same for a Redis link that has stalled before, where several clients that do not read may be
/// queued one behind the other.
inline constexpr base::Millis kRepeatedStallNotice{20};
/// Unsent bytes of a streamed request from which its sender is paused.
inline constexpr std::size_t kUploadWindowBytes = std::size_t{256} * 1024;
/// A longer request on an exclusive link is not kept, so it cannot follow a redirect.
inline constexpr std::size_t kUploadKeptBytesMax = std::size_t{16} << 20;
/// A backend that has refused our credentials is not asked again before this.
inline constexpr base::Millis kCredentialsRetryMin{5000};

}  // namespace kvferry::backend
