// From bytes to calls: the input side of a session.
#include <algorithm>
#include <array>
#include <utility>

#include "core/call/wide_get.h"
#include "core/protocol/memcache/base64.h"
#include "core/protocol/memcache/line_check.h"
#include "proxy/front/binary_refusal.h"
#include "proxy/front/output_room.h"
#include "proxy/front/redis/resp_client.h"
#include "proxy/front/session.h"

namespace kvferry::front {

using call::Call;
using call::Flow;
using memcache::ReplyCode;

namespace {

constexpr std::string_view kLateBodyLine =
    "SERVER_ERROR kvferry: the rest of the value did not come in time\r\n";
constexpr std::string_view kLateRequestLine =
    "SERVER_ERROR kvferry: the rest of the request did not come in time\r\n";
constexpr std::string_view kNoMemoryLine = "SERVER_ERROR out of memory\r\n";

/// memcached's commands are in lower case. An HTTP request is left to its parser, which refuses it.
bool is_inline_redis(std::string_view bytes) {
  return bytes.front() >= 'A' && bytes.front() <= 'Z' &&
         bytes.substr(0, bytes.find('\n')).find(" HTTP/1.") == std::string_view::npos;
}

void forget_item(const memcache::ParseFailure& failure,
                 const base::Delegate<void(std::string_view)>& forget) {
  std::array<char, memcache::kDecodedKeyBytesMax> decoded{};
  const std::string_view key = failure.base64_key
                                   ? memcache::decode_base64_key(failure.key, decoded).value_or("")
                                   : failure.key;
  if (!key.empty()) {
    forget(key);
  }
}

}  // namespace

void Session::on_data(std::string_view bytes) {
  service_.stats_->bytes_received.add(bytes.size());
  if (phase_ != Phase::Open) {
    return;
  }
  listed_.set_last_active(service_.context_.loop.now());
  turn_requests_ = 0;
  is_parsing_ = true;
  carry_.feed(service_.context_.loop.blocks(), bytes,
              [this](std::string_view view) { return consume(view); });
  is_parsing_ = false;
  if (bytes.size() >= net::kDirectBytesMin && phase_ == Phase::Open &&
      (body_.call() != nullptr || (holds_ == 0 && carry_.size() >= net::kDirectBytesMin)))
      [[unlikely]] {
    stream_->expect_large_input();
  }
  if (is_draining_ && phase_ == Phase::Open) [[unlikely]] {
    // More input may follow in this event-loop iteration, so the drain is checked at its end.
    service_.context_.loop.defer(task_);
    return;
  }
  after_input();
}

std::span<char> Session::input_space(std::span<char> scratch) {
  if (const std::span<char> space = carry_.space(); !space.empty()) {
    return space;
  }
  // A value that is not streamed needs no copy if it arrives whole. The start of a streamed one may
  // have to wait for a connection, and is copied then. So is the rest of a pipeline that has to
  // wait, which a crowd's large reads would multiply when memory is short.
  const bool takes_all =
      body_.call() != nullptr || (resp_ != nullptr && !service_.options_.resp.streams_values &&
                                  !is_memory_above(service_.context_.budget, kRoomMemoryPercent));
  return takes_all ? scratch : scratch.first(net::kReceiveBytes);
}

std::size_t Session::consume(std::string_view bytes) {
  std::size_t taken = 0;
  while (taken < bytes.size()) {
    if (phase_ != Phase::Open) {
      return bytes.size();
    }
    if (is_held()) {
      break;
    }
    const std::size_t part = consume_one(bytes.substr(taken));
    if (part == 0) {
      break;
    }
    taken += part;
  }
  return taken;
}

/// Consumes one request, or a part of a body, from the front of `bytes`. Returns the number of
/// bytes consumed, which is 0 if the request is incomplete or must wait.
std::size_t Session::consume_one(std::string_view bytes) {
  if (skip_left_ != 0) [[unlikely]] {
    const auto part = static_cast<std::size_t>(std::min<std::uint64_t>(skip_left_, bytes.size()));
    skip_left_ -= part;
    return part;
  }
  if (body_.call() != nullptr && wire_ != Wire::Resp) [[unlikely]] {
    return pass_body(bytes);
  }
  if (turn_requests_ >= service_.options_.requests_per_turn) {
    service_.stats_->yields.add(1);
    hold(kTurn);
    service_.context_.loop.defer(task_);
    return 0;
  }
  if (replies_.is_out_of_room()) [[unlikely]] {
    hold(kOutput);  // The store answers at once, so one iteration could buffer 320 MiB.
    return 0;
  }
  if (wire_ == Wire::Unknown) [[unlikely]] {
    if (!begin_wire(is_inline_redis(bytes) ? '*' : bytes.front())) {
      return bytes.size();
    }
    if (holds_ != 0 || phase_ != Phase::Open) {
      return 0;  // The backends are first asked whether a login is required.
    }
  }
  switch (wire_) {
    case Wire::Binary:
      return binary_.consume(bytes);
    case Wire::Resp:
      return resp_->consume(bytes);
    default:
      if (dump_timer_ != nullptr) [[unlikely]] {
        dump_timer_.reset();
      }
      return consume_line(bytes);
  }
}

/// Selects the client's protocol by its first byte. Returns false if the session ends because that
/// protocol is not served.
bool Session::begin_wire(char first) {
  const bool is_binary = first == memcache_binary::kRequestMagic;
  // Redis clients have no way to log in with the passwords of memcached's -Y.
  if (const RespOptions& resp = service_.options_.resp;
      resp.is_served && !is_locked_ && !is_binary && (first == '*' || resp.is_only)) {
    wire_ = Wire::Resp;
    replies_.set_redis();
    resp_ = std::make_unique<RespClient>(*this);
    resp_->begin();
    return true;
  }
  wire_ = Wire::Text;
  if (service_.options_.obeys_default_user) {
    const acl::UserPtr user = service_.context_.users->users()->default_user();
    if (!user->is_open() || !user->has_everything()) {
      if (!is_binary) {
        answer_with(
            "CLIENT_ERROR kvferry: this listener has users, and only Redis clients can log in\r\n",
            memcache::ReplyCode::ClientError);
      }
      stop_input(Framing::Intact);
      return false;
    }
  }
  if (is_binary && service_.options_.serves_binary) {
    wire_ = Wire::Binary;
    return true;
  }
  if (!service_.options_.serves_text && !is_binary) {
    stop_input(Framing::Intact);
    return false;
  }
  return true;
}

std::size_t Session::consume_line(std::string_view bytes) {
  const auto parsed = parser_.parse(bytes);
  if (parsed.is_need_more()) {
    return 0;
  }
  if (parsed.is_failed()) {
    return on_parse_failure(parsed.error(), bytes);
  }
  ++turn_requests_;
  const memcache::Request& request = parsed.value();
  return dispatch(request) ? request.size_bytes : 0;
}

std::size_t Session::pass_body(std::string_view bytes) {
  const std::size_t part = body_.take(bytes.size());
  Call& call = *body_.call();
  if (wire_ == Wire::Binary) {
    pass_binary_body(call, bytes.substr(0, part));
    return part;
  }
  if (body_.is_complete()) {
    // Later requests wait for this reply, because the body used another backend connection.
    body_.end();
    hold(kBarrier);
  }
  const Flow flow = call.body_sink->on_body(call, bytes.substr(0, part), body_.is_complete());
  on_body_taken(flow, part);
  return part;
}

/// The target expects a line end behind a value, which a binary client does not send.
void Session::pass_binary_body(Call& call, std::string_view bytes) {
  const Flow flow = call.body_sink->on_body(call, bytes, false);
  if (body_.call() == nullptr || !body_.is_complete()) {
    on_body_taken(flow, bytes.size());
    return;
  }
  body_.end();
  hold(kBarrier);
  call.body_sink->on_body(call, "\r\n", true);
}

/// Applies the target's back-pressure after a part of a body, or continues the body timeout.
void Session::on_body_taken(Flow flow, std::size_t part_bytes) {
  if (body_.call() == nullptr) {
    return;  // The call is answered, or that was the last part.
  }
  if (flow == Flow::Pause) {
    hold(kBody);
    body_.stop_waiting();  // The target causes this wait, not the client.
  } else if (body_.makes_progress(part_bytes)) {
    await_body();
  }
}

/// Restarts the timeout for the next bytes of the body.
void Session::await_body() {
  body_.await(service_.context_.loop, service_.options_.body_timeout,
              net::Timer::Callback::to<&Session::on_body_late>(this));
}

/// The rest of the body has no receiver, so the session reads and discards it.
void Session::drop_rest_of_body() {
  skip_left_ = body_.end();
  if (resp_ != nullptr) {
    resp_->drop_rest();
  }
}

/// Tells the target that the rest of the body will not come. Returns whether that has answered the
/// call, which may have destroyed this session.
bool Session::lose_body() {
  Call* const call = body_.call();
  if (call == nullptr) {
    return false;
  }
  body_.end();
  if (call->body_sink == nullptr) {
    return false;
  }
  call->body_sink->on_body_lost(*call);
  return true;
}

/// Ends the session of a client that sends too slowly, because its body occupies a backend
/// connection. No later request could be parsed without the rest of the body.
void Session::on_body_late() {
  if (phase_ != Phase::Open && body_.call() == nullptr) {
    return;
  }
  service_.stats_->bodies_stalled.add(1);
  if (body_.call() == nullptr) {
    give_up_unfinished(kLateRequestLine);
    return;
  }
  Call& call = *body_.call();
  if (wire_ == Wire::Binary && !call.is_passed) {
    binary_.report_late_value();
  } else if (call.quiet != call::Quiet::All && !call.is_passed) {
    write(wire_ == Wire::Resp ? RespClient::kLateBodyLine : kLateBodyLine);
  }
  call.quiet = call::Quiet::All;  // Suppresses the target's own error for the lost body.
  end();
}

/// Applies the body timeout to an incomplete buffered request if it is large, and so holds memory,
/// or if it delays a drain. Returns false if the session ends for lack of memory.
bool Session::guard_unfinished() {
  if (body_.call() != nullptr) {
    return true;
  }
  // RespClient enforces the limits on large Redis requests.
  const bool is_large = carry_.size() > call::kStreamBytesMin && wire_ != Wire::Resp;
  if (holds_ != 0 || !(is_large || is_draining_)) [[likely]] {
    body_.stop_waiting();
    return true;
  }
  if (is_large && service_.context_.budget.must_drop_input(carry_.size())) {
    service_.stats_->memory_refusals.add(1);
    give_up_unfinished(kNoMemoryLine);
    return false;
  }
  await_body();
  return true;
}

/// Ends the session, because the start of the next request is unknown.
void Session::give_up_unfinished(std::string_view line) {
  if (wire_ == Wire::Text) {
    answer_with(line, ReplyCode::ServerError);
  }
  end();
}

/// Deletes a cache's old item after a set that was too large, so that no outdated value is served.
/// Other commands leave the item alone.
void Session::delete_replaced_item(const memcache::ParseFailure& failure) {
  if (failure.command != memcache::Command::Set && failure.command != memcache::Command::Ms) {
    return;
  }
  if (service_.forget_) {
    forget_item(failure, service_.forget_);
  } else if (const RespOptions& resp = service_.options_.resp;
             resp.is_ring && resp.serves_cache()) {
    const std::string key(failure.key);
    const std::string line = failure.base64_key ? "md " + key + " b\r\n" : "delete " + key + "\r\n";
    memcache::RequestParser parser({});
    if (const auto parsed = parser.parse(line); parsed.is_done()) {
      Call& call = make_call(parsed.value());
      call.quiet = call::Quiet::All;
      send(call, parsed.value());
    }
  }
}

std::size_t Session::on_parse_failure(const memcache::ParseFailure& failure,
                                      std::string_view bytes) {
  using memcache::RequestError;
  // The removal of the item must not overtake requests that wait for flash.
  if (failure.error == RequestError::TooLarge && service_.forget_ && hold_if_outstanding()) {
    return 0;
  }
  skip_left_ = failure.skip_bytes;
  if (failure.error == RequestError::None) {
    return failure.size_bytes;  // The rest of a line that was refused before.
  }
  service_.stats_->parse_errors.add(1);
  if (is_locked_ && !memcache::closes_connection(failure.error)) {
    refuse_before_login(failure);
    return failure.size_bytes;
  }
  if (failure.error == RequestError::TooLarge) {
    service_.report_large_value(failure.skip_bytes - memcache::kValueEndBytes);
    delete_replaced_item(failure);
  }
  if (failure.error == RequestError::NotText && bytes.front() == memcache_binary::kRequestMagic) {
    service_.context_.commands.on_binary_client(stream_->fd());
    answer_with(compose_binary_refusal(bytes), ReplyCode::ClientError);
  }
  // Hide the error from a client with noreply, which would take it for its next reply. Listeners
  // that imitate memcached's built-in proxy (`judges_lines` is off) send it, as that proxy does.
  const bool is_silent = failure.noreply && service_.options_.judges_lines;
  const std::string_view line = memcache::error_line(failure.error, service_.options_.words);
  if (!is_silent && !line.empty()) {
    answer_with(line, failure.error == RequestError::TooLarge ? ReplyCode::ServerError
                                                              : ReplyCode::ClientError);
  }
  if (memcache::closes_connection(failure.error)) {
    stop_input(Framing::Lost);
  }
  hold_if_full();
  return failure.size_bytes;
}

/// Appends a new call to the session's queue.
Call& Session::begin_call() {
  Call& call = service_.context_.calls.acquire();
  call.sink = this;
  call.origin.started = service_.context_.loop.now();
  call.origin.client = client_id_;
  call.origin.client_fd = stream_->fd();
  replies_.add(call);
  return call;
}

[[gnu::flatten]] Call& Session::make_call(const memcache::Request& request) {
  Call& call = begin_call();
  call.command = request.command;
  call.reply_kind = memcache::reply_kind_of(request.command);
  if (request.noreply) {
    call.quiet = call::Quiet::All;
  } else if (request.quiet) {
    call.quiet =
        request.command == memcache::Command::Mg ? call::Quiet::Miss : call::Quiet::Success;
  }
  return call;
}

bool Session::dispatch(const memcache::Request& request) {
  if (is_locked_) [[unlikely]] {
    authenticate(request);
    return true;
  }
  if (!request.has_complete_value) [[unlikely]] {
    return dispatch_streamed(request);
  }
  service_.stats_->requests[static_cast<std::size_t>(request.command)].add(1);
  if (request.key_count == 0 &&
      !service_.options_.hooked[static_cast<std::size_t>(request.command)]) [[unlikely]] {
    answer_locally(request);
  } else if (service_.context_.budget.is_exhausted_for(replies_.size())) [[unlikely]] {
    refuse_memory(request);
  } else if (is_sound(request)) [[likely]] {
    Call& call = make_call(request);
    if (request.value.size() >= net::kDirectBytesMin && service_.options_.has_value_window)
        [[unlikely]] {
      send_in_window(call, request);
    } else {
      send(call, request);
    }
    if (request.key_count > call::kGetWindowKeys && !replies_.empty()) [[unlikely]] {
      hold(kBarrier);
    }
  }
  hold_if_full();
  return true;
}

void Session::send_in_window(Call& call, const memcache::Request& request) {
  ValueWindow& window = service_.value_window_;
  call.window_kib = window.add(request.value.size());
  send(call, request);
  if (!replies_.empty() && phase_ == Phase::Open &&
      window.is_full(service_.context_.loop.blocks().live_bytes())) {
    hold(kBarrier);
    stream_->expect_large_input();
  }
}

void Session::hold_if_full() {
  if (replies_.size() >= service_.options_.inflight_max) {
    hold(kInflight);
  }
}

bool Session::dispatch_streamed(const memcache::Request& request) {
  if (hold_if_outstanding()) {
    return false;
  }
  service_.stats_->requests[static_cast<std::size_t>(request.command)].add(1);
  if (service_.context_.budget.is_exhausted()) {
    refuse_memory(request);
    return true;
  }
  if (!is_sound(request)) {
    skip_left_ = request.value_bytes + 2;
    return true;
  }
  Call& call = make_call(request);
  send_streamed(call, request, request.value_bytes + memcache::kValueEndBytes);
  return true;
}

void Session::send_streamed(Call& call, const memcache::Request& request,
                            std::uint64_t body_bytes) {
  call.body_source = this;
  body_.begin(call, body_bytes);
  send(call, request);
  on_body_begun();
}

/// Starts the wait for a streamed body, once the head of its request has been sent.
void Session::on_body_begun() {
  if (body_.call() == nullptr) {
    return;
  }
  if (body_.call()->body_waits) {
    hold(kBody);
    body_.stop_waiting();
  } else {
    await_body();
  }
}

/// Returns whether a line that announces a value may be forwarded. A server that refuses the line
/// reads the value as commands, whose replies would be matched to other clients' requests on the
/// same connection. The proxy therefore refuses such lines. The store does its own checks.
bool Session::is_sound(const memcache::Request& request) {
  if (service_.options_.words == memcache::ErrorWords::Store || !service_.options_.judges_lines) {
    return true;
  }
  const std::string_view line = memcache::find_line_error(request);
  if (line.empty()) {
    return true;
  }
  service_.stats_->parse_errors.add(1);
  if (!request.noreply) {
    answer_with(line, ReplyCode::ClientError);
  }
  return false;
}

void Session::refuse_memory(const memcache::Request& request) {
  service_.stats_->memory_refusals.add(1);
  if (!request.has_complete_value) {
    skip_left_ = request.value_bytes + 2;
  }
  if (!request.noreply) {
    answer_with(kNoMemoryLine, ReplyCode::ServerError);
  }
}

void Session::answer_with(std::string_view bytes, ReplyCode code) {
  service_.stats_->replies[static_cast<std::size_t>(code)].add(1);
  replies_.add_answer(bytes);
}

void Session::resume_body(Call& call) {
  if (&call == body_.call()) {
    await_body();
  }
  unhold(kBody);
}

void Session::discard_body(Call& call) {
  if (body_.call() == &call) {
    drop_rest_of_body();
    hold(kBarrier);
    unhold(kBody);
  }
}

}  // namespace kvferry::front
