#include "proxy/pool/redis/pubsub/redis_hub.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "core/base/check.h"
#include "proxy/backend/failure_text.h"
#include "proxy/pool/redis/ring_keys.h"

namespace kvferry::pool {

using call::ChannelKind;
using call::Subscriber;

namespace {

/// The buffer for RESP3 messages is freed after use if it has grown beyond this.
constexpr std::size_t kScratchBytesKept = std::size_t{64} * 1024;

template <typename Item>
void sort_out_doubles(std::vector<Item*>& items) {
  std::ranges::sort(items);
  const auto doubles = std::ranges::unique(items);
  items.erase(doubles.begin(), doubles.end());
}

}  // namespace

RedisHub::RedisHub(const PoolContext& context, Kept& kept, const Counters& counters,
                   std::function<void()> on_idle)
    : context_(context),
      kept_(kept),
      shared_(counters.subscriptions),
      stats_(counters.stats),
      timer_(net::Timer::Callback::to<&RedisHub::on_timer>(this)),
      other_servers_timer_(net::Timer::Callback::to<&RedisHub::on_other_servers_late>(this)),
      place_timer_(net::Timer::Callback::to<&RedisHub::on_place_timer>(this)),
      on_idle_(std::move(on_idle)) {
  follow();
}

RedisHub::~RedisHub() {
  retire();
}

void RedisHub::subscribe(Subscriber& subscriber, ChannelKind kind,
                         std::span<const std::string_view> names) {
  if (is_retired_) {
    subscriber.on_subscribed(
        failure_line(nullptr, backend::Failure{.kind = call::FailureKind::Draining}));
    return;
  }
  requests_.push_back(
      Request{.subscriber = &subscriber, .channels = {}, .since = context_.loop.now()});
  const bool is_first =
      requests_by_subscriber_.emplace(&subscriber, std::prev(requests_.end())).second;
  KVF_CHECK(is_first);
  Request& request = requests_.back();
  request.channels.reserve(names.size());
  for (const std::string_view name : names) {
    request.channels.push_back(&channels_.find_or_make(kind, name));
  }
  std::string refusal;
  if (!await(request, refusal)) {
    fail(request, refusal);
  } else if (request.missing == 0) {
    finish(request);
  } else {
    arm_timer();
    if (!other_servers_timer_.is_armed()) {
      context_.loop.timers().arm(other_servers_timer_, request.since + other_servers_wait());
    }
  }
}

/// Starts subscribing to all channels of `request`. Returns false if one cannot be subscribed now,
/// with the reason in `refusal`.
bool RedisHub::await(Request& request, std::string& refusal) {
  for (Channel* const channel : request.channels) {
    if (!channel->waiting.empty() && channel->waiting.back() == &request) {
      continue;  // The request names this channel twice.
    }
    if (!channel->is_wanted()) {
      place(*channel);
    }
    channel->waiting.push_back(&request);
    if (channel->is_present) {
      continue;
    }
    ++request.missing;
    refusal = refusal_of(*channel);
    if (!refusal.empty()) {
      return false;
    }
  }
  return true;
}

/// Removes all references to the finished `request`, and returns it.
RedisHub::Request RedisHub::take(Request& request) {
  for (Channel* const channel : request.channels) {
    std::erase(channel->waiting, &request);
  }
  const auto place = requests_by_subscriber_.find(request.subscriber);
  Request taken = std::move(request);
  requests_.erase(place->second);
  requests_by_subscriber_.erase(place);
  return taken;
}

void RedisHub::finish(Request& request) {
  const Request done = take(request);
  Subscriber& subscriber = *done.subscriber;
  const bool is_new = !subscriber.hears_any();
  for (Channel* const channel : done.channels) {
    if (call::join(*channel, subscriber)) {
      const std::lock_guard lock(shared_->mutex);
      shared_->counts.join(channel->kind, channel->name);
    }
    subscriber.on_joined(*channel);
  }
  stats_->subscribers.add(is_new ? 1 : 0);
  subscriber.on_subscribed({});
}

void RedisHub::fail(Request& request, std::string_view line) {
  Request failed = take(request);
  sort_out_doubles(failed.channels);
  for (Channel* const channel : failed.channels) {
    settle(*channel);
  }
  failed.subscriber->on_subscribed(line);
}

void RedisHub::fail_all(std::vector<Request*> requests, std::string_view line) {
  sort_out_doubles(requests);
  for (Request* const request : requests) {
    fail(*request, line);
  }
}

bool RedisHub::unsubscribe(Subscriber& subscriber, ChannelKind kind, std::string_view name) {
  Channel* const channel = channels_.find(kind, name);
  if (channel == nullptr || !leave(*channel, subscriber)) {
    return false;
  }
  stats_->subscribers.sub(subscriber.hears_any() ? 0 : 1);
  return true;
}

bool RedisHub::leave(Channel& channel, Subscriber& subscriber) {
  if (!call::leave(channel, subscriber)) {
    return false;
  }
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->counts.leave(channel.kind, channel.name, channel.subscribers.empty());
  }
  settle(channel);
  return true;
}

