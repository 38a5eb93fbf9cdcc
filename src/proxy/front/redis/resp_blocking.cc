#include "proxy/front/redis/resp_blocking.h"

#include <algorithm>
#include <array>

#include "core/call/reply_callbacks.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/waiting.h"
#include "proxy/front/redis/resp_connection.h"

namespace kvferry::front {
namespace {

/// A shorter timeout could be rounded to 0, which means no timeout.
constexpr base::Millis kWaitMin{10};

/// WAIT runs to its end, because a client that misses its reply repeats the writes before it.
bool awaits_element(redis::CommandId command) {
  return command != redis::Id::Wait && command != redis::Id::Waitaof;
}

}  // namespace

void RespBlocking::send(const redis::Request& request) {
  if (connection_.has_outstanding()) {
    connection_.put_off();
    return;
  }
  if (is_dismissed_ && awaits_element(request.command.id)) {
    connection_.session().stop_input();
    return;
  }
  if (!connection_.can_afford(request.command)) {
    return;
  }
  call::Call& call = connection_.make_call_for(request);
  pin_ = connection_.target().pin(call, request, call::PinUse::Waiting);
  if (pin_ != nullptr) {
    call_ = &call;
    blocked_at_ = connection_.loop().now();
    if (request.command.is_write()) {
      if (write_ == nullptr) {
        write_ = std::make_unique<request::RouteCommand>();
      }
      write_->borrow(request::RedisCommandOrBlock(request));
      write_->keep();
    }
    connection_.client_info().note_waiting(true);
    connection_.stats().clients_blocked.add(1);
    pin_->send(call, request);
    connection_.hold_later_requests();
  }
}

void RespBlocking::release() {
  if (call::Call* const call = std::exchange(call_, nullptr)) {
    call->origin.started = connection_.loop().now();  // Time spent blocked is not latency.
    connection_.client_info().note_waiting(false);
    connection_.stats().clients_blocked.sub(1);
    if (write_ != nullptr) {
      write_->reset();
    }
    is_moving_ = false;
    pin_.reset();
  }
}

void RespBlocking::unblock(call::Unblocking how, const std::shared_ptr<UnblockAnswer>& answer) {
  if (is_blocked()) {
    pin_->unblock(call::collect_reply(connection_.worker().calls, answer->reply->origin(),
                                      [answer](const call::WholeReply& reply) {
                                        answer->has_unblocked = reply.bytes == ":1\r\n";
                                      }),
                  how);
  }
}

void RespBlocking::dismiss() {
  is_dismissed_ = true;
  if (is_blocked() && awaits_element(call_->redis_command)) {
    interrupt();
  }
}

void RespBlocking::interrupt() {
  pin_->unblock(call::collect_reply(connection_.worker().calls, call_->origin,
                                    [](const call::WholeReply& /*reply*/) {}),
                call::Unblocking::Error);
}

void RespBlocking::move() {
  if (is_blocked() && write_ != nullptr && !write_->is_empty() && !is_moving_) {
    is_moving_ = true;
    interrupt();
  }
}

bool RespBlocking::sends_again(const call::ReplyPart& part) {
  if (!std::exchange(is_moving_, false) || is_dismissed_ || !part.bytes.starts_with("-UNBLOCKED")) {
    return false;
  }
  const redis::Waiting waiting = redis::waiting_of(write_->command(), write_->words());
  const base::SteadyTime now = connection_.loop().now();
  if (waiting.time_max && waiting.time_index != 0) {
    const auto waited = std::chrono::duration_cast<base::Millis>(now - blocked_at_);
    const std::string left =
        redis::waiting_time_text(write_->command(), std::max(*waiting.time_max - waited, kWaitMin));
    write_->splice(waiting.time_index, 1, std::array{std::string_view(left)});
  }
  blocked_at_ = now;
  request::RouteCommand again;  // The reply may come at once, and reset `write_`.
  again.borrow(write_->ask());
  again.keep();
  call::Call& own = *call_;
  own.reply_count = 1;
  own.source = nullptr;
  pin_.reset();
  if (const redis::Request* const request = again.ask().request) {
    if (call::RedisPinPtr pin = connection_.target().pin(own, *request, call::PinUse::Waiting)) {
      pin_ = std::move(pin);
      pin_->send(own, *request);
    }
  }
  return true;
}

}  // namespace kvferry::front
