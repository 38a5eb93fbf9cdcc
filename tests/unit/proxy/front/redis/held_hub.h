// A hub that answers when the test says so, and whose messages come from the test.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/call/channel_table.h"
#include "core/protocol/resp/request_writer.h"

namespace kvferry::front {

class HeldHub final : public call::SubscriptionHub {
 public:
  void subscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                 std::span<const std::string_view> names) override {
    waiting.push_back({&subscriber, {}});
    for (const std::string_view name : names) {
      waiting.back().channels.push_back(&table.find_or_make(kind, name));
    }
    if (is_instant) {
      confirm();
    }
  }
  bool unsubscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                   std::string_view name) override {
    call::Channel* const channel = table.find(kind, name);
    return channel != nullptr && call::leave(*channel, subscriber);
  }
  void forget(call::Subscriber& subscriber) override {
    std::erase_if(waiting, [&](const Waiting& one) { return one.subscriber == &subscriber; });
    for (const call::ChannelKind kind : call::kAllChannelKinds) {
      for (call::Channel* const channel : subscriber.channels(kind)) {
        call::leave(*channel, subscriber);
      }
    }
  }

  /// Does what the first one waits for, or refuses it with `error`.
  void confirm(std::string_view error = {}) {
    const Waiting one = waiting.front();
    waiting.erase(waiting.begin());
    if (error.empty()) {
      for (call::Channel* const channel : one.channels) {
        call::join(*channel, *one.subscriber);
        one.subscriber->on_joined(*channel);
      }
    }
    one.subscriber->on_subscribed(error);
  }
  /// To those who hear `channel`; returns how many they are.
  std::size_t publish(std::string_view channel, std::string_view payload) const {
    const call::Channel* const heard = table.find(call::ChannelKind::Channel, channel);
    if (heard == nullptr) {
      return 0;
    }
    const std::vector<std::string_view> words = {"message", channel, payload};
    std::string text;
    resp::append_request(words, text);
    std::string scratch;
    call::MessageText message(text, scratch);
    return call::deliver(*heard, message);
  }
  void drop(std::string_view channel) {
    const auto subscribers = table.find(call::ChannelKind::Channel, channel)->subscribers;
    for (call::Subscriber* const subscriber : subscribers) {
      forget(*subscriber);
      subscriber->on_dropped();
    }
  }

  struct Waiting {
    call::Subscriber* subscriber;
    std::vector<call::Channel*> channels;
  };
  std::vector<Waiting> waiting;
  call::ChannelTable<call::Channel> table;
  bool is_instant = true;
};

}  // namespace kvferry::front
