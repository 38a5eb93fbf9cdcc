#include "proxy/route/rename/renamed_hub.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "core/base/check.h"
#include "core/call/channel_table.h"
#include "core/protocol/resp/glob.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/route/rename/channel_names.h"

namespace kvferry::route {

using call::ChannelKind;

namespace {

/// A buffer that has grown beyond this is freed after use.
constexpr std::size_t kMessageBytesKept = std::size_t{64} * 1024;

/// A subscription at the inner hub that a client's subscription needs.
struct ServerSubscription {
  std::string name;
  bool is_for_notifications = false;
};

std::vector<ServerSubscription> server_subscriptions_of(const Renaming& renaming, ChannelKind kind,
                                                        std::string_view name) {
  std::vector<ServerSubscription> needed;
  if (kind == ChannelKind::Pattern) {
    ServerPatterns patterns = channel_patterns_to_server(renaming, name);
    if (patterns.ordinary) {
      needed.push_back({.name = std::move(*patterns.ordinary)});
    }
    if (patterns.notifications) {
      needed.push_back({.name = std::move(*patterns.notifications), .is_for_notifications = true});
    }
  } else if (kind == ChannelKind::Channel) {
    needed.push_back({.name = {}, .is_for_notifications = name_place_of(name).is_notification()});
    channel_to_server(renaming, name, needed.back().name);
  } else {
    renaming.to_server(name, 0, needed.emplace_back().name);
  }
  return needed;
}

/// The parts of a `message`, `pmessage` or `smessage`.
struct HeardMessage {
  bool read(std::string_view bytes) {
    resp::ReplyCursor cursor(bytes);
    std::int64_t count = 0;
    cursor.array(count);
    cursor.text(type);
    cursor.text(subscription);
    channel = subscription;
    if (type == "pmessage") {
      kind = ChannelKind::Pattern;
      cursor.text(channel);
    } else if (type == "smessage") {
      kind = ChannelKind::Shard;
    }
    return cursor.text(payload);
  }

  ChannelKind kind = ChannelKind::Channel;
  std::string_view type;
  std::string_view subscription;
  std::string_view channel;
  std::string_view payload;
};

}  // namespace

/// One subscriber's presence at the inner hub. It owns the channels that the subscriber has joined.
class RenamedHub::Listener final : public call::Subscriber {
 public:
  Listener(std::shared_ptr<RenamedHub> hub, call::Subscriber& client)
      : hub_(std::move(hub)), client_(client) {}
  ~Listener() override {
    for (const ChannelKind kind : call::kAllChannelKinds) {
      joined_.for_each(kind, [this](call::Channel& channel) { call::leave(channel, client_); });
    }
  }

  /// This may destroy the listener.
  void subscribe(ChannelKind kind, std::span<const std::string_view> names) {
    asked_kind_ = kind;
    asked_names_.assign(names.begin(), names.end());
    std::vector<std::string> needed;
    for (const std::string_view name : names) {
      for (ServerSubscription& each : server_subscriptions_of(hub_->renaming_, kind, name)) {
        needed.push_back(std::move(each.name));
      }
    }
    const std::vector<std::string_view> views(needed.begin(), needed.end());
    hub_->inner_->subscribe(*this, kind, views);
  }

  bool unsubscribe(ChannelKind kind, std::string_view name) {
    call::Channel* const channel = joined_.find(kind, name);
    if (channel == nullptr) {
      return false;
    }
    Uses& uses = uses_of(kind);
    for (const ServerSubscription& each : server_subscriptions_of(hub_->renaming_, kind, name)) {
      const auto [begin, end] = uses.equal_range(each.name);
      const auto use =
          std::find_if(begin, end, [&](const auto& it) { return it.second.channel == channel; });
      KVF_CHECK(use != end);
      uses.erase(use);
      if (!uses.contains(each.name)) {
        hub_->inner_->unsubscribe(*this, kind, each.name);
      }
    }
    call::leave(*channel, client_);
    joined_.erase(*channel);
    return true;
  }

  bool is_idle() const { return joined_.is_empty() && asked_names_.empty(); }

 private:
  /// A client's subscription that receives messages through one at the inner hub.
  struct Use {
    const call::Channel* channel;
    bool is_for_notifications;
  };
  /// The key is the name at the inner hub. Several patterns of a client can share one.
  using Uses = std::multimap<std::string, Use, std::less<>>;

  Uses& uses_of(ChannelKind kind) { return uses_[static_cast<std::size_t>(kind)]; }

