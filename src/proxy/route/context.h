// Context tracks the sub-requests that a route or script makes for one request, their replies, and
// the condition that it waits for. Each child has a handle with these states:
//
//   Idle --enqueue()--> Queued --any wait--> Active --last reply part--> Complete
//                                               \--> Arrived --reported--/
//
// A route enqueues requests on handles, waits, inspects the replies and calls end(). Sub-requests
// that are still in flight continue. The context can be reused only after the last one has been
// answered (on_settled).
//
// A reply that comes while a wait is still sending, as the embedded store's do, is only Arrived.
// The wait reports such replies afterwards, in their order of arrival, until it is satisfied.
// The host therefore cannot change a request that is being sent, and sees one reply at a time.
//
// Source:    docs/reference/routelib.md, "Waiting".
// Lifetime:  The children and the host must outlive it. Replies are valid until reset().
// Threads:   It is used on one worker.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "core/base/clock.h"
#include "core/call/call.h"
#include "core/call/target.h"
#include "core/net/loop.h"
#include "core/net/timer.h"
#include "core/request/redis_command_or_block.h"
#include "core/request/route_reply.h"
#include "core/request/route_request.h"
#include "proxy/route/route_child.h"

namespace kvferry::route {

/// This many handles are stored inline, which saves cache misses with thousands of requests in
/// flight.
inline constexpr std::uint32_t kHandlesNear = 1;

/// Selects the replies that a wait counts. The numbers are part of the Lua API.
enum class WaitMode : std::uint8_t { Any = 1, Ok = 2, Good = 3, FastGood = 4 };

/// The host's classification of a reply.
struct Verdict {
  request::ResultClass result_class = request::ResultClass::Any;
  bool resumes = false;  // The reply ends each wait, until one of them has counted it.
};

/// The route or script that uses a context.
class ContextHost {
 public:
  /// Classifies the reply on `handle`, even after the request has ended. It must not send or wait.
  virtual Verdict on_arrival(std::uint32_t handle, request::ResultClass natural) = 0;
  /// Reports that the wait is satisfied or has timed out. No wait function calls this itself.
  virtual void on_wait_over(bool has_timed_out) = 0;
  /// Reports that the request has ended and its last sub-request is answered. The host may reset
  /// the context here, but must not destroy it.
  virtual void on_settled() = 0;
  /// Announces that a reply is about to arrive; see call::ReplySink.
  virtual void prefetch() const {}

 protected:
  ~ContextHost() = default;
};

class Context final : public call::ReplySink {
 public:
  /// `loop` and `calls` must outlive the context. Handle i stands for children[i], and every
  /// `handle` argument must be below handle_count().
  Context(net::Loop& loop, call::CallPool& calls, ContextHost& host,
          std::span<const RouteChild> children);
  Context(const Context&) = delete;
  Context& operator=(const Context&) = delete;
  /// No sub-request may be in flight.
  ~Context();

  /// Begins a request on behalf of `client`. Redis sub-requests use the settings of `session`.
  void begin(const call::Call& client, const request::RedisSession& session = {});
  const request::RedisSession& session() const { return session_; }
  /// Queues `request` on `handle` for the next wait to send, unless this request has already used
  /// the handle. `request` must live until reset() or forget_request().
  void enqueue(std::uint32_t handle, request::RouteRequest& request);

  // Each wait sends the queued requests in the order of their handles. If it returns true, it is
  // already over, and on_wait_over() will not be called.

  /// Waits for the reply on `handle`, or for another one whose Verdict resumes. ended_by() then
  /// returns which it was. It does not wait for a handle that was never sent.
  bool wait_for(std::uint32_t handle, std::optional<base::Micros> timeout);
  /// Waits until `count` replies that match `mode` have arrived, or no more can. done() then
  /// returns how many matched.
  bool wait_until(std::uint32_t count, WaitMode mode, std::optional<base::Micros> timeout);
  /// Starts a wait that ends after `duration`. It sends nothing.
  bool sleep(base::Micros duration);
  /// Sends `request` on the idle `handle`, and waits for its reply. It leaves the other handles
  /// queued, and counts none of their replies.
  bool wait_alone(std::uint32_t handle, request::RouteRequest& request);

  /// Sends the queued requests without a wait. `is_awaited` promises that the client gets no reply
  /// before all of them are answered.
  void send_now(bool is_awaited);
  /// Gives the idle `handle` another target, which serves the same protocols.
  void set_target(std::uint32_t handle, call::Target& target) { at(handle).target = &target; }
  /// Abandons the wait. Sub-requests in flight continue.
  void cancel_wait();
  /// Makes a complete handle idle, so that it can be sent again.
  void reopen(std::uint32_t handle);

  bool is_waiting() const { return wait_.kind != Wait::Kind::None; }
  std::uint32_t done() const { return wait_.done; }
  std::uint32_t ended_by() const { return wait_.handle; }

