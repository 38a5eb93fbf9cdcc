#include "proxy/pool/redis/pubsub/redis_hubs.h"

#include <utility>

#include "proxy/backend/failure_text.h"

namespace kvferry::pool {
namespace {

constexpr backend::Failure kTooManySubscribers{
    .kind = call::FailureKind::Overload,
    .detail = "too many subscribers; raise max_pins, or set subscriber_connections: shared"};

}  // namespace

RedisHubs::RedisHubs(const PoolContext& context, RedisHub::Kept& kept)
    : context_(context),
      kept_(kept),
      counters_{.subscriptions = kept.snapshot().subscriptions != nullptr
                                     ? kept.snapshot().subscriptions
                                     : std::make_shared<pubsub::SharedSubscriptionCounts>(),
                .stats = std::make_shared<pubsub::PubsubStats>()},
      shared_hub_(context, kept, counters_),
      reap_task_(net::Task::Callback::to<&RedisHubs::reap>(this)) {}

RedisHubs::~RedisHubs() {
  retire();
}

RedisHub& RedisHubs::hub_of(const call::Subscriber& subscriber) {
  const auto found = dedicated_.find(&subscriber);
  return found == dedicated_.end() ? shared_hub_ : *found->second;
}

void RedisHubs::add_dedicated(const call::Subscriber& subscriber) {
  dedicated_[&subscriber] =
      std::make_unique<RedisHub>(context_, kept_, counters_, [this, key = &subscriber] {
        idle_.push_back(key);
        context_.loop.defer(reap_task_);
      });
}

void RedisHubs::subscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                          std::span<const std::string_view> names) {
  const bool wants_dedicated =
      kept_.options().redis.subscriber_connections == backend::SubscriberConnections::Dedicated;
  if (wants_dedicated && !is_retired_ && !subscriber.hears_any() &&
      !dedicated_.contains(&subscriber)) {
    if (dedicated_.size() >= kept_.options().redis.max_pins) {
      subscriber.on_subscribed(backend::failure_line(kept_.options(), {}, kTooManySubscribers));
      return;
    }
    add_dedicated(subscriber);
  }
  hub_of(subscriber).subscribe(subscriber, kind, names);
}

bool RedisHubs::unsubscribe(call::Subscriber& subscriber, call::ChannelKind kind,
                            std::string_view name) {
  return hub_of(subscriber).unsubscribe(subscriber, kind, name);
}

void RedisHubs::forget(call::Subscriber& subscriber) {
  hub_of(subscriber).forget(subscriber);
}

void RedisHubs::follow() {
  shared_hub_.follow();
  for (const auto& [subscriber, hub] : dedicated_) {
    hub->follow();
  }
}

void RedisHubs::retire() {
  is_retired_ = true;
  shared_hub_.retire();
  for (const auto& [subscriber, hub] : dedicated_) {
    hub->retire();
  }
  dedicated_.clear();
  reap_task_.cancel();
}

void RedisHubs::reap() {
  for (const call::Subscriber* const key : std::exchange(idle_, {})) {
    const auto found = dedicated_.find(key);
    if (found != dedicated_.end() && found->second->is_idle()) {
      dedicated_.erase(found);
    }
  }
}

}  // namespace kvferry::pool
