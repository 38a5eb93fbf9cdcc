// What a client of Redis keeps at its target: WATCH, commands that wait, and how others end those.
#include "front/redis/resp_pins.h"

#include <memory>
#include <string>
#include <utility>

#include "front/redis/client_registry.h"
#include "front/redis/resp_client.h"
#include "front/redis/unblocking.h"
#include "front/session.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/redis_commands/effect.h"
#include "protocol/redis_commands/waiting.h"

namespace kvferry::front {

using call::Call;
using redis::Request;
using redis::Routing;
using resp::ReplyWriter;

namespace {

/// Of an error line: what stands between its sign and its end.
std::string_view text_of(std::string_view line) {
  constexpr std::size_t kFrameBytes = 3;
  return line.size() < kFrameBytes ? std::string_view() : line.substr(1, line.size() - kFrameBytes);
}

}  // namespace

RespPins& RespClient::pins() {
  if (pins_ == nullptr) {
    pins_ =
        std::make_unique<RespPins>(net::Timer::Callback::to<&RespClient::on_watcher_silent>(this));
  }
  return *pins_;
}

/// What the client keeps has come to nothing.
bool RespClient::has_lost_pin() const {
  return pins_ != nullptr && pins_->is_lost(&target());
}

/// Gets the pin of a transaction, or answers `call` with the reason why there is none.
bool RespClient::hold_pin(Call& call, const Request& request) {
  pins_->held = target().pin(call, request, call::PinUse::Transaction);
  pins_->held_at = &target();
  return pins_->held != nullptr;
}

bool RespClient::has_outstanding() const {
  return !session_.queue_.empty();
}

/// Nothing was taken of the request that is being handled: it comes again once all before it is
/// answered.
void RespClient::put_off() {
  session_.hold(Session::kBarrier);
  is_put_off_ = true;
}

void RespClient::watch(const Request& request) {
  const redis::Command& command = request.command;
  if (options().transactions.mode == TransactionMode::Off) {
    reject(command, refused_text(command));
    return;
  }
  if (transaction_ != nullptr) {
    answer(command, "-ERR WATCH inside MULTI is not allowed\r\n");  // The transaction goes on.
    return;
  }
  RespPins& pins = this->pins();
  if (has_lost_pin()) {
    answer(command, "+OK\r\n");  // Its transaction will not run anyhow.
    return;
  }
  call::BlockPlace place = pins.place;
  if (const std::string_view misfit = target().join(request, place); !misfit.empty()) {
    reject(command, misfit);
    return;
  }
  if (pins.watched_bytes + request.bytes.size() > options().transactions.bytes_max) {
    reject(command, kTransactionTooLarge);
    return;
  }
  if (pins.held == nullptr && has_outstanding()) {
    put_off();  // What was sent before goes another way, and is no change of theirs.
    return;
  }
  session_.service_.stats_->resp.of(command.id).calls.add(1);
  Call& call = make_call(request);
  if (pins.held != nullptr || hold_pin(call, request)) {
    pins.place = place;
    pins.watched_bytes += request.bytes.size();
    restart_watch_timer();
    pins.held->send(call, request);
  }
}

void RespClient::unwatch(Args /*args*/, ReplyWriter& reply) {
  forget_pin();
  reply.simple("OK");
}

/// Nothing is watched any more.
void RespClient::forget_pin() {
  if (pins_ != nullptr && pins_->is_bound()) {
    pins_->unbind();
    begin_lane();
  }
}

/// What is watched can no longer be counted on: the transaction that follows must not run.
void RespClient::forgo_pin() {
  pins_->held.reset();
  pins_->is_forgone = true;
}

void RespClient::restart_watch_timer() {
  if (const auto idle_max = options().transactions.idle_max; idle_max) {
    net::Loop& loop = session_.service_.context_.loop;
    loop.timers().arm(pins_->idle_timer, loop.now() + *idle_max);
  }
}

/// A client that watches keys and is silent holds a connection that others need.
void RespClient::on_watcher_silent() {
  if (has_outstanding()) {
    restart_watch_timer();
  } else {
    forgo_pin();
  }
}

/// A command of a client that has pins, or one that may need one.
void RespClient::send_pinned(const Request& request) {
  if (redis::waiting_of(request.command, request.args).is_possible) {
    wait(request);
    return;
  }
  if (pins_ == nullptr || !pins_->is_bound()) {
    send(request);
    return;
  }
  RespPins& pins = *pins_;
  redis::KeyPlaces& keys = session_.service_.resp_keys_;
  redis::find_keys(request.command, request.args, keys);
  // A pin leads to one server, but a route may send a write to others as well.
  const bool needs_route = options().is_routed && !redis::is_always_read(request.command);
  const bool can_be_there = !keys.is_empty() && !has_lost_pin() && !needs_route;
  call::BlockPlace place = pins.place;
  if (can_be_there && target().join(request, place).empty()) {
    if (can_afford(request.command)) {
      restart_watch_timer();
      pins.held->send(make_call(request), request);
    }
    return;
  }
  if (can_be_there && request.command.routing == Routing::SingleKey) {
    send_to_primary(request);  // Its key lives elsewhere, so no order is to be kept.
    return;
  }
  // It may touch keys that were written on the other connection, and those behind it may, too.
  if (has_outstanding()) {
    put_off();
    return;
  }
  send_to_primary(request);
  begin_lane();
}

/// A transaction after WATCH must not be based on a replica's older data.
void RespClient::send_to_primary(const Request& request) {
  if (can_afford(request.command)) {
    Call& call = make_call(request);
    call.origin.needs_primary = true;
    target().send(call, request);
  }
}

/// A command that waits until something comes: the client's other requests do, too.
void RespClient::wait(const Request& request) {
  if (has_outstanding()) {
    put_off();
    return;
  }
  if (!can_afford(request.command)) {
    return;
  }
  Call& call = make_call(request);
  RespPins& pins = this->pins();
  pins.waiting = target().pin(call, request, call::PinUse::Waiting);
  if (pins.waiting == nullptr) {
    return;
  }
  pins.waiting_call = &call;
  if (card_ != nullptr) {
    card_->note_waiting(true);
  }
  pins.waiting->send(call, request);
  begin_lane();
}

bool RespClient::is_waiting() const {
  return pins_ != nullptr && pins_->waiting_call != nullptr;
}

/// The last part of a reply to a client that has pins.
void RespClient::take_pinned_reply(Call& call, const call::ReplyPart& part) {
  static const redis::CommandId kWatch = redis::find_command("watch")->id;
  static const redis::CommandId kMulti = redis::find_command("multi")->id;
  static const redis::CommandId kExec = redis::find_command("exec")->id;
  RespPins& pins = *pins_;
  const bool is_error = memcache::is_error(part.code);
  if (&call == pins.waiting_call) {
    end_waiting(call);
    pins.waiting.reset();
  } else if (call.redis_command == kWatch && !is_error) {
    pins.is_watching = true;
  } else if (call.redis_command == kExec || (call.redis_command == kWatch && !pins.is_watching)) {
    pins.unbind();  // A client whose WATCH has failed was told that nothing is watched.
  } else if (call.redis_command == kMulti) {
    pins.queueing = is_error ? RespPins::Queueing::Refused : RespPins::Queueing::Yes;
    pins.refusal = is_error ? text_of(part.bytes) : std::string_view();
  }
}

/// The time for which it has waited is none that the command takes.
void RespClient::end_waiting(Call& call) {
  call.origin.started = session_.service_.context_.loop.now();
  pins_->waiting_call = nullptr;
  if (card_ != nullptr) {
    card_->note_waiting(false);
  }
}

void RespClient::let_go() {
  if (pins_ == nullptr) {
    return;
  }
  if (pins_->waiting_call != nullptr) {
    end_waiting(*pins_->waiting_call);
  }
  // The request that waits is answered within this, with the client as its sink.
  const std::unique_ptr<RespPins> pins = std::move(pins_);
}

void RespClient::unblock(call::Unblocking how, const std::shared_ptr<UnblockAnswer>& answer) {
  if (is_waiting()) {
    ask_pin(session_.service_.context_.calls, *pins_->waiting, how, answer);
  }
}

}  // namespace kvferry::front
