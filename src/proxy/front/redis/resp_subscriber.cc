#include "proxy/front/redis/resp_subscriber.h"

#include <algorithm>
#include <array>
#include <utility>

#include "core/call/remote_failure.h"
#include "core/call/target.h"
#include "core/protocol/resp/glob.h"
#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/request_writer.h"
#include "proxy/front/redis/resp_connection.h"

namespace kvferry::front {

using call::ChannelKind;
using call::SubscriptionHub;
using resp::ReplyWriter;

namespace {

constexpr std::array<std::string_view, call::kChannelKinds> kJoined = {"subscribe", "psubscribe",
                                                                       "ssubscribe"};
constexpr std::array<std::string_view, call::kChannelKinds> kLeft = {"unsubscribe", "punsubscribe",
                                                                     "sunsubscribe"};

constexpr std::string_view kNotificationPrefix = "__key";

/// Returns the memory of a subscription to a channel that no other client has.
std::size_t subscription_bytes(std::string_view name) {
  constexpr std::size_t kEntryBytes = 512;
  constexpr std::size_t kNameCopies = 3;  // The worker, the shared counts and the server's feed.
  return kEntryBytes + kNameCopies * name.size();
}

std::size_t subscription_bytes(std::span<const std::string_view> names) {
  std::size_t bytes = 0;
  for (const std::string_view name : names) {
    bytes += subscription_bytes(name);
  }
  return bytes;
}

/// Returns the prefix that all channels matched by `name` share.
std::string_view beginning_of(ChannelKind kind, std::string_view name) {
  return kind == ChannelKind::Pattern ? name.substr(0, name.find_first_of("*?[\\")) : name;
}

}  // namespace

/// The client's subscriptions at one hub.
class RespSubscriber::HubSubscriber final : public call::Subscriber {
 public:
  HubSubscriber(RespSubscriber& owner, SubscriptionHub& hub)
      : owner_(owner),
        hub_(&hub),
        is_at_ring_store_(owner.client_.options().store_db_base &&
                          &hub == owner.client_.target().hub(kNotificationPrefix)) {}
  ~HubSubscriber() override {
    if (hub_ != nullptr) {
      hub_->forget(*this);
    }
  }

  /// Returns null once no subscription is left, because the hub may then be destroyed.
  SubscriptionHub* hub() const noexcept { return hub_; }
  void leave(ChannelKind kind, std::string_view name) {
    if (hub_ != nullptr) {
      hub_->unsubscribe(*this, kind, name);
      let_go_of_hub();
    }
  }

  // call::Subscriber
  void on_message(call::MessageText& message) override {
    if (is_at_ring_store_) {
      owner_.notifications().take(message);
    } else {
      owner_.deliver(message);
    }
  }
  void on_joined(const call::Channel& channel) override { owner_.on_joined(channel); }
  void on_subscribed(std::string_view error) override {
    let_go_of_hub();
    owner_.on_subscribed(error);
  }
  void on_dropped() override {
    hub_ = nullptr;
    owner_.publish_counts();
    owner_.session_.end();
  }

 private:
  void let_go_of_hub() noexcept { hub_ = hears_any() ? hub_ : nullptr; }

  RespSubscriber& owner_;
  SubscriptionHub* hub_;
  bool is_at_ring_store_;
};

/// A ring's messages come from the node, and its keyspace notifications from the node's store. This
/// receives all of the latter, for a client with a pattern such as * that is subscribed at the
/// node.
class RespSubscriber::NotificationEar final : public call::Subscriber {
 public:
  NotificationEar(RespSubscriber& owner, SubscriptionHub& hub) : owner_(owner), hub_(&hub) {}
  ~NotificationEar() override {
    if (hub_ != nullptr) {
      hub_->forget(*this);
    }
  }

  void start() {
    hub_->subscribe(*this, ChannelKind::Pattern, std::array<std::string_view, 1>{"__key*@*__:*"});
  }

 private:
  void on_message(call::MessageText& message) override {
    std::vector<std::string_view> words;
    if (!resp::split_words(message.in(resp::Version::Two), words) || words.size() != 4) {
      return;
    }
    for (const auto& hub_subscriber : owner_.hub_subscribers_) {
      for (const call::Channel* const pattern : hub_subscriber->channels(ChannelKind::Pattern)) {
        if (hub_subscriber->hub() != hub_ && resp::matches_glob(pattern->name, words[2])) {
          words[1] = pattern->name;
          std::string bytes;
          std::string scratch;
          resp::append_request(words, bytes);
          call::MessageText own(bytes, scratch);
          owner_.notifications().take(own);
        }
      }
    }
  }
  void on_joined(const call::Channel& /*channel*/) override {}
  /// A store that is down must not keep the client from the node's messages.
  void on_subscribed(std::string_view error) override {
    hub_ = error.empty() ? hub_ : nullptr;
    owner_.on_subscribed({});
  }
  void on_dropped() override { hub_ = nullptr; }