void RedisHub::forget(Subscriber& subscriber) {
  if (const auto found = requests_by_subscriber_.find(&subscriber);
      found != requests_by_subscriber_.end()) {
    Request forgotten = take(*found->second);
    sort_out_doubles(forgotten.channels);
    for (Channel* const channel : forgotten.channels) {
      settle(*channel);
    }
  }
  if (!subscriber.hears_any()) {
    return;
  }
  for (const ChannelKind kind : call::kAllChannelKinds) {
    for (call::Channel* const channel : subscriber.channels(kind)) {
      leave(static_cast<Channel&>(*channel), subscriber);
    }
  }
  stats_->subscribers.sub(1);
}

/// Closes the sessions that subscribe to any of `channels`, so that they notice the lost messages.
void RedisHub::drop_all(const std::vector<Channel*>& channels) {
  std::vector<Subscriber*> dropped;
  for (const Channel* const channel : channels) {
    dropped.insert(dropped.end(), channel->subscribers.begin(), channel->subscribers.end());
  }
  sort_out_doubles(dropped);
  for (Subscriber* const subscriber : dropped) {
    forget(*subscriber);
    subscriber->on_dropped();
  }
}

void RedisHub::note_gap(const std::vector<Channel*>& channels) {
  if (channels.empty()) {
    return;
  }
  stats_->gaps.add(1);
  if (options().redis.on_gap == backend::OnGap::Disconnect) {
    drop_all(channels);
  }
}

std::size_t RedisHub::on_feed_message(SubscriberFeed& feed, const PushFrame& frame,
                                      std::string_view bytes) {
  const Channel* const channel = channels_.find(frame.kind, frame.name);
  stats_->messages.add(1);
  if (channel == nullptr) {
    return 1;  // The last subscriber has just left.
  }
  if (is_cluster() && is_duplicate(*channel, feed, frame)) {
    return 1;
  }
  if (const std::optional<std::uint32_t>& version_db = options().redis.version_db;
      version_db &&
      is_ring_notification(frame.kind == call::ChannelKind::Pattern ? frame.channel : frame.name,
                           bytes, *version_db)) {
    return 1;
  }
  call::MessageText message(bytes, scratch_);
  const std::size_t count = call::deliver(*channel, message);
  stats_->deliveries.add(count);
  if (scratch_.capacity() > kScratchBytesKept) [[unlikely]] {
    std::string().swap(scratch_);
  }
  return count + 1;
}

void RedisHub::on_tap_present(Tap& tap) {
  channel_of(tap).setbacks = 0;
  if (!std::exchange(tap.is_counted, true) && channel_of(tap).counted_taps++ == 0) {
    const std::lock_guard lock(shared_->mutex);
    shared_->counts.tap(tap.channel.kind, tap.channel.name);
  }
  look_at(channel_of(tap));
}

void RedisHub::uncount(Tap& tap) {
  if (std::exchange(tap.is_counted, false) && --channel_of(tap).counted_taps == 0) {
    const std::lock_guard lock(shared_->mutex);
    shared_->counts.untap(tap.channel.kind, tap.channel.name);
  }
}

void RedisHub::on_tap_absent(Tap& tap) {
  Channel& channel = channel_of(tap);
  uncount(tap);
  look_at(channel);
  settle(channel);
}

void RedisHub::on_tap_refused(Tap& tap, std::string_view error) {
  Channel& channel = channel_of(tap);
  if (is_cluster() && follow_refusal(tap, error)) {
    return;
  }
  if (!tap.is_required) {
    tap.is_awaited = false;
    look_at(channel);
    return;
  }
  const std::vector<Request*> requests = channel.waiting;
  // The existing subscribers are dropped too, because the server refuses to renew their
  // subscription.
  const std::vector<Subscriber*> subscribers = channel.subscribers;
  if (requests.empty() && subscribers.empty()) {
    settle(channel);
    return;
  }
  fail_all(requests, std::string(error) + "\r\n");
  for (Subscriber* const subscriber : subscribers) {
    forget(*subscriber);
    subscriber->on_dropped();
  }
}

