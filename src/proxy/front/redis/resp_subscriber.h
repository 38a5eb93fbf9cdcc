// RespSubscriber holds the subscriptions of one Redis client, and delivers their messages.
//
// SUBSCRIBE starts when all earlier requests are answered, and later ones wait for it. So no
// message precedes its confirmation, and each request sees the mode that earlier ones have set.
// Messages are written between whole replies (ReplyQueue::push).
//
// If routes lead channels to several pools, the client has one HubSubscriber at the hub of each.
// SUBSCRIBE asks the hubs in turn, and each one's confirmations are written when they arrive.
//
// A hub delivers the published messages of one pool or store, and an HubSubscriber is a subscriber
// there.
//
// Lifetime:  Its RespClient owns it while the client has subscriptions.
// Threads:   It is used on one worker.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/memory_budget.h"
#include "core/call/subscriptions.h"
#include "core/net/loop.h"
#include "core/protocol/resp/reply_writer.h"
#include "proxy/front/redis/ring_notifications.h"

namespace kvferry::call {
class Target;
}

namespace kvferry::front {

class RespConnection;
class SessionPort;

inline constexpr std::string_view kNoHubError =
    "ERR kvferry: this listener does not support subscriptions to this channel";

class RespSubscriber final : private RingNotifications::Sink {
 public:
  using Names = std::span<const std::string_view>;

  explicit RespSubscriber(RespConnection& client);
  ~RespSubscriber();
  RespSubscriber(const RespSubscriber&) = delete;
  RespSubscriber& operator=(const RespSubscriber&) = delete;

  /// Subscribes to `names` at the hubs of `target`. Returns false, and does nothing, if a name has
  /// no hub.
  bool subscribe(call::ChannelKind kind, Names names, call::Target& target);
  /// Returns whether the memory limit leaves room for subscriptions to `names`.
  bool has_room_for(Names names) const;
  /// Unsubscribes from `names`, or from all of `kind` if it is empty, and appends the
  /// confirmations.
  void unsubscribe(call::ChannelKind kind, Names names, std::string& text);
  /// Sets the protocol version of later messages.
  void set_version(resp::Version version) noexcept { version_ = version; }

  /// Returns whether the client has any subscription.
  bool hears_any() const noexcept;
  /// Returns the subscriptions of `kind`. The pointers are valid until the subscriptions change.
  std::vector<call::Channel*> channels(call::ChannelKind kind) const;

 private:
  class HubSubscriber;
  class NotificationEar;

  // RingNotifications::Sink
  void deliver(call::MessageText& message) override;
  bool may_hold(std::size_t held_bytes) override;

  RingNotifications& notifications();
  std::size_t count(call::ChannelKind kind) const noexcept;
  /// Returns the count in a confirmation. Shard channels are counted separately.
  std::size_t told_count(call::ChannelKind kind) const;
  void publish_counts() const;
  /// Charges for `name` if the client has just gained it, and releases it if it has just left it.
  void recharge(std::string_view name);
  void write_left(call::ChannelKind kind, const std::string_view* name,
                  resp::ReplyWriter& writer) const;
  HubSubscriber& subscriber_at(call::SubscriptionHub& hub);
  /// Returns the hub that a pattern needs for keyspace notifications besides its own, or null.
  static call::SubscriptionHub* notification_hub_of(std::string_view pattern, call::Target& target);
  void ask_next();
  void on_joined(const call::Channel& channel);
  void on_subscribed(std::string_view error);

  SessionPort& session_;
  RespConnection& client_;
  std::vector<std::unique_ptr<HubSubscriber>> hub_subscribers_;
  std::unique_ptr<NotificationEar> notification_subscriber_;
  std::unique_ptr<RingNotifications> notifications_;  // It is made on first use.
  base::SteppedCharge charge_;
  base::SteppedCharge awaited_charge_;  // The names that a hub has yet to confirm.
  std::size_t charged_count_ = 0;       // The subscriptions that `charge_` covers.
  resp::Version version_;
  bool is_over_ = false;      // The client has exceeded its output limit, and will be closed.
  bool is_waiting_ = false;   // A hub has yet to confirm.
  call::ChannelKind kind_{};  // The kind of the current SUBSCRIBE.
  std::vector<std::string> unasked_;  // The names that it has yet to send to a hub.
  net::Task ask_task_;
  std::string joined_;  // The confirmations of the current hub.
};

}  // namespace kvferry::front
