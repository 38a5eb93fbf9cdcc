// The publish/subscribe interfaces between sessions and the hubs that deliver messages.
//
//   session (a Subscriber) --subscribe(), unsubscribe()--> SubscriptionHub: of a pool, of the store
//                          <--on_joined(), on_message()---/
//
// "Channel" here means anything that can be subscribed to: a channel, a pattern or a shard channel.
// Each of the three kinds has its own namespace.
//
// Lifetime: A subscriber belongs to one hub while it has subscriptions there, and must call
//           forget() before it is destroyed. A hub that ends first calls on_dropped().
// Threads:  One worker.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "core/protocol/resp/reply_writer.h"

namespace kvferry::call {

enum class ChannelKind : std::uint8_t { Channel, Pattern, Shard };
inline constexpr std::size_t kChannelKinds = 3;
inline constexpr std::array<ChannelKind, kChannelKinds> kAllChannelKinds = {
    ChannelKind::Channel, ChannelKind::Pattern, ChannelKind::Shard};

class Subscriber;

/// One name and its subscribers on this worker. Its hub owns it.
struct Channel {
  Channel(ChannelKind kind_in, std::string_view name_in) : name(name_in), kind(kind_in) {}

  const std::string name;
  const ChannelKind kind;
  std::vector<Subscriber*> subscribers;  // Changed by join() and leave() only.
};

/// The bytes of a message in RESP2 and RESP3, which differ in the first byte. Each form is built
/// once for all subscribers.
class MessageText {
 public:
  /// `in_two` is the message in RESP2. `scratch` receives the RESP3 form when it is first needed.
  /// Both must outlive this object.
  MessageText(std::string_view in_two, std::string& scratch) noexcept
      : in_two_(in_two), scratch_(scratch) {}

  std::string_view in(resp::Version version) {
    return version == resp::Version::Two ? in_two_ : in_three();
  }

 private:
  std::string_view in_three() {
    if (!is_made_) {
      is_made_ = true;
      scratch_.assign(in_two_);
      scratch_.front() = '>';
    }
    return scratch_;
  }

  std::string_view in_two_;
  std::string& scratch_;
  bool is_made_ = false;
};

/// A session that subscribes to channels. Its on_...() functions must not call the hub.
class Subscriber {
 public:
  Subscriber() = default;
  Subscriber(const Subscriber&) = delete;
  Subscriber& operator=(const Subscriber&) = delete;
  /// No subscription may be left.
  virtual ~Subscriber();

  std::size_t count(ChannelKind kind) const noexcept { return heard(kind).size(); }
  bool hears_any() const noexcept;
  bool hears(Channel& channel) const { return heard(channel.kind).contains(&channel); }
  /// Returns its channels of `kind`, in no particular order.
  std::vector<Channel*> channels(ChannelKind kind) const;

  virtual void on_message(MessageText& message) = 0;
  /// Confirms a subscription, even one that existed before. The hub calls it once for each
  /// requested name, in order.
  virtual void on_joined(const Channel& channel) = 0;
  /// Ends SubscriptionHub::subscribe(). If `error` is empty, all names were subscribed. Otherwise
  /// it is an error reply, and none was.
  virtual void on_subscribed(std::string_view error) = 0;
  /// Reports that the hub has ended. The subscriber has no subscriptions left and must forget the
  /// hub.
  virtual void on_dropped() = 0;

 private:
  friend bool join(Channel& channel, Subscriber& subscriber);
  friend bool leave(Channel& channel, Subscriber& subscriber);
  /// Maps each channel to this subscriber's index in Channel::subscribers.
  using Places = std::unordered_map<Channel*, std::size_t>;

  const Places& heard(ChannelKind kind) const noexcept {
    return places_[static_cast<std::size_t>(kind)];
  }
  Places& heard(ChannelKind kind) noexcept { return places_[static_cast<std::size_t>(kind)]; }

  std::array<Places, kChannelKinds> places_;
};

/// Hubs add a subscription with this. It returns false if the subscription already existed.
bool join(Channel& channel, Subscriber& subscriber);
/// Hubs remove a subscription with this. It returns false if there was none.
bool leave(Channel& channel, Subscriber& subscriber);
/// Passes `message` to all subscribers of `channel`, and returns their number.
std::size_t deliver(const Channel& channel, MessageText& message);

/// Delivers published messages to sessions.
class SubscriptionHub {
 public:
  /// Subscribes to all of `names` or to none, and then calls on_subscribed(), possibly before it
  /// returns. A subscriber may have only one such request outstanding.
  virtual void subscribe(Subscriber& subscriber, ChannelKind kind,
                         std::span<const std::string_view> names) = 0;
  /// Returns false if `subscriber` was not subscribed to `name`.
  virtual bool unsubscribe(Subscriber& subscriber, ChannelKind kind, std::string_view name) = 0;
  /// Removes all subscriptions of `subscriber`, and cancels the callback of its outstanding
  /// request.
  virtual void forget(Subscriber& subscriber) = 0;

 protected:
  ~SubscriptionHub() = default;
};

}  // namespace kvferry::call
