#include "proxy/route/tiers/step_route.h"

#include <string>
#include <utility>

#include "core/base/check.h"
#include "core/protocol/redis_commands/command_table.h"
#include "proxy/route/waiting_route.h"

namespace kvferry::route {

namespace {

/// A run with more keys than this is freed with its buffers, and not reused.
constexpr std::size_t kStepKeysKept = 16;

}  // namespace

StepRun::StepRun(StepRoute& route)
    : route_(route), timer_(net::Timer::Callback::to<&StepRun::on_awaited>(this)) {}

const RouteSetup& StepRun::setup() const {
  return route_.setup();
}

request::RouteReply& StepRun::reply(std::size_t slot) {
  while (replies_.size() <= slot) {
    replies_.emplace_back();
  }
  return replies_[slot];
}

call::Call& StepRun::make_call(std::size_t slot, const request::RouteRequest& request) {
  call::Call& call = setup().calls.acquire_child(origin_, *this);
  call.origin.started = setup().loop.now();
  call.owner_index = static_cast<std::uint32_t>(slot);
  if (const request::RouteCommand* const command = request.redis()) {
    call.redis_command = command->command().id;
  } else {
    call.command = request.command();
    call.reply_kind = memcache::reply_kind_of(call.command);
  }
  ++awaited_;
  return call;
}

void StepRun::send(std::size_t child, std::size_t slot, request::RouteRequest& request) {
  call::Target& target = *setup().children[child].target;
  call::Call& call = make_call(slot, request);
  // What is copied between children must not come from a replica that lags.
  call.origin.needs_primary = origin_.needs_primary || setup().children.size() > 1;
  ClientOrder* const order = lag_mark_ == nullptr ? nullptr : setup().order;
  const ClientOrder::LagMark* const outer =
      order == nullptr ? nullptr : order->set_lag_mark(&lag_mark_);
  if (const request::RouteCommand* const command = request.redis()) {
    command->ask().send(call, target);
  } else {
    target.send(call, request.wire());
  }
  if (order != nullptr) {
    order->set_lag_mark(outer);
  }
}

void StepRun::forward(std::size_t child, std::size_t slot) {
  if (pin_ == nullptr) {
    send(child, slot, request_);
  } else if (const request::RedisCommandOrBlock ask = request_.redis()->ask();
             ask.request != nullptr) {
    pin_->send(make_call(slot, request_), *ask.request);
  } else {
    pin_->execute(make_call(slot, request_), *ask.block);
  }
}

void StepRun::send_line(std::size_t child, std::size_t slot, std::string_view line,
                        std::string_view value) {
  if (composed_.assign(line, value) && composed_.is_consistent()) {
    send(child, slot, composed_);
  } else {
    reply(slot).fail(call::not_sent(call::FailureKind::Rejected));
  }
  composed_.reset();
}

void StepRun::send_words(std::size_t child, std::size_t slot, request::RouteCommand::Words words) {
  composed_.begin_command().assign(words, request_.redis()->ask().session());
  send(child, slot, composed_);
  composed_.reset();
}

void StepRun::sleep(base::Millis duration) {
  ++awaited_;
  setup().loop.timers().arm(timer_, setup().loop.now() + duration);
}

void StepRun::keep(std::size_t bytes) {
  kept_bytes_ += bytes;
  setup().host.on_kept(bytes);
}

call::Flow StepRun::on_reply(call::Call& call, const call::ReplyPart& part) {
  request::RouteReply& into = reply(call.owner_index);
  if (request_.is_redis()) {
    into.take(part, redis::command(call.redis_command), &setup().calls.budget());
  } else {
    into.take(part, &setup().calls.budget());
  }
  if (part.is_last) {
    into.keep();
    keep(into.bytes().size());
    setup().calls.release(call);
    on_awaited();
  }
  return call::Flow::Continue;
}

void StepRun::on_awaited() {
  while (--awaited_ == 0) {
    awaited_ = 1;  // A reply that arrives within a step must not start the next one.
    bool goes_on = false;
    ClientOrder::resume(hold_, client(), [&] { goes_on = step(); });
    KVF_CHECK(goes_on || (awaited_ == 1 && is_answered()));
    if (!goes_on) {
      route_.finish(*this);
      return;
    }
  }
}

void StepRun::answer(std::string_view bytes, memcache::ReplyCode code, call::Failure failure) {
  call::Call& call = *std::exchange(call_, nullptr);
  if (const call::Quiet quiet = request_.quietness(); quiet != call::Quiet::No) {
    call.quiet = quiet;
  }
  call.sink->on_reply(
      call, {.bytes = bytes, .code = code, .is_first = true, .is_last = true, .failure = failure});
}

void StepRun::answer_like(const request::RouteReply& source) {
  if (source.is_ok() || source.type() == request::AnswerType::Error) {
    answer(source.bytes(), source.wire_code(), source.failure());
  } else {
    answer(
        request_.is_redis() ? kNoAnswerLine : failure_line_of(source.failure()),
        memcache::ReplyCode::ServerError,
        source.failure() ? source.failure() : call::outcome_unknown(call::FailureKind::BadReply));
  }
}

void StepRun::answer_error(std::string_view text, const request::RouteReply* cause,
                           call::Failure failure) {
  std::string line = request_.is_redis() ? "-ERR kvferry: " : "SERVER_ERROR ";
  line.append(text);
  if (cause != nullptr && cause->type() == request::AnswerType::Error) {
    const std::string_view error = cause->bytes().substr(request_.is_redis() ? 1 : 0);
    line.append(": ").append(error.substr(0, error.find_first_of("\r\n")));
  }
  answer(line.append("\r\n"), memcache::ReplyCode::ServerError, failure);
}

/// Sends the requests of a pin through runs. They share the owner's pin, because the client may
/// release it before they have sent anything.
class StepRoute::Pin final : public call::RedisPin {
 public:
  Pin(StepRoute& route, call::RedisPinPtr pin) : route_(route), pin_(std::move(pin)) {
    route_.host().hold();
  }

