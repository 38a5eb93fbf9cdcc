// Link: one connection to a backend and the FIFO of calls that wait for its replies. It admits and
// queues the calls. Its parts share a LinkState:
//
//   LinkConnection   connects, greets and closes, with a Dialer; LostCalls retries or fails calls
//   LinkReplies      gives each reply to its call
//   LinkDeadlines    times calls out
//
// A shared link carries the calls of many sessions. An exclusive link carries one streamed request
// at a time, which avoids head-of-line blocking. A pinned link belongs to one session
// (redis_pin.h), and a timeout there closes the connection.
//
// Lifetime: the LinkHost owns the link. A call must live until the last part of its reply.
// Threads:  one worker.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "proxy/backend/link/link_connection.h"
#include "proxy/backend/link/link_deadlines.h"
#include "proxy/backend/link/link_replies.h"
#include "proxy/backend/link/unanswered_requests.h"

namespace kvferry::backend {

class Link final : public LinkConnection, public call::BodySink {
 public:
  /// `host` and `loop` must outlive the link.
  Link(LinkHost& host, net::Loop& loop, Use use);
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;
  /// No call may be outstanding.
  ~Link();

  /// Returns nothing if a call may be queued now, or else the reason. It connects if necessary.
  std::optional<FailureKind> admit() {
    if (!state_.dialer.is_up()) [[unlikely]] {
      if (const auto refusal = prepare()) {
        return refusal;
      }
    }
    if (state_.inflight >= state_.limits.inflight ||
        state_.queued_bytes() >= state_.limits.queue_bytes) [[unlikely]] {
      return check_overload();
    }
    return std::nullopt;
  }
  /// Adds the cause to `refusal`, which admit() has just returned.
  Failure explain(FailureKind refusal) const;
  /// Appends bytes of an admitted request. commit() must follow.
  void write(std::string_view bytes) {
    state_.output->append_output(state_.loop.blocks(), bytes);
    state_.written += bytes.size();
  }
  /// Queues `call`, whose bytes were written, for its reply.
  void commit(call::Call& call);
  /// Keeps the last `bytes` that were written from counting against max_queue_bytes, so that one
  /// large request makes admit() refuse no other. Its sender must have checked has_queue_room().
  void exempt(std::size_t bytes);
  bool has_queue_room() const { return state_.queued_bytes() < state_.limits.queue_bytes; }
  /// As commit(), for a streamed request on an exclusive link: the body follows through on_body().
  void commit_upload(call::Call& call);

  /// Fails the streamed request and closes the connection if the request's client has sent nothing
  /// for `silence`. Returns whether it did. The backend is not blamed.
  bool abandon_stalled_upload(base::Millis silence);

  /// Rereads the host's limits and timeouts, and restarts a running back-off within the new limits.
  void follow_options();
  /// Sets whether each call must pass the circuit breaker (LinkHost::may_pass).
  void set_uses_breaker(bool uses_breaker);
  /// Replaces the pool's timeout for replies on this link. 0 means no limit.
  void set_reply_time(base::Millis time_max);
  /// Takes the calls of `from`, another shared link, that were not sent to any connection.
  void adopt_unsent(Link& from);
  /// Tracks how long the link has been idle. The host must call it about once a second.
  void run_maintenance();
  /// Retires the link and sends no further byte. Unsent calls fail as Draining. Sent calls keep
  /// waiting for their replies, unless a request is half sent, which ends the connection.
  void stop_sending();

  bool is_empty() const { return state_.calls.empty(); }
  bool is_paused() const { return state_.is_paused(); }
  /// Returns the number of calls that the backend has yet to answer, including timed-out ones.
  std::uint32_t inflight() const { return state_.inflight; }
  /// Takes time linear in the number of calls while some output is unsent.
  QueueSample queues() const;
  /// Whether a call of `client` is outstanding. It takes linear time, and is for stalled links.
  bool has_client(call::ClientId client) const;
  std::uint32_t count_client(call::ClientId client) const;
  UnansweredRequests unanswered() { return UnansweredRequests(state_); }

  // call::ReplySource
  void resume(call::Call& call) override;
  void discard(call::Call& call) override;

  // call::BodySink
  call::Flow on_body(call::Call& call, std::string_view bytes, bool is_last) override;
  void on_body_lost(call::Call& call) override;

 private:
  // DialerOwner
  void on_data(std::string_view bytes) override;
  std::span<char> input_space(std::span<char> scratch) override {
    return state_.reply != LinkState::Reply::None ? scratch : scratch.first(net::kReceiveBytes);
  }
  void on_drained() override;
  /// Handles a reply that is still paused; see link_blocked.cc.
  void on_wake() override;

  // LinkConnection
  void report_empty() override { state_.host.on_link_empty(*this); }
  void on_ready(bool is_new) override;
  void on_stream_closed() override;
  void reset_deadline(bool is_running) override;

  /// The part of admit() for a reached limit. Under the circuit breaker, every call comes here.
  std::optional<FailureKind> check_overload();
  std::uint64_t unsent_exempt_bytes() const;
  void continue_delivery();
  void ask_elsewhere();

  LinkReplies replies_{state_, *this};
  LinkDeadlines deadlines_{state_, *this};
  net::Task resume_task_;
  base::SteadyTime idle_since_{};
  std::uint64_t written_before_ = 0;  // LinkState::written at the last run_maintenance().
  std::uint64_t exempt_bytes_ = 0;
  std::uint64_t exempt_to_ = 0;  // Where the last exempt request ends.
  bool uses_breaker_ = false;
};

/// Whether calls of other sessions wait behind `front` on its link.
bool is_blocking_others(const call::Call& front);
/// A longer request on an exclusive link is not kept, so it cannot follow a redirect.
inline constexpr std::size_t kUploadKeptBytesMax = std::size_t{16} << 20;

}  // namespace kvferry::backend