  void on_message(call::MessageText& text) override {
    HeardMessage message;
    if (!message.read(text.in(resp::Version::Two))) {
      return;
    }
    const NamePlace place =
        message.kind == ChannelKind::Shard ? NamePlace{} : name_place_of(message.channel);
    if (place.part != NamePlace::Part::Channel) {
      if (!payload_to_client(hub_->renaming_, place, message.payload, hub_->payload_)) {
        return;
      }
      message.payload = hub_->payload_;
    }
    const auto [begin, end] = uses_of(message.kind).equal_range(message.subscription);
    for (auto use = begin; use != end; ++use) {
      // Both server patterns of one subscription may match, so each passes only its own sort.
      if (use->second.is_for_notifications == place.is_notification()) {
        pass_on(message, *use->second.channel);
      }
    }
    for (std::string* const buffer :
         {&hub_->channel_, &hub_->payload_, &hub_->message_, &hub_->message_in_three_}) {
      if (buffer->capacity() > kMessageBytesKept) [[unlikely]] {
        std::string().swap(*buffer);
      }
    }
  }

  void pass_on(const HeardMessage& message, const call::Channel& subscription) {
    const auto matches = [&](std::string_view name) {
      return resp::matches_glob(subscription.name, name);
    };
    std::string& bytes = hub_->message_;
    bytes.clear();
    using std::string_view;
    if (message.kind != ChannelKind::Pattern) {
      resp::append_request(
          std::array<string_view, 3>{message.type, subscription.name, message.payload}, bytes);
    } else if (channel_to_client(hub_->renaming_, message.channel, hub_->channel_, matches)) {
      resp::append_request(std::array<string_view, 4>{message.type, subscription.name,
                                                      hub_->channel_, message.payload},
                           bytes);
    } else {
      return;
    }
    call::MessageText text(bytes, hub_->message_in_three_);
    client_.on_message(text);
  }

  /// on_subscribed() confirms the client's names, which need not match these one to one.
  void on_joined(const call::Channel& /*channel*/) override {}

  void on_subscribed(std::string_view error) override {
    const std::vector<std::string> names = std::exchange(asked_names_, {});
    if (error.empty()) {
      for (const std::string& name : names) {
        client_.on_joined(join_client(name));
      }
    }
    call::Subscriber& client = client_;
    if (is_idle()) {
      hub_->remove(client);
    }
    client.on_subscribed(error);
  }

  const call::Channel& join_client(std::string_view name) {
    call::Channel& channel = joined_.find_or_make(asked_kind_, name);
    if (call::join(channel, client_)) {
      for (ServerSubscription& each : server_subscriptions_of(hub_->renaming_, asked_kind_, name)) {
        uses_of(asked_kind_)
            .emplace(std::move(each.name), Use{&channel, each.is_for_notifications});
      }
    }
    return channel;
  }

  void on_dropped() override {
    call::Subscriber& client = client_;
    hub_->remove(client);
    client.on_dropped();
  }

  const std::shared_ptr<RenamedHub> hub_;
  call::Subscriber& client_;
  call::ChannelTable<call::Channel> joined_;
  std::array<Uses, call::kChannelKinds> uses_;
  ChannelKind asked_kind_{};
  std::vector<std::string> asked_names_;  // The inner hub has yet to confirm them.
};

std::shared_ptr<RenamedHub> RenamedHub::of(call::SubscriptionHub& inner, const Renaming& renaming) {
  static thread_local std::vector<std::weak_ptr<RenamedHub>> hubs;
  std::erase_if(hubs, [](const std::weak_ptr<RenamedHub>& hub) { return hub.expired(); });
  for (const std::weak_ptr<RenamedHub>& each : hubs) {
    if (auto hub = each.lock(); hub != nullptr && hub->wraps(inner) && hub->renaming_ == renaming) {
      return hub;
    }
  }
  auto hub = std::make_shared<RenamedHub>(inner, renaming);
  hubs.push_back(hub);
  return hub;
}

RenamedHub::RenamedHub(call::SubscriptionHub& inner, Renaming renaming)
    : inner_(&inner), renaming_(std::move(renaming)) {}

RenamedHub::~RenamedHub() = default;

void RenamedHub::subscribe(call::Subscriber& subscriber, ChannelKind kind,
                           std::span<const std::string_view> names) {
  std::unique_ptr<Listener>& listener = listeners_[&subscriber];
  if (listener == nullptr) {
    listener = std::make_unique<Listener>(shared_from_this(), subscriber);
  }
  listener->subscribe(kind, names);
}

bool RenamedHub::unsubscribe(call::Subscriber& subscriber, ChannelKind kind,
                             std::string_view name) {
  const auto found = listeners_.find(&subscriber);
  if (found == listeners_.end() || !found->second->unsubscribe(kind, name)) {
    return false;
  }
  if (found->second->is_idle()) {
    remove(subscriber);
  }
  return true;
}

void RenamedHub::forget(call::Subscriber& subscriber) {
  if (const auto found = listeners_.find(&subscriber); found != listeners_.end()) {
    inner_->forget(*found->second);
    remove(subscriber);
  }
}

void RenamedHub::remove(call::Subscriber& subscriber) {
  const std::shared_ptr<RenamedHub> self = shared_from_this();
  listeners_.erase(&subscriber);
}

}  // namespace kvferry::route
