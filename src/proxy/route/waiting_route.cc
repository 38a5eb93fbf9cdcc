#include "proxy/route/waiting_route.h"

#include <algorithm>
#include <numeric>
#include <ranges>
#include <string>
#include <utility>

#include "core/base/check.h"
#include "core/call/answerer.h"
#include "core/request/key_effect.h"
#include "core/request/null_answer.h"
#include "core/request/redis_answers.h"

namespace kvferry::route {

using call::Call;
using call::FailureKind;
using call::ReplyOrigin;
using memcache::ReplyCode;
using memcache::Request;

RouteRun::RouteRun(WaitingRoute& route)
    : route_(route), context_(route.loop(), route.calls(), *this, route.children()) {
  order.reserve(route.children().size());
}

void RouteRun::begin(Call& call, const Request& request) {
  // Each run has its own request, because its sub-requests may outlive the parent's run.
  request_.borrow(call.shared_request == nullptr
                      ? request
                      : static_cast<request::RouteRequest*>(call.shared_request)->shown());
  start(call, request.value.size(), {});
}

void RouteRun::begin(Call& call, const request::RedisCommandOrBlock& ask,
                     std::shared_ptr<ChildPins> pins) {
  pins_ = std::move(pins);
  for (std::uint32_t i = 0; is_pinned() && i < pins_->targets.size(); ++i) {
    context_.set_target(i, pins_->targets[i]);
  }
  request_.borrow(ask);
  start(call, ask.bytes().size(), ask.session());
}

void RouteRun::start(Call& call, std::size_t value_bytes, const request::RedisSession& session) {
  call_ = &call;
  if (call.shared_request != nullptr) {
    request_.keep();  // A script among the children could edit the request that this one borrows.
  }
  if (const ClientOrder* const keeper = route_.setup().order;
      keeper != nullptr && keeper->lag_mark() != nullptr) [[unlikely]] {
    lag_mark_ = *keeper->lag_mark();
  }
  context_.begin(call, session);
  route_.host().hold();
  keep(value_bytes_, call.held_bytes == 0 ? value_bytes : 0);  // Or an earlier route counts it.
  const std::uint64_t serial = serial_;
  route_.start(*this);
  if (serial_ == serial) {
    request_.keep();  // The run outlives the client's bytes, so it copies them.
  }
}

void RouteRun::hold(Followers followers) {
  if (ClientOrder* const keeper = route_.setup().order) {
    hold_ = keeper->hold(context_.origin().client, followers);
  }
}

void RouteRun::hold_until_settled() {
  hold(Followers::None);
  holds_until_settled_ = true;
}

void RouteRun::end_hold() {
  if (!holds_until_settled_) {
    hold_.reset();
  }
}

request::RouteRequest& RouteRun::side_request() {
  if (side_request_ == nullptr) {
    side_request_ = std::make_unique<request::RouteRequest>();
  }
  side_request_->reset();
  return *side_request_;
}

void RouteRun::keep(std::size_t& total, std::size_t bytes) {
  if (bytes != 0) {
    total += bytes;
    route_.host().on_kept(bytes);
  }
}

void RouteRun::enqueue_all() {
  for (std::uint32_t i = 0; i < child_count(); ++i) {
    enqueue(i);
  }
}

Verdict RouteRun::on_arrival(std::uint32_t handle, request::ResultClass natural) {
  request::RouteReply& reply = context_.reply(handle);
  // A child that is a route has logged its reply itself.
  if (reply.answerer != nullptr && reply.answerer->logging.is_on &&
      !route_.children()[handle].is_route) [[unlikely]] {
    route_.host().on_logged_reply(reply, *context_.request_of(handle), context_.client_fd());
  }
  if (call_ == nullptr) {
    reply.reset();  // See drop_replies().
  }
  keep(reply_bytes_, reply.bytes().size());
  return {.result_class = natural, .resumes = false};
}

void RouteRun::on_wait_over(bool /*has_timed_out*/) {
  ClientOrder::resume(hold_, context_.origin().client, [this] { route_.on_wait_over(*this); });
}

void RouteRun::answer_with(std::uint32_t child) {
  if (!context_.is_complete(child)) {
    answer_failure(call::outcome_unknown(FailureKind::Timeout));
    return;
  }
  if (is_pinned() && !pins_->chosen) {
    pins_->chosen = child;
  }
  answer_like(context_.reply(child));
}

void RouteRun::refuse(std::string_view text) {
  std::string line;
  request::append_error_reply(refusal_line(request_.redis()->ask(), text), line);
  answer(line, ReplyCode::ServerError, ReplyOrigin::Answerer);
}

void RouteRun::answer_like(const request::RouteReply& reply) {
  call_->answerer = reply.answerer;
  if (reply.origin() == ReplyOrigin::Script) {
    answer(reply.bytes(), ReplyCode::Other, ReplyOrigin::Script);
  } else if (reply.is_empty() || (!reply.is_ok() && reply.type() != request::AnswerType::Error)) {
    answer_failure(reply.failure() ? reply.failure()
                                   : call::outcome_unknown(FailureKind::BadReply));
  } else {
    answer(reply.bytes(), reply.wire_code(), ReplyOrigin::Answerer, reply.failure());
  }
}

void RouteRun::answer_text(std::string_view bytes, ReplyCode code, call::Failure failure) {
  answer(bytes, code, ReplyOrigin::Answerer, failure);
}

void RouteRun::answer_with_best() {
  answer_with(context_.best_of(route_.indexes_).value_or(0));
}

void RouteRun::answer_null() {
  if (const request::RouteCommand* const command = request_.redis()) {
    std::string reply;
    request::append_empty_answer(command->ask(), reply);
    answer(reply, call::redis_reply_code(reply[0], reply[1]), ReplyOrigin::Answerer);
    return;
  }
  const request::NullAnswer null = request::null_answer(request_.command());
  if (null.line.empty()) {
    answer_failure(call::not_sent(FailureKind::Rejected));
  } else {
    answer(null.line, null.code, ReplyOrigin::Answerer);
  }
}

void RouteRun::answer_failure(call::Failure failure) {
  answer(request_.is_redis() ? kNoAnswerLine : failure_line_of(failure), ReplyCode::ServerError,
         ReplyOrigin::Failure, failure);
}

void RouteRun::answer(std::string_view bytes, ReplyCode code, ReplyOrigin origin,
                      call::Failure failure) {
  Call& call = *std::exchange(call_, nullptr);
  if (const call::Quiet quiet = request_.quietness(); quiet != call::Quiet::No) {
    call.quiet = quiet;  // Otherwise keep what an earlier route may have set.
  }
  end_hold();
  const std::uint64_t serial = serial_;
  // End the context first, because the answer may start other requests.
  const bool is_settled = context_.end();
  if (!is_settled) {
    const request::RouteCommand* const command = request_.redis();
    if (command != nullptr && route_.setup().order != nullptr && request::may_change(request_)) {
      lagging_ = route_.setup().order->hold_lagging(call.origin.client, command->ask().version());
    }
    route_.host().on_lingering();
    route_.host().hold();  // The run may settle during the answer.
  }
  call.sink->on_reply(call, call::ReplyPart{.bytes = bytes,
                                            .code = code,
                                            .is_first = true,
                                            .is_last = true,
                                            .origin = origin,
                                            .failure = context_.overall_failure(failure)});
  if (is_settled) {
    free();
    return;
  }
  if (serial_ == serial) {
    drop_replies();
  }
  route_.host().let_go();
}

/// An answered run needs no reply any more. If it kept them, one stalled child would fill the
/// memory limit with the replies of the healthy ones.
void RouteRun::drop_replies() {
  for (std::uint32_t i = 0; i < child_count(); ++i) {
    if (context_.is_complete(i)) {
      context_.reply(i).reset();
    }
  }
  route_.host().on_dropped(std::exchange(reply_bytes_, 0));
}

void RouteRun::on_settled() {
  route_.host().on_lingered();
  free();
}

void RouteRun::free() {
  ++serial_;
  context_.reset();
  request_.reset();
  lagging_.reset();
  lag_mark_.reset();
  holds_until_settled_ = false;
  end_hold();
  if (const std::shared_ptr<ChildPins> pins = std::move(pins_)) [[unlikely]] {
    for (std::uint32_t i = 0; i < pins->targets.size(); ++i) {
      context_.set_target(i, *route_.children()[i].target);
    }
  }
  tries = 0;
  mark = 0;
  note = nullptr;
  RouteHost& host = route_.host();
  host.on_dropped(std::exchange(value_bytes_, 0) + std::exchange(reply_bytes_, 0));
  route_.put_back(*this);
  host.let_go();  // This may destroy the route.
}

class WaitingRoute::Pin final : public call::RedisPin {
 public:
  Pin(WaitingRoute& route, std::shared_ptr<ChildPins> pins)
      : route_(route), pins_(std::move(pins)), runs_all_(pins_->chosen.has_value()) {
    route_.host().hold();
  }