  bool is_lost() const override { return pin_ == nullptr || pin_->is_lost(); }
  void send(call::Call& call, const redis::Request& request) override {
    pass(call, request::RedisCommandOrBlock(request));
  }
  void execute(call::Call& call, const redis::Block& block) override {
    pass(call, request::RedisCommandOrBlock(block));
  }
  void unblock(call::Call& asker, call::Unblocking how) override { pin_->unblock(asker, how); }

 private:
  ~Pin() override {
    pin_.reset();
    route_.host().let_go();
  }

  void pass(call::Call& call, const request::RedisCommandOrBlock& ask) {
    if (!route_.refuses(call, ask)) {
      route_.begin(call, ask, pin_);
    }
  }

  StepRoute& route_;
  std::shared_ptr<call::RedisPin> pin_;
};

void StepRoute::send(call::Call& call, const memcache::Request& request) {
  StepRun& run = take_run();
  run.request_.borrow(request);
  begin(run, call, request.size_bytes);
}

void StepRoute::serve(call::Call& call, const request::RedisCommandOrBlock& ask) {
  begin(call, ask, nullptr);
}

std::string_view StepRoute::join(const redis::Request& request, call::BlockPlace& place) {
  const std::string_view error = row_refusal(request::RedisCommandOrBlock(request));
  return error.empty() ? children()[owner_].target->join(request, place) : error;
}

call::Target* StepRoute::next_target(const redis::Command& /*command*/, std::string_view /*key*/) {
  return children()[owner_].target;
}

call::RedisPinPtr StepRoute::pin(call::Call& call, const redis::Request& request,
                                 call::PinUse use) {
  const bool blocks = use == call::PinUse::Waiting;
  if (refuses_pin(call, request, use) ||
      (blocks && refuse_for(call, request::RedisCommandOrBlock(request),
                            blocking_refusal(request.command)))) {
    return nullptr;
  }
  call::RedisPinPtr inner = children()[owner_].target->pin(call, request, use);
  if (inner == nullptr || blocks) {
    return inner;
  }
  // NOLINTNEXTLINE(cppcoreguidelines-owning-memory): the pointer owns it
  return call::RedisPinPtr(new Pin(*this, std::move(inner)));
}

StepRun& StepRoute::take_run() {
  if (free_.empty()) {
    free_.push_back(make_run());
  }
  StepRun& run = *free_.back();
  run.self_ = std::move(free_.back());
  free_.pop_back();
  return run;
}

void StepRoute::begin(call::Call& call, const request::RedisCommandOrBlock& ask,
                      std::shared_ptr<call::RedisPin> pin) {
  StepRun& run = take_run();
  run.request_.borrow(ask);
  run.pin_ = std::move(pin);
  begin(run, call, ask.bytes().size());
}

void StepRoute::begin(StepRun& run, call::Call& call, std::size_t request_bytes) {
  host().hold();
  run.call_ = &call;
  run.origin_ = call.origin;
  run.origin_.is_routed = true;
  run.origin_.is_unawaited = true;
  run.request_.keep();
  run.keep(request_bytes + sizeof(StepRun));
  run.keys_.assign(run.request_);
  run.awaited_ = 1;
  if (setup().order != nullptr) {
    run.hold_ = setup().order->hold(call.origin.client,
                                    run.keys_.has_written() ? Followers::None : Followers::Alike);
    if (const ClientOrder::LagMark* const mark = setup().order->lag_mark()) {
      run.lag_mark_ = *mark;
    }
  }
  run.on_awaited();
}

void StepRoute::finish(StepRun& run) {
  run.hold_.reset();
  run.lag_mark_.reset();
  run.pin_.reset();
  run.request_.reset();
  for (request::RouteReply& reply : run.replies_) {
    reply.reset();
  }
  host().on_dropped(std::exchange(run.kept_bytes_, 0));
  std::unique_ptr<StepRun> owned = std::move(run.self_);
  if (free_.size() < kFreeRunsMax && run.keys_.size() <= kStepKeysKept) {
    free_.push_back(std::move(owned));
  }
  host().let_go();
}

}  // namespace kvferry::route
