// The publish/subscribe commands of a Redis client, and the limits on its unread output.
#include <string>

#include "core/protocol/redis_commands/command_errors.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_table.h"
#include "proxy/front/redis/redis_host.h"
#include "proxy/front/redis/resp_client.h"
#include "proxy/front/redis/resp_subscriber.h"

namespace kvferry::front {

using call::ChannelKind;
using redis::Id;
using resp::ReplyWriter;

namespace {

/// The interval between checks of a client that is above its soft limit.
constexpr base::Millis kOutputLookInterval{1000};

ChannelKind kind_of(const redis::Command& command) {
  if (command.id == Id::Psubscribe || command.id == Id::Punsubscribe) {
    return ChannelKind::Pattern;
  }
  const bool is_shard = command.id == Id::Ssubscribe || command.id == Id::Sunsubscribe;
  return is_shard ? ChannelKind::Shard : ChannelKind::Channel;
}

}  // namespace

bool RespClient::is_subscribed() const {
  return subscriber_ != nullptr && subscriber_->hears_any();
}

/// In RESP2 a subscriber may run only a few commands, because it could not distinguish other
/// replies from messages.
bool RespClient::is_served_now(const redis::Command& command) const {
  return version_ == resp::Version::Three || !is_subscribed() ||
         command.name.ends_with("subscribe") || command.id == Id::Ping || command.id == Id::Quit ||
         command.id == Id::Reset;
}

void RespClient::refuse_now(const redis::Resolution& found, Args args) {
  std::string text;
  if (found.state == redis::Resolution::State::UnknownCommand) {
    redis::append_unknown_command(args, text);
  } else {
    text = std::string("ERR Can't execute '")
               .append(found.command->name)
               .append(
                   "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are "
                   "allowed in this context");
  }
  reject(*found.command, text);
}

/// SUBSCRIBE waits until all earlier requests are answered; see resp_subscriber.h.
void RespClient::subscribe(const redis::Command& command, Args args, ReplyWriter& reply) {
  if (has_outstanding()) {
    put_off();
    return;
  }
  if (options().is_routed) {
    if (const std::string error = target().explain(request_of(command, args, {})).error;
        !error.empty()) {
      reply.error(error);
      return;
    }
  }
  if (!is_subscribed()) {
    subscriber_ = std::make_unique<RespSubscriber>(session_, *this);
  }
  if (!subscriber_->has_room_for(args.subspan(1))) {
    stats().memory_refusals.add(1);
    reply.error(kMemoryError);
  } else if (!subscriber_->subscribe(kind_of(command), args.subspan(1), target())) {
    reply.error(kNoHubError);
  }
}

void RespClient::unsubscribe(const redis::Command& command, Args args) {
  if (subscriber_ == nullptr) {
    subscriber_ = std::make_unique<RespSubscriber>(session_, *this);
  }
  std::string text;
  subscriber_->unsubscribe(kind_of(command), args.subspan(1), text);
  if (!is_subscribed()) {
    subscriber_.reset();
  }
  // Like messages, these confirmations ignore CLIENT REPLY.
  session_.answer_with(text, memcache::ReplyCode::Value);
}

void RespClient::leave_hub() {
  subscriber_.reset();
}

bool RespClient::may_get_more(std::size_t unread_bytes, bool is_pushed) {
  const bool listens = is_pushed || is_subscribed();
  const OutputLimits& limits = options().output_limits;
  const OutputLimit& limit = listens ? limits.pubsub : limits.normal;
  // Publishers get no back-pressure, so a slow subscriber is closed before memory runs out.
  const bool takes_too_much =
      listens && unread_bytes > kOutputWindowBytes && worker().budget.is_scarce_for(unread_bytes);
  if (output_watch_ == nullptr) {
    if (limit.hard_bytes == 0 && limit.soft_bytes == 0 && !takes_too_much) {
      return true;
    }
    output_watch_ = std::make_unique<OutputWatch>(*this);
  }
  if (output_watch_->is_over) {
    return false;
  }
  const OutputGuard::Verdict verdict = output_watch_->guard.look(limit, unread_bytes, loop().now());
  output_watch_->is_over = takes_too_much || verdict == OutputGuard::Verdict::Over;
  if (output_watch_->is_over) {
    // Close the client from a timer, because the hub is still delivering this message to others.
    loop().timers().arm(output_watch_->timer, loop().now());
  } else if (verdict == OutputGuard::Verdict::Watch && !output_watch_->timer.is_armed()) {
    loop().timers().arm(output_watch_->timer, loop().now() + kOutputLookInterval);
  }
  return !output_watch_->is_over;
}

void RespClient::on_output_timer() {
  if (output_watch_->is_over || !may_get_more(session_.replies_.unread_bytes())) {
    stats().clients_over_limit.add(1);
    if (RedisHost* const host = worker().redis_host) {
      host->on_output_limit(peer_text(session_.peer()), session_.replies_.unread_bytes());
    }
    session_.abort("output_limit");
  }
}

}  // namespace kvferry::front