  bool is_lost() const override { return pins_->chosen && chosen().is_lost(); }
  /// Behind a route, the session sends writes outside a transaction to the route, and not here.
  void send(Call& call, const redis::Request& request) override {
    pass(call, request::RedisCommandOrBlock(request), pins_->use == call::PinUse::Waiting);
  }
  void execute(Call& call, const redis::Block& block) override {
    pass(call, request::RedisCommandOrBlock(block), true);
  }
  void unblock(Call& asker, call::Unblocking how) override {
    const auto waiting = std::ranges::find(pins_->targets, false, &PinTarget::is_lost);
    (waiting == pins_->targets.end() ? pins_->targets.front() : *waiting).unblock(asker, how);
  }

 private:
  ~Pin() override {
    // A blocked command fails here, and must find no later child to go on to.
    for (PinTarget& target : pins_->targets | std::views::reverse) {
      target.close();
    }
    route_.host().let_go();
  }

  PinTarget& chosen() const { return pins_->targets[pins_->chosen.value_or(0)]; }
  void pass(Call& call, const request::RedisCommandOrBlock& ask, bool may_write) {
    if (route_.refuses(call, ask)) {
      return;
    }
    const auto child = pins_->chosen;
    if (!child || (may_write && runs_all_)) {
      route_.take_run().begin(call, ask, pins_);
    } else if (!may_write || *child == 0 || route_.admits_on_later_pin(call, ask, *child)) {
      ask.send(call, chosen());
    }
  }