  RespSubscriber& owner_;
  SubscriptionHub* hub_;
};

RespSubscriber::RespSubscriber(RespConnection& client)
    : session_(client.session()),
      client_(client),
      charge_(client.worker().budget),
      awaited_charge_(client.worker().budget),
      version_(client.version()),
      ask_task_(net::Task::Callback::to<&RespSubscriber::ask_next>(this)) {}

RespSubscriber::~RespSubscriber() {
  client_.client_info().note_subscriptions({});
}

void RespSubscriber::publish_counts() const {
  std::array<std::uint32_t, call::kChannelKinds> counts{};
  for (const ChannelKind kind : call::kAllChannelKinds) {
    counts[static_cast<std::size_t>(kind)] = static_cast<std::uint32_t>(count(kind));
  }
  client_.client_info().note_subscriptions(counts);
}

bool RespSubscriber::has_room_for(Names names) const {
  return !client_.worker().budget.is_exhausted() && charge_.may_add(subscription_bytes(names));
}

void RespSubscriber::recharge(std::string_view name) {
  const std::size_t now = told_count(ChannelKind::Channel) + count(ChannelKind::Shard);
  if (const std::size_t before = std::exchange(charged_count_, now); now > before) {
    charge_.add(subscription_bytes(name));
  } else if (now < before) {
    charge_.remove(subscription_bytes(name));
  }
}

void RespSubscriber::deliver(call::MessageText& message) {
  if (!session_.is_open() || is_over_) [[unlikely]] {
    return;
  }
  const std::size_t unread_bytes = session_.replies().push(message.in(version_));
  if (unread_bytes >= kOutputLimitBytesMin) [[unlikely]] {
    is_over_ = !client_.may_get_more(unread_bytes);
  }
}

bool RespSubscriber::may_hold(std::size_t held_bytes) {
  const std::size_t behind_bytes = held_bytes + session_.replies().unread_bytes();
  is_over_ =
      is_over_ || (behind_bytes >= kOutputLimitBytesMin && !client_.may_get_more(behind_bytes));
  return !is_over_;
}

RingNotifications& RespSubscriber::notifications() {
  if (notifications_ == nullptr) {
    notifications_ =
        std::make_unique<RingNotifications>(client_, static_cast<RingNotifications::Sink&>(*this));
  }
  return *notifications_;
}

bool RespSubscriber::hears_any() const noexcept {
  return std::ranges::any_of(
      hub_subscribers_, [](const auto& hub_subscriber) { return hub_subscriber->hears_any(); });
}

std::size_t RespSubscriber::count(ChannelKind kind) const noexcept {
  std::size_t count = 0;
  for (const auto& hub_subscriber : hub_subscribers_) {
    count += hub_subscriber->count(kind);
  }
  return count;
}

std::vector<call::Channel*> RespSubscriber::channels(ChannelKind kind) const {
  std::vector<call::Channel*> all;
  for (const auto& hub_subscriber : hub_subscribers_) {
    const std::vector<call::Channel*> heard = hub_subscriber->channels(kind);
    all.insert(all.end(), heard.begin(), heard.end());
  }
  return all;
}

std::size_t RespSubscriber::told_count(ChannelKind kind) const {
  return kind == ChannelKind::Shard ? count(ChannelKind::Shard)
                                    : count(ChannelKind::Channel) + count(ChannelKind::Pattern);
}

RespSubscriber::HubSubscriber& RespSubscriber::subscriber_at(SubscriptionHub& hub) {
  const auto found = std::ranges::find(
      hub_subscribers_, &hub, [](const auto& hub_subscriber) { return hub_subscriber->hub(); });
  return found != hub_subscribers_.end()
             ? **found
             : *hub_subscribers_.emplace_back(std::make_unique<HubSubscriber>(*this, hub));
}

bool RespSubscriber::subscribe(ChannelKind kind, Names names, call::Target& target) {
  SubscriptionHub* notifying = nullptr;
  for (const std::string_view name : names) {
    if (target.hub(beginning_of(kind, name)) == nullptr) {
      return false;
    }
    if (kind == ChannelKind::Pattern && notifying == nullptr && client_.options().store_db_base) {
      notifying = notification_hub_of(name, target);
    }
  }
  std::erase_if(hub_subscribers_,
                [](const auto& hub_subscriber) { return hub_subscriber->hub() == nullptr; });
  unasked_.assign(names.begin(), names.end());
  kind_ = kind;
  is_waiting_ = true;
  awaited_charge_.set(subscription_bytes(names));
  if (notifying != nullptr && notification_subscriber_ == nullptr) {
    notification_subscriber_ = std::make_unique<NotificationEar>(*this, *notifying);
    notification_subscriber_->start();
  } else {
    ask_next();
  }
  if (is_waiting_) {
    session_.hold(SessionPort::kHub);
  }
  return true;
}

SubscriptionHub* RespSubscriber::notification_hub_of(std::string_view pattern,
                                                     call::Target& target) {
  const std::string_view prefix = beginning_of(ChannelKind::Pattern, pattern);
  return kNotificationPrefix.starts_with(prefix) &&
                 target.hub(prefix) != target.hub(kNotificationPrefix)
             ? target.hub(kNotificationPrefix)
             : nullptr;
}

/// Sends the first unasked name to its hub, with all others of that hub. The hub is looked up only
/// now, because a reload may have replaced it while an earlier hub was being asked.
void RespSubscriber::ask_next() {
  const auto hub_of = [this](std::string_view name) {
    return client_.target().hub(beginning_of(kind_, name));
  };
  SubscriptionHub* const hub = hub_of(unasked_.front());
  if (hub == nullptr) {
    on_subscribed(std::string("-").append(kNoHubError).append("\r\n"));
    return;
  }
  std::vector<std::string> asked;
  for (std::string& name : std::exchange(unasked_, {})) {
    (hub_of(name) == hub ? asked : unasked_).push_back(std::move(name));
  }
  const std::vector<std::string_view> names(asked.begin(), asked.end());
  hub->subscribe(subscriber_at(*hub), kind_, names);
}

void RespSubscriber::on_joined(const call::Channel& channel) {
  awaited_charge_.remove(subscription_bytes(channel.name));
  recharge(channel.name);
  ReplyWriter writer(version_, joined_);
  writer.push(3);
  writer.bulk(kJoined[static_cast<std::size_t>(channel.kind)]);
  writer.bulk(channel.name);
  writer.integer(static_cast<std::int64_t>(told_count(channel.kind)));
}

void RespSubscriber::on_subscribed(std::string_view error) {
  // Subscriptions that succeeded before a hub refused stay in force, so they are confirmed.
  std::string text = std::exchange(joined_, {});
  // Libraries repeat a subscription after a lost connection, but never after an error.
  const call::FailureKind cause = call::remote_failure_of(error).kind;
  const bool is_outage = cause == call::FailureKind::Down || cause == call::FailureKind::Timeout;
  text.append(is_outage ? "" : error);
  if (session_.is_open() && !text.empty()) {
    session_.replies().write(text);
  }
  publish_counts();
  if (error.empty() && !unasked_.empty()) {
    // The next hub may be a route's view of this one, which must not be called from its callback.
    client_.loop().defer(ask_task_);
    return;
  }
  unasked_.clear();
  is_waiting_ = false;
  awaited_charge_.set(0);
  session_.unhold(SessionPort::kHub);
  if (is_outage) {
    session_.end();
  }
}

void RespSubscriber::unsubscribe(ChannelKind kind, Names names, std::string& text) {
  std::vector<std::string> all;  // Copies, as a channel may be freed with its last subscriber.
  if (names.empty()) {
    for (const call::Channel* const channel : channels(kind)) {
      all.push_back(channel->name);
    }
  } else {
    all.assign(names.begin(), names.end());
  }
  ReplyWriter writer(version_, text);
  for (const std::string_view name : all) {
    for (const auto& hub_subscriber : hub_subscribers_) {
      hub_subscriber->leave(kind, name);
    }
    if (notifications_ != nullptr) {
      notifications_->forget(kind, name);
    }
    recharge(name);
    write_left(kind, &name, writer);
  }
  if (count(ChannelKind::Pattern) == 0) {
    notification_subscriber_.reset();
  }
  if (all.empty()) {
    write_left(kind, nullptr, writer);
  }
  publish_counts();
}

/// `name` is null if the client had no subscription to end.
void RespSubscriber::write_left(ChannelKind kind, const std::string_view* name,
                                ReplyWriter& writer) const {
  writer.push(3);
  writer.bulk(kLeft[static_cast<std::size_t>(kind)]);
  if (name == nullptr) {
    writer.null();
  } else {
    writer.bulk(*name);
  }
  writer.integer(static_cast<std::int64_t>(told_count(kind)));
}

}  // namespace kvferry::front
