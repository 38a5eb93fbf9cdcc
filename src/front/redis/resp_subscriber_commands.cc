// Publish/subscribe: the commands of a client that listens, and what it may leave unread.
#include <array>
#include <string>

#include "front/redis/client_registry.h"
#include "front/redis/resp_client.h"
#include "front/redis/resp_subscriber.h"
#include "front/session.h"
#include "protocol/redis_commands/command_errors.h"
#include "protocol/redis_commands/command_table.h"
#include "protocol/resp/words.h"

namespace kvferry::front {

using call::ChannelKind;
using resp::ReplyWriter;

namespace {

/// How often a client above its soft limit is looked at.
constexpr base::Millis kOutputLookInterval{1000};

/// Of (P|S)SUBSCRIBE and (P|S)UNSUBSCRIBE, in any case.
ChannelKind kind_of(std::string_view command) {
  if (resp::small_letter(command.front()) == 'p') {
    return ChannelKind::Pattern;
  }
  const bool is_shard =
      resp::is_word(command, "ssubscribe") || resp::is_word(command, "sunsubscribe");
  return is_shard ? ChannelKind::Shard : ChannelKind::Channel;
}

}  // namespace

bool RespClient::is_subscribed() const {
  return subscriber_ != nullptr && subscriber_->hears_any();
}

/// In version 2 nothing would tell a message from the reply to another command.
bool RespClient::is_served_now(const redis::Command& command) const {
  const std::string_view name = command.name;
  return version_ == resp::Version::Three || !is_subscribed() || name.ends_with("subscribe") ||
         name == "ping" || name == "quit" || name == "reset";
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

/// It goes by itself when all before it is answered; see resp_subscriber.h.
void RespClient::subscribe(Args args, ReplyWriter& reply) {
  if (!session_.queue_.empty()) {
    put_off();
    return;
  }
  if (session_.service_.context_.budget.is_exhausted()) {
    session_.service_.stats_->memory_refusals.add(1);
    reply.error("OVERLOAD kvferry: memory limit reached");
    return;
  }
  if (!is_subscribed()) {
    subscriber_ = std::make_unique<RespSubscriber>(session_, *this, version_);
  }
  if (!subscriber_->subscribe(kind_of(args[0]), args.subspan(1), target())) {
    reply.error("ERR kvferry: messages cannot be subscribed to here");
  }
}

void RespClient::unsubscribe(Args args, ReplyWriter& /*reply*/) {
  const ChannelKind kind = kind_of(args[0]);
  std::string text;
  if (subscriber_ != nullptr) {
    subscriber_->unsubscribe(kind, args.subspan(1), text);
  } else {
    ReplyWriter writer(version_, text);
    for (const std::string_view name : args.subspan(1)) {
      RespSubscriber::write_left(kind, &name, 0, writer);
    }
    if (args.size() == 1) {
      RespSubscriber::write_left(kind, nullptr, 0, writer);
    }
  }
  if (!is_subscribed()) {
    subscriber_.reset();
  }
  note_subscriptions();
  // Told whatever CLIENT REPLY has said, as messages are.
  session_.answer_with(text, memcache::ReplyCode::Value);
}

void RespClient::leave_hub() {
  subscriber_.reset();
  note_subscriptions();
}

void RespClient::note_subscriptions() {
  if (card_ == nullptr) {
    return;
  }
  std::array<std::uint32_t, call::kChannelKinds> counts{};
  for (const ChannelKind kind : call::kAllChannelKinds) {
    counts[static_cast<std::size_t>(kind)] =
        subscriber_ == nullptr ? 0 : static_cast<std::uint32_t>(subscriber_->count(kind));
  }
  card_->note_subscriptions(counts);
}

/// Whether the client, which has not read `unread_bytes`, may go on; else it is closed soon.
bool RespClient::may_get_more(std::size_t unread_bytes, bool is_pushed) {
  const bool listens = is_pushed || is_subscribed();
  const OutputLimits& limits = options().output_limits;
  const OutputLimit& limit = listens ? limits.pubsub : limits.normal;
  // Nothing slows those down who publish: what is not read takes memory from everybody.
  const bool takes_too_much = listens && unread_bytes > kOutputWindowBytes &&
                              session_.service_.context_.budget.is_exhausted();
  if (output_watch_ == nullptr) {
    if (limit.hard_bytes == 0 && limit.soft_bytes == 0 && !takes_too_much) {
      return true;
    }
    output_watch_ = std::make_unique<OutputWatch>(*this);
  }
  if (output_watch_->is_over) {
    return false;
  }
  net::Loop& loop = session_.service_.context_.loop;
  const OutputGuard::Verdict verdict = output_watch_->guard.look(limit, unread_bytes, loop.now());
  output_watch_->is_over = takes_too_much || verdict == OutputGuard::Verdict::Over;
  if (output_watch_->is_over) {
    // Not now: others are being told the same message.
    loop.timers().arm(output_watch_->timer, loop.now());
  } else if (verdict == OutputGuard::Verdict::Watch && !output_watch_->timer.is_armed()) {
    loop.timers().arm(output_watch_->timer, loop.now() + kOutputLookInterval);
  }
  return !output_watch_->is_over;
}

void RespClient::on_output_timer() {
  if (output_watch_->is_over || !may_get_more(session_.unread_bytes())) {
    session_.service_.stats_->clients_over_limit.add(1);
    session_.abort("output_limit");
  }
}

}  // namespace kvferry::front
