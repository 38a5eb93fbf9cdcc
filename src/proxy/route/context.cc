#include "proxy/route/context.h"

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
    // The value's length differs from the one in the line, so a server would misread the stream.
    handle.reply.fail(kNotSendable);
    complete(index);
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
    complete(index);
  } else if (handle.protocols == Protocols::Memcache) {
    handle.reply.refuse(kNoRedisLine, kNotSendable);
    complete(index);
  } else {
    Call& call = make_call(index);
    handle.request->redis()->set_session(session_);
    const request::RedisAsk ask = handle.request->redis()->ask();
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
  complete(index);
  return Flow::Continue;
}

void Context::prefetch(const Call& call) const {
  base::prefetch(&at(call.owner_index), sizeof(Handle));
  host_.prefetch();
}

void Context::complete(std::uint32_t index) {
  Handle& handle = at(index);
  handle.state = State::Complete;
  handle.reply.elapsed = std::chrono::duration_cast<base::Micros>(loop_.now() - handle.sent_at);
  --inflight_;
  Verdict verdict;
  if (handle.reply.origin() != call::ReplyOrigin::Script) {
    verdict = host_.on_arrival(index, handle.reply.natural_class());
  }
  handle.result_class = verdict.result_class;
  const std::uint64_t serial = serial_;
  if (has_ended_) {
    if (inflight_ == 0) {
      host_.on_settled();
    }
    return;
  }
  if (wait_.kind == Wait::Kind::None || is_sending_) {
    wait_.is_resumed = wait_.is_resumed || verdict.resumes;
  } else if (judge(handle, verdict.resumes)) {
    finish_wait(false);
  }
  if (serial_ == serial) {
    handle.reply.keep();
  }
}

bool Context::judge(Handle& handle, bool resumes) {
  if (wait_.kind == Wait::Kind::Count && !handle.is_waited &&
      counts(wait_.mode, handle.result_class)) {
    handle.is_waited = true;
    ++wait_.done;
    resumes = resumes || (wait_.mode == WaitMode::FastGood &&
                          handle.result_class == request::ResultClass::Good);
  }
  wait_.is_resumed = wait_.is_resumed || resumes;
  return is_wait_over();
}

bool Context::is_wait_over() const {
  switch (wait_.kind) {
    case Wait::Kind::None:
    case Wait::Kind::Sleep:
      return false;
    case Wait::Kind::Handle:
      return at(wait_.handle).state != State::Active;
    case Wait::Kind::Count:
      return wait_.is_resumed || wait_.done >= wait_.count || inflight_ == 0;
  }
  return true;
}

bool Context::wait_for(std::uint32_t handle, std::optional<base::Micros> timeout) {
  KVF_CHECK(wait_.kind == Wait::Kind::None);
  wait_ = Wait{.kind = Wait::Kind::Handle, .handle = handle};
  wait_.is_for_all = !timeout && queued_ == 1 && at(handle).state == State::Queued;
  send_queued();
  at(handle).is_waited = true;
  if (is_wait_over()) {
    wait_.kind = Wait::Kind::None;
    return true;
  }
  arm(timeout);
  return false;
}

bool Context::wait_until(std::uint32_t count, WaitMode mode, std::optional<base::Micros> timeout) {
  KVF_CHECK(wait_.kind == Wait::Kind::None);
  wait_ = Wait{.kind = Wait::Kind::Count, .mode = mode, .count = count};
  wait_.is_for_all = !timeout && count >= used_ && mode != WaitMode::FastGood;
  send_queued();
  if (count == 0) {
    loop_.defer(next_turn_);
    return false;
  }
  // Replies that arrived before this wait, or during send_queued(), count as if they arrived now.
  bool is_any = inflight_ != 0;
  for (std::uint32_t i = 0; i < handle_count_; ++i) {
    Handle& handle = at(i);
    if (handle.state == State::Complete && !handle.is_waited) {
      is_any = true;
      judge(handle, false);
      if (wait_.is_resumed || wait_.done >= wait_.count) {
        break;
      }
    }
  }
  if (is_wait_over() && !(timeout && !is_any)) {
    wait_.kind = Wait::Kind::None;
    return true;
  }
  arm(timeout);
  return false;
}

void Context::sleep(base::Micros duration) {
  KVF_CHECK(wait_.kind == Wait::Kind::None);
  wait_ = Wait{.kind = Wait::Kind::Sleep};
  arm(duration);
}

void Context::arm(std::optional<base::Micros> timeout) {
  if (timeout) {
    loop_.timers().arm(timer_, loop_.now() + *timeout);
  }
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
  if (handle.state != State::Complete) {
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
  std::optional<std::uint32_t> worst;
  for (const std::uint32_t index : handles) {
    const request::ResultClass found = class_of(index);
    if (found != request::ResultClass::None && (!worst || found >= class_of(*worst))) {
      worst = index;
    }
  }
  return worst;
}

bool Context::end() {
  KVF_CHECK(wait_.kind == Wait::Kind::None);
  has_ended_ = true;
  if (queued_ != 0) {
    for (std::uint32_t i = 0; queued_ != 0; ++i) {
      if (at(i).state == State::Queued) {
        at(i).state = State::Idle;
        --queued_;
        --used_;
      }
    }
  }
  return inflight_ == 0;
}

void Context::reset() {
  KVF_CHECK(has_ended_ && inflight_ == 0);
  for (std::uint32_t i = 0; used_ != 0; ++i) {
    if (at(i).state != State::Idle) {
      make_idle(at(i));
    }
  }
  wait_ = Wait{};
  ++serial_;
}

}  // namespace kvferry::route