  WaitingRoute& route_;
  std::shared_ptr<ChildPins> pins_;
  bool runs_all_;  // Each write gets a run, and not only the first request.
};

call::RedisPinPtr WaitingRoute::pin_first(call::RedisPinPtr first, call::PinUse use) {
  auto pins = std::make_shared<ChildPins>(ChildPins{.use = use, .chosen = 0});
  pins->targets.emplace_back(std::move(first));
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): the pointer owns it
  return call::RedisPinPtr(new Pin(*this, std::move(pins)));
}

call::RedisPinPtr WaitingRoute::pin_any(call::PinUse use) {
  auto pins = std::make_shared<ChildPins>(ChildPins{.use = use});
  for (const RouteChild& child : children()) {
    pins->targets.emplace_back(*child.target, use);
  }
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): the pointer owns it
  return call::RedisPinPtr(new Pin(*this, std::move(pins)));
}

WaitingRoute::WaitingRoute(const RouteSetup& setup)
    : NativeRoute(setup), trim_task_(net::Task::Callback::to<&WaitingRoute::trim>(this)) {
  indexes_.resize(children().size());
  std::iota(indexes_.begin(), indexes_.end(), 0U);
}

WaitingRoute::~WaitingRoute() {
  KVF_CHECK(free_.size() == runs_.size());
}

void WaitingRoute::send(Call& call, const Request& request) {
  take_run().begin(call, request);
}

void WaitingRoute::serve(Call& call, const request::RedisCommandOrBlock& ask) {
  if (ask.command().routing == redis::Routing::Blocked) {
    pass(call, ask, children().front());
  } else {
    take_run().begin(call, ask);
  }
}

RouteRun& WaitingRoute::take_run() {
  if (free_.empty()) {
    runs_.push_back(std::make_unique<RouteRun>(*this));
    free_.reserve(runs_.size());
    free_.push_back(runs_.back().get());
  }
  RouteRun& run = *free_.back();
  free_.pop_back();
  return run;
}

void WaitingRoute::put_back(RouteRun& run) {
  free_.push_back(&run);
  // `run` is still on the call stack, so spare runs are freed in a later task.
  if (free_.size() > kFreeRunsMax && !trim_task_.is_queued()) {
    loop().defer(trim_task_);
  }
}

void WaitingRoute::trim() {
  if (free_.size() <= kFreeRunsMax) {
    return;
  }
  std::sort(free_.begin(), free_.end());
  const auto surplus_end = free_.begin() + static_cast<std::ptrdiff_t>(free_.size() - kFreeRunsMax);
  std::erase_if(runs_, [&](const std::unique_ptr<RouteRun>& run) {
    return std::binary_search(free_.begin(), surplus_end, run.get());
  });
  free_.erase(free_.begin(), surplus_end);
}

}  // namespace kvferry::route
