#include "proxy/front/redis/resp_blocking.h"

#include <algorithm>
#include <array>
#include <vector>

#include "core/call/reply_callbacks.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/waiting.h"
#include "core/protocol/resp/reply_cursor.h"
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
    if (kept_.use_count() != 1) {
      kept_ = std::make_shared<request::RouteCommand>();
    }
    kept_->borrow(request::RedisCommandOrBlock(request));
    kept_->keep();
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
    kept_->reset();
    is_moving_ = is_parking_ = false;
    pin_.reset();
    if (std::exchange(is_parked_, false)) {
      call::fail(*call, "-UNBLOCKED the connection has ended\r\n",
                 call::not_sent(call::FailureKind::Draining));
    }
  }
}

void RespBlocking::unblock(call::Unblocking how, const std::shared_ptr<UnblockAnswer>& answer) {
  if (pin_ != nullptr) {
    pin_->unblock(call::collect_reply(connection_.worker().calls, answer->reply->origin(),
                                      [answer](const call::WholeReply& reply) {
                                        answer->has_unblocked = reply.bytes == ":1\r\n";
                                      }),
                  how);
  }
}

void RespBlocking::dismiss() {
  is_dismissed_ = true;
  if (pin_ != nullptr && awaits_element(call_->redis_command)) {
    interrupt();
  }
}

void RespBlocking::interrupt() {
  pin_->unblock(call::collect_reply(connection_.worker().calls, call_->origin,
                                    [shared = kept_](const call::WholeReply& /*reply*/) {}),
                call::Unblocking::Error);
}

void RespBlocking::move() {
  if (pin_ != nullptr && kept_->command().is_write() && !is_moving_) {
    is_moving_ = true;
    interrupt();
  }
}

/// CLIENT UNBLOCK takes another connection than the command, and can arrive before it. It is
/// therefore repeated until the command has ended.
bool RespBlocking::park() {
  if (pin_ == nullptr || !awaits_element(call_->redis_command)) {
    return true;
  }
  is_parking_ = true;
  if (kept_.use_count() == 1 && !asks_for_position()) {
    is_moving_ = true;
    interrupt();
  }
  return false;
}

/// XREAD with the ID $ would miss the entries that are added while it is parked. This replaces one
/// such ID with that of the stream's last entry, which cannot change while the command is blocked.
bool RespBlocking::asks_for_position() {
  const request::RouteCommand::Words words = kept_->words();
  const std::size_t keys = kept_->command().id == redis::Id::Xread ? kept_->key_count() : 0;
  const auto at = static_cast<std::size_t>(
      std::find(words.end() - std::ssize(words.last(keys)), words.end(), "$") - words.begin());
  if (at == words.size()) {
    return false;
  }
  request::RouteCommand last;
  last.assign(
      std::array<std::string_view, 6>{"XREVRANGE", words[at - keys], "+", "-", "COUNT", "1"},
      kept_->ask().session());
  call::Call& call = call::collect_reply(
      connection_.worker().calls, call_->origin, [kept = kept_, at](const call::WholeReply& reply) {
        std::vector<std::string_view> entries;
        std::vector<std::string_view> entry;
        if (!kept->is_empty() && resp::split_array(reply.bytes, entries)) {
          const bool has_id =
              !entries.empty() && resp::split_array(entries[0], entry) && !entry.empty();
          kept->splice(at, 1, std::array{has_id ? resp::bulk_of(entry[0]).value_or("$") : "0-0"});
        }
      });
  call.redis_command = redis::Id::Xrevrange;
  call.origin.needs_primary = true;
  last.ask().send(call, connection_.target());
  return true;
}

void RespBlocking::resume() {
  is_parking_ = false;
  if (std::exchange(is_parked_, false)) {
    send_again();
  }
}

bool RespBlocking::sends_again(const call::ReplyPart& part) {
  if (!std::exchange(is_moving_, false) || is_dismissed_ || !part.bytes.starts_with("-UNBLOCKED")) {
    return false;
  }
  call_->reply_count = 1;
  call_->source = nullptr;
  pin_.reset();
  is_parked_ = is_parking_;
  if (!is_parked_) {
    send_again();
  }
  return true;
}

void RespBlocking::send_again() {
  const redis::Waiting waiting = redis::waiting_of(kept_->command(), kept_->words());
  const base::SteadyTime now = connection_.loop().now();
  if (waiting.time_max && waiting.time_index != 0) {
    const auto waited = std::chrono::duration_cast<base::Millis>(now - blocked_at_);
    const std::string left =
        redis::waiting_time_text(kept_->command(), std::max(*waiting.time_max - waited, kWaitMin));
    kept_->splice(waiting.time_index, 1, std::array{std::string_view(left)});
  }
  blocked_at_ = now;
  request::RouteCommand again;  // The reply may come at once, and reset `kept_`.
  again.borrow(kept_->ask());
  again.keep();
  call::Call& own = *call_;
  if (const redis::Request* const request = again.ask().request) {
    if (call::RedisPinPtr pin = connection_.target().pin(own, *request, call::PinUse::Waiting)) {
      pin_ = std::move(pin);
      pin_->send(own, *request);
    }
  }
}

}  // namespace kvferry::front