  std::uint32_t handle_count() const { return handle_count_; }
  bool is_used(std::uint32_t handle) const { return at(handle).state != State::Idle; }
  bool is_complete(std::uint32_t handle) const { return at(handle).state == State::Complete; }
  bool is_in_flight(std::uint32_t handle) const {
    return at(handle).state == State::Active || at(handle).state == State::Arrived;
  }
  /// Returns ResultClass::None until the handle is complete.
  request::ResultClass class_of(std::uint32_t handle) const { return at(handle).result_class; }
  request::RouteReply& reply(std::uint32_t handle) { return at(handle).reply; }
  /// Returns the request that was enqueued on `handle`, or null.
  const request::RouteRequest* request_of(std::uint32_t handle) const { return at(handle).request; }
  /// Lets the request of `handle` end early. The context must have ended.
  void forget_request(std::uint32_t handle) { at(handle).request = nullptr; }
  /// Returns the first Good handle, else the last Ok one, else the last complete one, if any.
  std::optional<std::uint32_t> best_of(std::span<const std::uint32_t> handles) const;
  /// Returns the handle with the worst class, and the last one among equals. Within a class, an
  /// error is worse than a script's text, and a reply that resumes is worse than one that does not.
  std::optional<std::uint32_t> worst_of(std::span<const std::uint32_t> handles) const;

  /// Returns the failure to report for the whole request when its answer has `cause`, which may be
  /// no failure. The request may have run if any of its sub-requests may have.
  call::Failure overall_failure(call::Failure cause) const {
    if (cause && !cause.may_have_run) [[unlikely]] {
      cause.may_have_run = may_have_run();
    }
    return cause;
  }

  /// Ends the request. Returns true if nothing is in flight; otherwise on_settled() follows.
  bool end();
  /// Makes all handles idle. The request must have ended and settled.
  void reset();
  bool is_unused() const { return used_ == 0; }
  std::uint32_t inflight() const { return inflight_; }
  /// Keeps the sub-requests of the current request away from the replicas of Redis pools.
  void require_primary() { origin_.needs_primary = true; }
  /// The handles below `count` have substitutes; see call::Origin::may_be_diverted.
  void divert_from(std::uint32_t count) { diverting_handles_ = count; }
  int client_fd() const { return origin_.client_fd; }
  const call::Origin& origin() const { return origin_; }

  // call::ReplySink
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void prefetch(const call::Call& call) const override;

 private:
  enum class State : std::uint8_t { Idle, Queued, Active, Arrived, Complete };
  struct Handle {
    call::Target* target = nullptr;
    request::RouteRequest* request = nullptr;
    base::SteadyTime sent_at{};
    Protocols protocols = Protocols::Memcache;  // Those that the target serves.
    State state = State::Idle;
    bool is_waited = false;  // A wait has counted its reply, so later waits ignore it.
    bool resumes = false;    // See Verdict.
    bool is_redis = false;   // Its request and its reply are in RESP.
    request::ResultClass result_class = request::ResultClass::None;
    std::uint32_t next_arrived = 0;  // The Arrived handles form a queue.
    request::RouteReply reply;
  };
  struct Wait {
    enum class Kind : std::uint8_t { None, Handle, Count, Sleep, Alone };
    Kind kind = Kind::None;
    WaitMode mode = WaitMode::Any;
    bool is_for_all = false;  // It lasts until all its sub-requests are answered.
    std::uint32_t handle = 0;
    std::uint32_t count = 0;
    std::uint32_t done = 0;
  };

  Handle& at(std::uint32_t handle) {
    return handle < kHandlesNear ? near_[handle] : far_[handle - kHandlesNear];
  }
  const Handle& at(std::uint32_t handle) const {
    return handle < kHandlesNear ? near_[handle] : far_[handle - kHandlesNear];
  }
  bool may_have_run() const;
  static bool may_have_run(const Handle& handle);
  void make_idle(Handle& handle);
  void send_queued();
  void send(std::uint32_t index);
  void send_other(std::uint32_t index);
  call::Call& make_call(std::uint32_t index);
  void arrive(std::uint32_t index);
  void complete(std::uint32_t index);
  /// Completes the oldest Arrived handle, and returns it.
  std::uint32_t complete_next();
  void complete_arrived();
  /// Counts the complete reply on handle `index`, and returns true if it ends the wait.
  bool judge(std::uint32_t index);
  bool judge_present();
  bool block_unless(bool is_over, std::optional<base::Micros> timeout);
  static bool is_error(const Handle& handle);
  void finish_wait(bool has_timed_out);
  void on_timer();
  void on_next_turn();

  // The members are in order of use, starting with the only handle that most routes need. With
  // thousands of contexts, each reply has to load them into the CPU cache again.
  std::array<Handle, kHandlesNear> near_;
  net::Loop& loop_;
  call::CallPool& calls_;
  ContextHost& host_;
  Wait wait_;
  call::Origin origin_;  // The origin of the current request.
  std::uint64_t serial_ =
      0;  // Identifies the request, as handling a reply may end it and begin the next.
  request::RedisSession session_;
  std::uint32_t handle_count_;
  std::uint32_t diverting_handles_ = 0;
  std::uint32_t used_ = 0;  // Handles that are not idle.
  std::uint32_t queued_ = 0;
  std::uint32_t inflight_ = 0;  // Handles that are Active or Arrived.
  std::uint32_t arrived_ = 0;
  std::uint32_t first_arrived_ = 0;
  std::uint32_t last_arrived_ = 0;
  bool is_sending_ = false;
  bool has_ended_ = false;
  bool reopened_may_have_run_ = false;  // A sub-request that reopen() has dropped may have run.
  net::Timer timer_;
  net::Task next_turn_;
  std::vector<Handle> far_;
};

}  // namespace kvferry::route
