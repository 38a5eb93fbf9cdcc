// WaitingRoute is the base of routes that send sub-requests and inspect their replies. A RouteRun
// holds the state of one request in such a route.
//
//   Free --begin()--> Running --answer_...()--> Answered --last sub-request answered--> Free
//
// Handle i of a run's context is child i of the route. For a request on one of the route's pins, it
// is the pin of that child, if the child has one.
//
// Lifetime:  The route owns its runs, and reuses them for later requests.
// Threads:   It is used on one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "core/net/loop.h"
#include "proxy/route/context.h"
#include "proxy/route/native_route.h"
#include "proxy/route/order/pin_target.h"

namespace kvferry::route {

/// A route keeps this many free runs. It frees the others at the end of the event-loop iteration.
inline constexpr std::size_t kFreeRunsMax = 256;

class WaitingRoute;

/// The pins of a route's first children that serve one pin of the route.
struct ChildPins {
  call::PinUse use = call::PinUse::Transaction;
  std::deque<PinTarget> targets{};
  /// The child that has the client's state. It is empty until a failover has found one.
  std::optional<std::uint32_t> chosen{};
};

/// The base of the state that a route attaches to a run.
class RunNote {
 protected:
  ~RunNote() = default;
};

class RouteRun final : private ContextHost {
 public:
  explicit RouteRun(WaitingRoute& route);

  /// Both overloads start the run for a request. `call` must live until it is answered.
  void begin(call::Call& call, const memcache::Request& request);
  void begin(call::Call& call, const request::RedisCommandOrBlock& ask,
             std::shared_ptr<ChildPins> pins = nullptr);
  /// Queues the request for `child`. The next wait sends it.
  void enqueue(std::uint32_t child) { context_.enqueue(child, request_); }
  void enqueue_all();
  Context& context() { return context_; }
  request::RouteRequest& request() { return request_; }
  /// Returns a second, empty request, which the route may compose and send beside the client's.
  request::RouteRequest& side_request();
  std::uint32_t child_count() const { return context_.handle_count(); }
  /// Returns true if `child` has replied with neither an error nor a miss.
  bool is_hit(std::uint32_t child) const {
    return context_.class_of(child) == request::ResultClass::Good;
  }
  /// Returns true if `child` has replied without an error.
  bool is_ok(std::uint32_t child) const {
    return is_hit(child) || context_.class_of(child) == request::ResultClass::Ok;
  }

  bool is_pinned() const { return pins_ != nullptr; }
  bool is_blocking() const { return is_pinned() && pins_->use == call::PinUse::Waiting; }

  // Only WaitingRoute::start() can take a hold; see ClientOrder.

  /// Holds the request until end_hold(), or until it is answered.
  void hold(Followers followers);
  /// Holds the request until its last sub-request is answered.
  void hold_until_settled();
  void end_hold();

  // Each of these answers the client and ends the run, which must not be used afterwards.

  /// Answers with the reply of `child`, or with a failure if it has not replied.
  void answer_with(std::uint32_t child);
  /// Answers with `reply`, which may belong to another run.
  void answer_like(const request::RouteReply& reply);
  /// Answers with a reply that the route has composed.
  void answer_text(std::string_view bytes, memcache::ReplyCode code, call::Failure failure = {});
  /// Answers a Redis request, which has not run, with the error `text`.
  void refuse(std::string_view text);
  /// Answers with Context::best_of() all children.
  void answer_with_best();
  /// Answers as if no item existed.
  void answer_null();
  /// Answers with a generic error line that reports `failure`.
  void answer_failure(call::Failure failure);

  // The route may use these members as it likes.

  std::uint32_t tries = 0;
  std::uint64_t mark = 0;
  base::SteadyTime begun{};
  RunNote* note = nullptr;  // The route owns it.
  /// The order of the children for this request, if it differs from the route's.
  std::vector<std::uint32_t> order;

 private:
  friend class WaitingRoute;

  // ContextHost
  Verdict on_arrival(std::uint32_t handle, request::ResultClass natural) override;
  void on_wait_over(bool has_timed_out) override;
  void on_settled() override;

  void start(call::Call& call, std::size_t value_bytes, const request::RedisSession& session);
  void keep(std::size_t& total, std::size_t bytes);
  void drop_replies();
  void answer(std::string_view bytes, memcache::ReplyCode code, call::ReplyOrigin origin,
              call::Failure failure = {});
  void free();

  WaitingRoute& route_;
  request::RouteRequest request_;
  Context context_;
  std::unique_ptr<request::RouteRequest> side_request_;  // Made at its first use, then reused.
  call::Call* call_ = nullptr;                           // Null once it is answered.
  std::shared_ptr<ChildPins> pins_;
  ClientOrder::Hold hold_;
  ClientOrder::Hold lagging_;
  ClientOrder::LagMark lag_mark_;
  bool holds_until_settled_ = false;
  // The host accounts for the request's value and for the replies.
  std::size_t value_bytes_ = 0;
  std::size_t reply_bytes_ = 0;
  std::uint64_t serial_ = 0;  // Identifies the current request.
};

class WaitingRoute : public NativeRoute {
 public:
  explicit WaitingRoute(const RouteSetup& setup);
  ~WaitingRoute() override;

  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override;
  std::size_t free_runs_for_test() const { return free_.size(); }

 protected:
  /// Starts a run. It must either enqueue and wait, or answer.
  virtual void start(RouteRun& run) = 0;
  /// Continues a run whose wait is satisfied or has timed out.
  virtual void on_wait_over(RouteRun& run) = 0;
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;

  /// Precedes a transaction that goes to the pin of a `child` other than the first, without a run.
  /// Returns false if it has answered `call`.
  virtual bool admits_on_later_pin(call::Call& /*call*/,
                                   const request::RedisCommandOrBlock& /*ask*/,
                                   std::uint32_t /*child*/) {
    return true;
  }

  /// Returns a pin over `first`, a pin of the first child. Its transaction or its blocking command
  /// gets a run.
  call::RedisPinPtr pin_first(call::RedisPinPtr first, call::PinUse use);
  /// Returns a pin whose first request gets a run, in which each child that is asked takes a pin.
  /// The child whose reply the run returns gets the later requests.
  call::RedisPinPtr pin_any(call::PinUse use);

 private:
  friend class RouteRun;
  class Pin;

  RouteRun& take_run();
  void put_back(RouteRun& run);
  void trim();

  std::vector<std::unique_ptr<RouteRun>> runs_;  // Owns all runs.
  std::vector<RouteRun*> free_;
  std::vector<std::uint32_t> indexes_;  // The index of every child.
  net::Task trim_task_;
};

}  // namespace kvferry::route
