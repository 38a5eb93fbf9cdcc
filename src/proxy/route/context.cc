#include "proxy/route/context.h"

#include <tuple>

#include "core/base/check.h"
#include "core/base/prefetch.h"
#include "core/protocol/redis_commands/command_table.h"

namespace kvferry::route {

using call::Call;
using call::Flow;
using call::ReplyPart;

namespace {

/// The reply to a Redis request for a handle whose target speaks only memcached's protocol.
constexpr std::string_view kNoRedisLine =
    "-ERR kvferry: the target of this route does not support Redis commands\r\n";

/// A sub-request is malformed, or its target does not serve its protocol.
constexpr call::Failure kNotSendable = call::not_sent(call::FailureKind::Rejected);

bool counts(WaitMode mode, request::ResultClass result_class) {
  switch (mode) {
    case WaitMode::Any:
      return true;
    case WaitMode::Good:
      return result_class == request::ResultClass::Good;
    case WaitMode::Ok:
    case WaitMode::FastGood:
      return result_class == request::ResultClass::Good || result_class == request::ResultClass::Ok;
  }
  return false;
}

}  // namespace

Context::Context(net::Loop& loop, call::CallPool& calls, ContextHost& host,
                 std::span<const RouteChild> children)
    : loop_(loop),
      calls_(calls),
      host_(host),
      handle_count_(static_cast<std::uint32_t>(children.size())),
      timer_(net::Timer::Callback::to<&Context::on_timer>(this)),
      next_turn_(net::Task::Callback::to<&Context::on_next_turn>(this)),
      far_(children.size() > kHandlesNear ? children.size() - kHandlesNear : 0) {
  for (std::uint32_t i = 0; i < handle_count_; ++i) {
    at(i).target = children[i].target;
    at(i).protocols = children[i].protocols;
  }
}

Context::~Context() {
  KVF_CHECK(inflight_ == 0);
}

void Context::begin(const Call& client, const request::RedisSession& session) {
  session_ = session;
  origin_ = client.origin;
  has_ended_ = false;
  reopened_may_have_run_ = false;
  ++serial_;
}

void Context::enqueue(std::uint32_t handle, request::RouteRequest& request) {
  Handle& entry = at(handle);
  if (entry.state != State::Idle) {
    return;
  }
  entry.state = State::Queued;
  entry.request = &request;
  ++used_;
  ++queued_;
}

void Context::send_queued() {
  is_sending_ = true;
  for (std::uint32_t i = 0; queued_ != 0 && i < handle_count_; ++i) {
    if (at(i).state == State::Queued) {
      --queued_;
      send(i);
    }
  }
  is_sending_ = false;
}

void Context::send_now(bool is_awaited) {
  KVF_CHECK(wait_.kind == Wait::Kind::None);
  wait_.is_for_all = is_awaited;
  send_queued();
  complete_arrived();
}

void Context::send(std::uint32_t index) {
  Handle& handle = at(index);
  handle.state = State::Active;
  handle.sent_at = loop_.now();
  ++inflight_;
  if (handle.request->is_redis() || handle.protocols == Protocols::Redis) [[unlikely]] {
    send_other(index);
    return;
  }
  if (!handle.request->is_consistent()) {
    // The request is empty, or its value's length differs from the one in its line, so a server
    // would misread the stream.
    handle.reply.fail(kNotSendable);
    arrive(index);
    return;
  }
  Call& call = make_call(index);
  const memcache::Request request = handle.request->wire();
  call.command = request.command;
  call.reply_kind = memcache::reply_kind_of(request.command);
  handle.target->send(call, request);
}

Call& Context::make_call(std::uint32_t index) {
  const Handle& handle = at(index);
  Call& call = calls_.acquire_child(origin_, *this);
  call.origin.started = handle.sent_at;  // The backend's latency is measured from here.
  call.origin.is_routed = true;
  call.origin.may_be_diverted = origin_.may_be_diverted || index < diverting_handles_;
  call.owner_index = index;
  call.shared_request = handle.request;
  return call;
}

/// Sends a Redis request, or fails a request whose protocol the handle's target does not speak.
void Context::send_other(std::uint32_t index) {
  Handle& handle = at(index);
  handle.is_redis = handle.request->is_redis();
  if (!handle.is_redis) {
    handle.reply.fail(kNotSendable);
    arrive(index);
  } else if (handle.protocols == Protocols::Memcache) {
    handle.reply.refuse(kNoRedisLine, kNotSendable);
    arrive(index);
  } else {
    Call& call = make_call(index);
    handle.request->redis()->set_session(session_);
    const request::RedisCommandOrBlock ask = handle.request->redis()->ask();
    call.redis_command = ask.command().id;
    call.origin.is_unawaited = origin_.is_unawaited || !wait_.is_for_all;
    ask.send(call, *handle.target);
  }
}

Flow Context::on_reply(Call& call, const ReplyPart& part) {
  Handle& handle = at(call.owner_index);
  if (handle.is_redis) [[unlikely]] {
    handle.reply.take(part, redis::command(call.redis_command), &calls_.budget());
  } else {
    handle.reply.take(part, &calls_.budget());
  }
  if (!part.is_last) {
    return Flow::Continue;
  }
  handle.reply.answerer = call.answerer;
  const std::uint32_t index = call.owner_index;
  calls_.release(call);
  arrive(index);
  return Flow::Continue;
}

void Context::prefetch(const Call& call) const {
  base::prefetch(&at(call.owner_index), sizeof(Handle));
  host_.prefetch();
}

void Context::arrive(std::uint32_t index) {
  Handle& handle = at(index);
  handle.reply.elapsed = std::chrono::duration_cast<base::Micros>(loop_.now() - handle.sent_at);
  if (is_sending_) {
    handle.reply.keep();
    handle.state = State::Arrived;
    if (wait_.kind != Wait::Kind::Alone || index != wait_.handle) {
      (arrived_++ == 0 ? first_arrived_ : at(last_arrived_).next_arrived) = index;
      last_arrived_ = index;
    }
    return;
  }
  const std::uint64_t serial = serial_;
  complete(index);
  if (has_ended_) {
    if (inflight_ == 0) {
      host_.on_settled();
    }
  } else if (judge(index) || (wait_.kind == Wait::Kind::Count && inflight_ == 0)) {
    finish_wait(false);
  }
  // The reply's bytes end with this call, so they are copied unless the request has ended too.
  if (serial_ == serial) {
    handle.reply.keep();
  }
}

void Context::complete(std::uint32_t index) {
  Handle& handle = at(index);
  handle.state = State::Complete;
  --inflight_;
  Verdict verdict;
  if (handle.reply.origin() != call::ReplyOrigin::Script) {
    verdict = host_.on_arrival(index, handle.reply.natural_class());
  }
  handle.result_class = verdict.result_class;
  handle.resumes = verdict.resumes;
}

std::uint32_t Context::complete_next() {
  const std::uint32_t index = first_arrived_;
  first_arrived_ = at(index).next_arrived;
  --arrived_;
  complete(index);
  return index;
}

void Context::complete_arrived() {
  while (arrived_ != 0) {
    complete_next();
  }
}

bool Context::is_error(const Handle& handle) {
  return handle.result_class == request::ResultClass::Any &&
         handle.reply.origin() != call::ReplyOrigin::Script;
}

bool Context::judge(std::uint32_t index) {
  Handle& handle = at(index);
  bool is_satisfied = false;
  if (wait_.kind == Wait::Kind::Handle) {
    is_satisfied = handle.is_waited = index == wait_.handle;
  } else if (wait_.kind != Wait::Kind::Count) {
    return wait_.kind == Wait::Kind::Alone && index == wait_.handle;
  } else if (counts(wait_.mode, handle.result_class)) {
    handle.is_waited = true;
    is_satisfied =
        ++wait_.done >= wait_.count ||
        (wait_.mode == WaitMode::FastGood && handle.result_class == request::ResultClass::Good);
  }
  if (!is_satisfied && inflight_ != 0 && is_error(handle)) {
    handle.is_waited = true;  // As in memcached's proxy, only one wait passes over an error.
  }
  if (is_satisfied || handle.resumes) {
    wait_.handle = index;
  }
  return is_satisfied || handle.resumes;
}

/// Judges the replies that came before this wait, and then those that came while it was sending.
/// Returns true as soon as one ends the wait.
bool Context::judge_present() {
  for (std::uint32_t i = 0; used_ != inflight_ && i < handle_count_; ++i) {
    if (at(i).state == State::Complete && !at(i).is_waited && judge(i)) {
      return true;
    }
  }
  while (arrived_ != 0) {
    if (judge(complete_next())) {
      return true;
    }
  }
  return false;
}

bool Context::block_unless(bool is_over, std::optional<base::Micros> timeout) {
  if (is_over) {
    wait_.kind = Wait::Kind::None;
  } else if (timeout) {
    loop_.timers().arm(timer_, loop_.now() + *timeout);
  }
  return is_over;
}

bool Context::wait_for(std::uint32_t handle, std::optional<base::Micros> timeout) {
  KVF_CHECK(wait_.kind == Wait::Kind::None);
  wait_ = Wait{.kind = Wait::Kind::Handle, .handle = handle};
  wait_.is_for_all = !timeout && queued_ == 1 && at(handle).state == State::Queued;
  send_queued();
  const bool is_past = at(handle).is_waited || at(handle).state == State::Idle;
  return block_unless(is_past || judge_present(), timeout);
}

bool Context::wait_until(std::uint32_t count, WaitMode mode, std::optional<base::Micros> timeout) {
  KVF_CHECK(wait_.kind == Wait::Kind::None);
  // A wait for no reply is a sleep until the next event-loop iteration.
  wait_ = Wait{
      .kind = count == 0 ? Wait::Kind::Sleep : Wait::Kind::Count, .mode = mode, .count = count};
  wait_.is_for_all = !timeout && count >= used_ && mode != WaitMode::FastGood;
  if (count == 0) {
    // As in memcached's proxy, it ends after what has arrived, and before what it sends.
    loop_.defer(next_turn_);
    std::uint32_t earlier = arrived_;
    for (send_queued(); earlier != 0; --earlier) {
      complete_next();
    }
    return false;
  }
  send_queued();
  // With a timeout and no reply to count, the wait lasts until the timeout.
  bool is_sleep = timeout && inflight_ == 0;
  for (std::uint32_t i = 0; is_sleep && i < handle_count_; ++i) {
    is_sleep = at(i).state != State::Complete || at(i).is_waited;
  }
  return block_unless(judge_present() || (inflight_ == 0 && !is_sleep), timeout);
}

bool Context::sleep(base::Micros duration) {
  KVF_CHECK(wait_.kind == Wait::Kind::None);
  wait_ = Wait{.kind = Wait::Kind::Sleep};
  complete_arrived();
  return block_unless(false, duration);
}

bool Context::wait_alone(std::uint32_t handle, request::RouteRequest& request) {
  KVF_CHECK(wait_.kind == Wait::Kind::None && at(handle).state == State::Idle);
  wait_ = Wait{.kind = Wait::Kind::Alone, .is_for_all = true, .handle = handle};
  at(handle).request = &request;
  ++used_;
  is_sending_ = true;
  send(handle);
  is_sending_ = false;
  if (at(handle).state == State::Arrived) {
    complete(handle);  // It is in no queue, because it overtakes the replies there.
  }
  return block_unless(is_complete(handle), std::nullopt);
}

void Context::finish_wait(bool has_timed_out) {
  cancel_wait();
  host_.on_wait_over(has_timed_out);
}

void Context::cancel_wait() {
  wait_.kind = Wait::Kind::None;
  timer_.cancel();
  next_turn_.cancel();
}

void Context::reopen(std::uint32_t handle) {
  Handle& entry = at(handle);
  KVF_CHECK(entry.state == State::Complete);
  reopened_may_have_run_ = reopened_may_have_run_ || may_have_run(entry);
  make_idle(entry);
}

bool Context::may_have_run() const {
  for (std::uint32_t i = 0; i < handle_count_; ++i) {
    if (may_have_run(at(i))) {
      return true;
    }
  }
  return reopened_may_have_run_;
}

bool Context::may_have_run(const Handle& handle) {
  if (handle.state < State::Arrived) {
    return handle.state == State::Active;
  }
  const call::Failure failure = handle.reply.failure();
  return !failure || failure.may_have_run;
}

void Context::make_idle(Handle& handle) {
  --used_;
  handle.state = State::Idle;
  handle.request = nullptr;
  handle.is_waited = false;
  handle.resumes = false;
  handle.is_redis = false;
  handle.result_class = request::ResultClass::None;
  handle.reply.reset();
}

void Context::on_timer() {
  const bool is_sleep = wait_.kind == Wait::Kind::Sleep;
  finish_wait(!is_sleep);
}

void Context::on_next_turn() {
  finish_wait(false);
}

std::optional<std::uint32_t> Context::best_of(std::span<const std::uint32_t> handles) const {
  std::optional<std::uint32_t> ok;
  std::optional<std::uint32_t> rest;
  for (const std::uint32_t index : handles) {
    const request::ResultClass found = class_of(index);
    if (found == request::ResultClass::Good) {
      return index;
    }
    if (found == request::ResultClass::Ok) {
      ok = index;
    } else if (found == request::ResultClass::Any) {
      rest = index;
    }
  }
  return ok ? ok : rest;
}

std::optional<std::uint32_t> Context::worst_of(std::span<const std::uint32_t> handles) const {
  const auto rank = [this](std::uint32_t index) {
    return std::tuple(class_of(index), is_error(at(index)), at(index).resumes);
  };
  std::optional<std::uint32_t> worst;
  for (const std::uint32_t index : handles) {
    if (class_of(index) != request::ResultClass::None && (!worst || rank(index) >= rank(*worst))) {
      worst = index;
    }
  }
  return worst;
}

bool Context::end() {
  KVF_CHECK(wait_.kind == Wait::Kind::None);
  has_ended_ = true;
  complete_arrived();
  return inflight_ == 0;
}

void Context::reset() {
  KVF_CHECK(has_ended_ && inflight_ == 0);
  for (std::uint32_t i = 0; used_ != 0; ++i) {
    if (at(i).state != State::Idle) {
      make_idle(at(i));
    }
  }
  queued_ = 0;
  ++serial_;
}

}  // namespace kvferry::route