void RedisHub::on_feed_lost(SubscriberFeed& feed, const backend::Failure& failure) {
  std::vector<Channel*> owned;
  std::vector<Channel*> others;
  std::vector<Channel*> heard;  // The channels whose subscribers miss messages from now on.
  std::vector<Request*> requests;
  for (Tap* tap = feed.taps().front(); tap != nullptr; tap = feed.taps().next(*tap)) {
    Channel& channel = channel_of(*tap);
    const bool was_silent =
        is_cluster() && !tap->is_required && channel.kind != ChannelKind::Pattern;
    if (tap->is_counted && !channel.subscribers.empty() && !was_silent) {
      heard.push_back(&channel);
    }
    (tap->is_required ? owned : others).push_back(&channel);
    tap->is_awaited = false;
    if (tap->is_required && can_roam(channel)) {
      place_later(channel);
    } else if (tap->is_required && !feed.awaits_return()) {
      requests.insert(requests.end(), channel.waiting.begin(), channel.waiting.end());
    }
    uncount(*tap);
  }
  // Update the channels that this server owns first. The others may become present now, which must
  // not complete a request that also names an owned one.
  owned.insert(owned.end(), others.begin(), others.end());
  for (Channel* const channel : owned) {
    look_at(*channel);
  }
  // The calls below may destroy channels.
  fail_all(std::move(requests), failure_line(&feed, failure));
  note_gap(heard);
  for (Tap* tap = feed.taps().front(); tap != nullptr;) {
    Tap* const next = feed.taps().next(*tap);
    settle(channel_of(*tap));  // The channel has no other tap on this feed, so `next` stays valid.
    tap = next;
  }
}

/// Returns why `channel` cannot become present now, or an empty text if it is worth waiting for.
std::string RedisHub::refusal_of(const Channel& channel) const {
  bool has_home = false;
  for (const auto& tap : channel.taps) {
    has_home = has_home || tap->is_required;
    const auto refusal = tap->is_required && tap->phase != Tap::Phase::Present
                             ? tap->feed.refusal()
                             : std::optional<backend::Failure>();
    if (refusal) {
      return failure_line(&tap->feed, *refusal);
    }
  }
  return has_home ? std::string()
                  : failure_line(nullptr, backend::Failure{.kind = call::FailureKind::Down});
}

std::string RedisHub::failure_line(const SubscriberFeed* feed,
                                   const backend::Failure& failure) const {
  return backend::failure_line(
      options(), feed == nullptr ? std::string() : feed->backend().server().label, failure);
}

void RedisHub::arm_timer() {
  const auto timeout = options().timeout;
  if (timeout && !requests_.empty() && !timer_.is_armed()) {
    context_.loop.timers().arm(timer_, requests_.front().since + *timeout);
  }
}

base::Millis RedisHub::other_servers_wait() const {
  const auto timeout = options().timeout;
  return timeout ? std::min(kOtherServersWait, *timeout / 2) : kOtherServersWait;
}

/// Lets overdue requests complete without the servers that do not own their channels.
void RedisHub::on_other_servers_late() {
  std::vector<Channel*> channels;
  for (const Request& request : requests_) {
    const base::SteadyTime deadline = request.since + other_servers_wait();
    if (deadline > context_.loop.now()) {
      context_.loop.timers().arm(other_servers_timer_, deadline);
      break;
    }
    channels.insert(channels.end(), request.channels.begin(), request.channels.end());
  }
  for (Channel* const channel : channels) {
    for (const auto& tap : channel->taps) {
      tap->is_awaited = false;
    }
    look_at(*channel);
  }
}

void RedisHub::on_timer() {
  const base::SteadyTime now = context_.loop.now();
  const backend::Failure failure{.kind = call::FailureKind::Timeout, .may_have_run = true};
  const auto timeout = options().timeout;
  while (!requests_.empty() && timeout && requests_.front().since + *timeout <= now) {
    fail(requests_.front(), failure_line(nullptr, failure));
  }
  arm_timer();
}

}  // namespace kvferry::pool
