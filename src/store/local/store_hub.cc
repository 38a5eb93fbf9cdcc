#include "store/local/store_hub.h"

#include <array>
#include <utility>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/redis_commands/command_traits.h"
#include "core/protocol/resp/glob.h"
#include "core/protocol/resp/request_writer.h"
#include "core/pubsub/pubsub_replies.h"
#include "store/script/messages.h"

namespace kvferry::local {

using call::ChannelKind;

namespace {

/// A buffer that has grown beyond this is freed after use.
constexpr std::size_t kTextBytesKept = std::size_t{64} * 1024;

}  // namespace

StoreHub::StoreHub(StoreExchange& exchange, std::size_t worker,
                   std::function<void(std::function<void()>)> post)
    : exchange_(exchange), worker_(worker), stats_(std::make_shared<pubsub::PubsubStats>()) {
  exchange_.open(worker_, [this, post = std::move(post)] { post([this] { take_inbox(); }); });
}

StoreHub::~StoreHub() {
  exchange_.close(worker_);
}

call::Failure StoreHub::run(const redis::Command& command, std::span<const std::string_view> args,
                            resp::ReplyWriter& reply) {
  if (command.has(redis::Trait::Publishes)) {
    return publish(command.id == redis::Id::Publish ? ChannelKind::Channel : ChannelKind::Shard,
                   args[1], args[2], reply);
  }
  if (const std::string error = pubsub::pubsub_error(args); !error.empty()) {
    reply.error(error);
  } else {
    const std::lock_guard lock(exchange_.shared_counts()->mutex);
    pubsub::write_pubsub_reply(exchange_.shared_counts()->counts, command, args, reply);
  }
  return {};
}

void StoreHub::publish_all(std::string_view messages) {
  std::string replies;
  resp::ReplyWriter writer(resp::Version::Two, replies);
  script::for_each_message(messages, [&](const redis::Command& command, script::Words words) {
    run(command, words, writer);
  });
}

call::Failure StoreHub::publish(ChannelKind kind, std::string_view channel,
                                std::string_view payload, resp::ReplyWriter& reply) {
  StoreExchange::Messages earlier;
  const auto sessions = exchange_.publish(worker_, kind, channel, payload, earlier);
  deliver_all(earlier);
  if (!sessions) {
    reply.error("OVERLOAD kvferry: subscribers are too far behind with messages");
    return call::not_sent(call::FailureKind::Overload);
  }
  if (*sessions != 0) {
    deliver(kind, channel, payload);
  }
  reply.integer(static_cast<std::int64_t>(*sessions));
  return {};
}

void StoreHub::deliver_all(const StoreExchange::Messages& messages) {
  for (const auto& message : messages) {
    deliver(message->kind, message->channel, message->payload);
  }
}

void StoreHub::deliver(ChannelKind kind, std::string_view channel, std::string_view payload) {
  stats_->messages.add(1);
  if (const call::Channel* const heard = channels_.find(kind, channel); heard != nullptr) {
    const std::array<std::string_view, 3> words = {
        kind == ChannelKind::Shard ? "smessage" : "message", channel, payload};
    deliver_to(*heard, words);
  }
  if (kind != ChannelKind::Channel) {
    return;
  }
  channels_.for_each(ChannelKind::Pattern, [&](const call::Channel& pattern) {
    if (resp::matches_glob(pattern.name, channel)) {
      const std::array<std::string_view, 4> words = {"pmessage", pattern.name, channel, payload};
      deliver_to(pattern, words);
    }
  });
}

void StoreHub::deliver_to(const call::Channel& channel, std::span<const std::string_view> words) {
  text_.clear();
  resp::append_request(words, text_);  // A message has the form of a request.
  call::MessageText message(text_, scratch_);
  stats_->deliveries.add(call::deliver(channel, message));
  for (std::string* const text : {&text_, &scratch_}) {
    if (text->capacity() > kTextBytesKept) [[unlikely]] {
      std::string().swap(*text);
    }
  }
}

void StoreHub::subscribe(call::Subscriber& subscriber, ChannelKind kind,
                         std::span<const std::string_view> names) {
  stats_->subscribers.add(subscriber.hears_any() ? 0 : 1);
  for (const std::string_view name : names) {
    call::Channel& channel = channels_.find_or_make(kind, name);
    if (!subscriber.hears(channel)) {
      deliver_all(exchange_.join(worker_, kind, name));
      call::join(channel, subscriber);
    }
    subscriber.on_joined(channel);
  }
  subscriber.on_subscribed({});
}

bool StoreHub::leave(call::Channel& channel, call::Subscriber& subscriber) {
  if (!call::leave(channel, subscriber)) {
    return false;
  }
  const bool is_last = channel.subscribers.empty();
  exchange_.leave(worker_, channel.kind, channel.name, is_last);
  if (is_last) {
    channels_.erase(channel);
  }
  return true;
}

bool StoreHub::unsubscribe(call::Subscriber& subscriber, ChannelKind kind, std::string_view name) {
  call::Channel* const channel = channels_.find(kind, name);
  if (channel == nullptr || !leave(*channel, subscriber)) {
    return false;
  }
  stats_->subscribers.sub(subscriber.hears_any() ? 0 : 1);
  return true;
}

void StoreHub::forget(call::Subscriber& subscriber) {
  if (!subscriber.hears_any()) {
    return;
  }
  for (const ChannelKind kind : call::kAllChannelKinds) {
    for (call::Channel* const channel : subscriber.channels(kind)) {
      leave(*channel, subscriber);
    }
  }
  stats_->subscribers.sub(1);
}

}  // namespace kvferry::local
