// Runs one request in a slot: its start, its waits, its reply and its end.
#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "core/base/printable.h"
#include "lua/bindings/redis_objects.h"
#include "lua/generator.h"
#include "lua/script_slot.h"
#include "lua/worker_state.h"

namespace kvferry::lua {

using call::Call;
using memcache::ReplyCode;
using request::ResultClass;
using request::RouteReply;
using route::Verdict;

namespace {

constexpr std::string_view kBackendFailureLine = "SERVER_ERROR backend failure\r\n";
constexpr std::string_view kScriptFailureLine = "SERVER_ERROR lua failure\r\n";
constexpr std::string_view kBadResponseLine = "SERVER_ERROR bad response\r\n";

/// answer() sets may_have_run if the function has sent anything that may have run.
constexpr call::Failure kScriptFailure = call::not_sent(call::FailureKind::Rejected);

}  // namespace

void ScriptSlot::send(Call& call, const memcache::Request& request) {
  const request::RouteRequest* const shared = take(call);
  if (parent_ == nullptr) {
    own_request_.borrow(shared != nullptr ? shared->shown() : request);
    charge(value_bytes_, request.value.size());
  }
  context_.begin(call);
  start();
}

void ScriptSlot::serve(Call& call, const request::RedisCommandOrBlock& ask) {
  take(call);
  if (parent_ == nullptr) {
    own_request_.borrow(ask);
    charge(value_bytes_, ask.bytes().size());
  }
  context_.begin(call, ask.session());
  start();
}

/// Takes the call over. Returns the request object that an earlier route shares, if any.
const request::RouteRequest* ScriptSlot::take(Call& call) {
  KVF_CHECK(!is_busy_);
  is_busy_ = true;
  is_settled_ = false;
  call_ = &call;
  auto* const shared = static_cast<request::RouteRequest*>(call.shared_request);
  // Only a parent slot's request is used in place. A native route may free its own too early.
  request_ = parent_ != nullptr ? shared : &own_request_;
  return shared;
}

void ScriptSlot::start() {
  lua_pushvalue(thread_, kFunctionPlace);
  if (parent_ != nullptr) {
    ++parent_->busy_children_;
    parent_->push_sent_request(thread_, call_->owner_index);
    resume(1);
    return;
  }
  if (call_->shared_request != nullptr) {
    own_request_.keep();  // The function could edit the request that this one borrows.
  }
  ticket_.push(thread_);
  resume(1);
  if (is_busy_) {
    own_request_.keep();  // The request is still running, and the client's buffer will be reused.
  }
}

void ScriptSlot::resume(int arguments) {
  waiting_ = Waiting::None;
  int results = 0;
  lua_State* from = state_.current();
  int status = 0;
  bool is_used_up = false;
  {
    const Vm::Run run(state_.vm(), thread_);
    const WorkerState::Running running(state_, thread_, *this);
    status = lua_resume(thread_, from, arguments, &results);
    is_used_up = run.is_used_up();
  }
  if (status == LUA_OK) {
    waiting_ == Waiting::Passing ? pass_on() : finish();
  } else if (status != LUA_YIELD) {
    fail(is_used_up);
  } else if (waiting_ == Waiting::None || waiting_ == Waiting::Passing) {
    // The script itself yielded, and no event would ever resume it.
    lua_pushliteral(thread_, "attempt to yield from a route function");
    fail(is_used_up);
  }
}

void ScriptSlot::on_wait_over(bool has_timed_out) {
  int arguments = 0;
  switch (std::exchange(waiting_, Waiting::None)) {
    case Waiting::Handle:
      if (has_timed_out) {
        lua_pushnil(thread_);
        lua_pushboolean(thread_, 1);
        arguments = 2;
      } else {
        push_result(thread_, context_.ended_by());
        arguments = 1;
      }
      break;
    case Waiting::Count:
      lua_pushinteger(thread_, context_.done());
      arguments = 1;
      if (has_timed_out) {
        lua_pushboolean(thread_, 1);
        arguments = 2;
      }
      break;
    case Waiting::Sleep:
      lua_pushboolean(thread_, 1);
      arguments = 1;
      break;
    case Waiting::Local:
      push_local_result(thread_);
      arguments = 1;
      break;
    case Waiting::None:
    case Waiting::Passing:
      KVF_CHECK(false);
      break;
  }
  resume(arguments);
}

Verdict ScriptSlot::on_arrival(std::uint32_t handle, ResultClass natural) {
  RouteReply& reply = context_.reply(handle);
  // Sub-functions and native routes have logged their replies themselves.
  if (reply.answerer != nullptr && reply.answerer->logging.is_on && handle != local_handle() &&
      generator_.handles()[handle].is_pool()) [[unlikely]] {
    state_.on_reply(reply, context_.request_of(handle), context_.client_fd());
  }
  if (is_unread_) {
    reply.reset();
    return {.result_class = natural};
  }
  charge(reply_bytes_, reply.bytes().size());
  arrival_ = handle;
  if (const ScriptSlot* const child = child_of(handle);
      child != nullptr && child->result_class_ != ResultClass::None) {
    natural = child->result_class_;
  }
  if (!has_callbacks_ || !has_callback_[handle]) [[likely]] {
    return {.result_class = natural};
  }
  const Verdict verdict = run_callback(handle, natural);
  root().drop_unread_replies();
  return verdict;
}

Verdict ScriptSlot::run_callback(std::uint32_t handle, ResultClass natural) {
  Verdict verdict{.result_class = natural, .resumes = false};
  lua_State* lua = state_.current();
  push_callback(lua, handle);
  push_result(lua, handle);
  push_sent_request(lua, handle);
  const Vm::Run run(state_.vm(), lua);
  const WorkerState::Running running(state_, lua, *this);
  if (lua_pcall(lua, 2, 2, 0) != LUA_OK) {
    state_.report_error(lua);
    root().generator_.on_script_error();
    return verdict;
  }
  if (lua_isinteger(lua, -2) != 0) {
    const lua_Integer said = lua_tointeger(lua, -2);
    if (said == static_cast<lua_Integer>(route::WaitMode::Good)) {
      verdict.result_class = ResultClass::Good;
    } else if (said == static_cast<lua_Integer>(route::WaitMode::Ok)) {
      verdict.result_class = ResultClass::Ok;
    }
    verdict.resumes = lua_toboolean(lua, -1) != 0;
  }
  lua_pop(lua, 2);
  return verdict;
}

void ScriptSlot::keep_arrived_reply() {
  const std::uint32_t handle = std::exchange(arrival_, kNoHandle);
  context_.reply(handle).keep();
  if (ScriptSlot* const child = child_of(handle)) {
    child->keep_arrival();
  }
}

void ScriptSlot::fail(bool is_used_up) {
  // The message is on top of the coroutine's stack.
  state_.report_script_error(thread_);
  root().generator_.on_script_error();
  if (is_used_up) {
    lua_State* lua = state_.main();
    push_context(lua);
    thread_ = make_thread(lua);
    lua_pop(lua, 1);
  } else {
    {
      // Resetting the coroutine closes its to-be-closed variables, which runs the script's code.
      const Vm::Run run(state_.vm(), thread_);
      lua_resetthread(thread_);
    }
    lua_settop(thread_, 0);
    push_context(thread_);
  }
  prepare_thread();
  if (context_.is_waiting()) {
    context_.cancel_wait();
  }
  if (request_->is_redis()) {
    answer_script_error();
  } else {
    answer_unusable(kScriptFailureLine);
  }
  end();
}

bool ScriptSlot::passes_on(lua_State* lua, std::uint32_t handle, request::RouteRequest& request) {
  if (tail_call_lines_.empty() || !is_counted || parent_ != nullptr || has_callback_[handle] ||
      !context_.is_unused() || request.is_redis() != request_->is_redis()) {
    return false;
  }
  // The session and the backend's link both expect the reply to the call's command.
  const request::RouteCommand* const command = request.redis();
  const bool fits_call = command != nullptr
                             ? command->command().id == call_->redis_command
                             : request.command() == call_->command &&
                                   request.shown().key_count == 1 && request.is_consistent();
  if (!fits_call || !generator_.may_pass(handle, request) || !is_in_tail_call(lua)) {
    return false;
  }
  enqueue(lua, handle, request);
  waiting_ = Waiting::Passing;
  passed_handle_ = handle;
  passed_request_ = &request;
  return true;
}

/// Returns whether the running binding's caller is the route function, at the bottom of the
/// coroutine and on a line with a tail call.
bool ScriptSlot::is_in_tail_call(lua_State* lua) const {
  lua_Debug caller;
  if (lua_getstack(lua, 2, &caller) != 0 || lua_getstack(lua, 1, &caller) == 0) {
    return false;
  }
  lua_getinfo(lua, "lf", &caller);
  const bool is_route_function = lua_topointer(lua, -1) == function_;
  lua_pop(lua, 1);
  return is_route_function && std::ranges::contains(tail_call_lines_, caller.currentline);
}

void ScriptSlot::pass_on() {
  waiting_ = Waiting::None;
  Call& call = *std::exchange(call_, nullptr);
  call.origin.is_routed = true;
  if (request::RouteCommand* const command = passed_request_->redis()) {
    command->set_session(context_.session());
  } else {
    call.quiet = request_->quietness();
  }
  generator_.pass(call, passed_handle_, *passed_request_);
  end();
}

void ScriptSlot::finish() {
  // The result count of lua_resume() includes the context and the function, so it is not used.
  lua_settop(thread_, kResultPlace);
  const RouteReply* const reply = reply_at(thread_, kResultPlace);
  const bool is_usable = reply != nullptr && !reply->is_empty() && !reply->is_closed();
  if (is_usable && parent_ != nullptr) {
    pass_to_parent(*reply);
  } else if (request_->is_redis()) {
    finish_redis(is_usable ? reply : nullptr);
  } else if (is_usable && !reply->is_redis()) {
    answer_with(*reply);
  } else if (lua_type(thread_, kResultPlace) == LUA_TSTRING) {
    answer(text_at(thread_, kResultPlace), ReplyCode::Other, call::ReplyOrigin::Script);
  } else {
    answer_unusable(kBadResponseLine);
  }
  end();
}

/// Answers with a reply without bytes, because the parent's script gets the returned value itself.
void ScriptSlot::pass_to_parent(const RouteReply& reply) {
  result_class_ = reply.natural_class();
  answer({}, ReplyCode::Ok, call::ReplyOrigin::Answerer, reply.failure());
}

/// Answers a Redis client with the value that the function has returned, which may be `reply`.
void ScriptSlot::finish_redis(const RouteReply* reply) {
  if (reply != nullptr && reply->is_redis() && !reply->bytes().empty()) {
    call_->answerer = reply->answerer;
    answer_redis(reply->bytes(), reply->failure());
    return;
  }
  const std::string_view made = redis_answer_at(thread_, kResultPlace, context_.session().version);
  if (!made.empty()) {
    answer_redis(made);
  } else if (lua_type(thread_, kResultPlace) == LUA_TSTRING &&
             is_redis_reply(text_at(thread_, kResultPlace))) {
    answer_redis(text_at(thread_, kResultPlace));
  } else {
    answer_script_error();
  }
}

void ScriptSlot::answer_redis(std::string_view reply, call::Failure failure) {
  answer(reply, call::redis_reply_code(reply[0], reply[1]), call::ReplyOrigin::Answerer, failure);
}

void ScriptSlot::answer_script_error() {
  answer_failure("-ERR kvferry: script error in route " + base::printable(name_) + "\r\n",
                 kScriptFailure);
}

void ScriptSlot::answer_unusable(std::string_view line) {
  answer_failure(parent_ == nullptr ? line : kBackendFailureLine, kScriptFailure);
}

void ScriptSlot::answer_failure(std::string_view line, call::Failure failure) {
  answer(line, ReplyCode::ServerError, call::ReplyOrigin::Failure, failure);
}

void ScriptSlot::answer_with(const RouteReply& reply) {
  call_->answerer = reply.answerer;
  if (!reply.is_ok() && reply.type() != request::AnswerType::Error) {
    answer_failure(
        reply.lacked_room() ? request::kNoRoomLine : kBackendFailureLine,
        reply.failure() ? reply.failure() : call::outcome_unknown(call::FailureKind::BadReply));
    return;
  }
  answer(reply.bytes(), reply.wire_code(), call::ReplyOrigin::Answerer, reply.failure());
}

void ScriptSlot::answer(std::string_view bytes, ReplyCode code, call::ReplyOrigin origin,
                        call::Failure failure) {
  Call& call = *std::exchange(call_, nullptr);
  // The answer may start other requests, before a callback of this one reads its replies.
  if ((context_.inflight() != 0 || busy_children_ != 0) && may_run_callback()) [[unlikely]] {
    keep_arrival();
  }
  if (parent_ == nullptr && !request_->is_redis()) {
    call.quiet = request_->quietness();
  }
  if (bytes.size() >= net::kDirectBytesMin && origin == call::ReplyOrigin::Answerer && !failure &&
      call.sink->take_runs(call, {&bytes, 1})) {
    call::end_runs(call, code);
    return;
  }
  call.sink->on_reply(call, call::ReplyPart{.bytes = bytes,
                                            .code = code,
                                            .is_first = true,
                                            .is_last = true,
                                            .origin = origin,
                                            .failure = context_.overall_failure(failure)});
}

void ScriptSlot::end() {
  is_settled_ = context_.end();
  settle_if_done();
}

void ScriptSlot::on_settled() {
  is_settled_ = true;
  settle_if_done();
}

void ScriptSlot::settle_if_done() {
  if (!is_settled_ || busy_children_ != 0) {
    root().drop_unread_replies();
  } else if (parent_ != nullptr) {
    --parent_->busy_children_;
    parent_->settle_if_done();
  } else {
    reset();
    generator_.on_slot_free(*this);
  }
}

/// Returns true if a callback or a sub-function of this request has yet to run.
bool ScriptSlot::may_run_callback() const {
  for (std::uint32_t i = 0; (has_callbacks_ || has_children_) && i < local_handle(); ++i) {
    const ScriptSlot* const child = child_of(i);
    if ((has_callback_[i] && context_.is_in_flight(i)) ||
        (child != nullptr && child->is_busy_ && child->may_run_script())) {
      return true;
    }
  }
  return false;
}

/// Frees the replies of this root's tree once no script can read them. Otherwise one stalled mirror
/// would fill the memory with the replies of the healthy backends.
void ScriptSlot::drop_unread_replies() {
  if (!is_unread_ && !may_run_script()) {
    drop_replies();
  }
}

void ScriptSlot::drop_replies() {
  is_unread_ = true;
  ticket_ = state_.tickets().renew(ticket_, *this);
  state_.stats().buffer_bytes.sub(std::exchange(reply_bytes_, 0));
  release_values();
  for (std::uint32_t i = 0; i < local_handle(); ++i) {
    if (context_.is_complete(i)) {
      context_.reply(i).reset();
    }
    if (ScriptSlot* const child = child_of(i); child != nullptr && child->is_busy_) {
      child->drop_replies();
    }
  }
}

/// Frees this slot and its sub-functions for the next request.
void ScriptSlot::reset() {
  KVF_CHECK(is_settled_ && busy_children_ == 0);
  for (std::uint32_t i = 0; has_children_ && i < local_handle(); ++i) {
    if (ScriptSlot* const child = child_of(i); child != nullptr && child->is_busy_) {
      child->reset();
    }
  }
  is_busy_ = false;
  is_unread_ = false;
  arrival_ = kNoHandle;
  result_class_ = ResultClass::None;
  state_.stats().buffer_bytes.sub(std::exchange(value_bytes_, 0) + std::exchange(reply_bytes_, 0));
  ticket_ = state_.tickets().renew(ticket_, *this);
  release_values();
  context_.reset();
  if (has_made_objects_) {
    reset_objects();
  }
  own_request_.reset();
  request_ = nullptr;
}

void ScriptSlot::charge(std::size_t& total, std::size_t bytes) {
  total += bytes;
  state_.stats().buffer_bytes.add(bytes);
}

}  // namespace kvferry::lua
