#include "proxy/pool/redis/tracking/redis_tracking.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "core/base/check.h"
#include "proxy/backend/failure_text.h"
#include "proxy/pool/redis/ring_keys.h"

namespace kvferry::pool {

namespace {

/// Returns whether ASK can lead to a server that owns no slots. That is true of every node of a
/// cluster that is not known to be a working replica.
bool may_be_asked(const PoolSnapshot& snapshot, std::size_t server) {
  return snapshot.options.topology.kind == backend::TopologyKind::Cluster &&
         std::ranges::none_of(snapshot.shards, [server](const SnapshotShard& shard) {
           return std::ranges::find(shard.replicas, server) != shard.replicas.end();
         });
}

}  // namespace

RedisTracking::RedisTracking(const PoolContext& context,
                             std::shared_ptr<const PoolSnapshot> snapshot, TrackingCounts& counts)
    : loop_(context.loop),
      events_(context.events),
      snapshot_(std::move(snapshot)),
      counts_(counts),
      keys_(base::Delegate<bool(ListenerId)>::to<&RedisTracking::is_present>(this)),
      linger_timer_(net::Timer::Callback::to<&RedisTracking::stop>(this)) {}

RedisTracking::~RedisTracking() {
  retire();
}

void RedisTracking::follow(std::shared_ptr<const PoolSnapshot> snapshot) {
  const bool has_new_placement = snapshot->placement != snapshot_->placement;
  snapshot_ = std::move(snapshot);
  if (phase_ != Phase::Starting && phase_ != Phase::Running) {
    return;
  }
  if (update_feeds() || has_new_placement) {
    report_all();
  }
  evict_excess();
  update_status();
}

void RedisTracking::retire() {
  stop();
  phase_ = Phase::Retired;
  listeners_of_all_.clear();
  for (const auto& [id, listener] : std::exchange(listeners_, {})) {
    listener->on_source_gone();
  }
}

void RedisTracking::stop() {
  phase_ = Phase::Off;
  linger_timer_.cancel();
  feeds_.clear();
  refusal_.clear();
  keys_.clear();
  publish_size();
}

std::string_view RedisTracking::list_sources(std::vector<call::ReachedSource>& sources) {
  if (phase_ == Phase::Retired) {
    return "UNAVAIL kvferry: this pool no longer exists";
  }
  sources.push_back({.source = this});
  return {};
}

RedisTracking::ListenerId RedisTracking::join(call::ChangeListener& listener,
                                              call::WatchScope scope) {
  KVF_CHECK(phase_ != Phase::Retired);
  linger_timer_.cancel();
  if (phase_ == Phase::Off) {
    update_feeds();
    phase_ = feeds_.empty() ? Phase::Running : Phase::Starting;
  }
  const ListenerId id = ++last_id_;
  listeners_.emplace(id, &listener);
  if (scope == call::WatchScope::AllKeys) {
    listeners_of_all_.emplace(id, &listener);
  }
  return id;
}

void RedisTracking::leave(ListenerId id) {
  listeners_.erase(id);
  listeners_of_all_.erase(id);
  if (listeners_.empty()) {
    keys_.clear();
    publish_size();
    loop_.timers().arm(linger_timer_, loop_.now() + kTrackingLinger);
  }
}

bool RedisTracking::watch(ListenerId id, std::string_view key) {
  if (is_hidden(key) || !is_covered(key)) {
    return false;
  }
  if (!listeners_of_all_.contains(id)) {
    keys_.add(key, id);
    evict_excess();
  }
  return true;
}

bool RedisTracking::unwatch(ListenerId id, std::string_view key) {
  const bool was_watched = keys_.remove(key, id);
  publish_size();
  return was_watched;
}

bool RedisTracking::is_hidden(std::string_view key) const {
  return snapshot_->options.redis.version_db && may_be_ring_key(key);
}

bool RedisTracking::is_covered(std::string_view key) {
  const placement::Placement& placement = *snapshot_->placement;
  if (!placement.is_stable()) {
    return std::ranges::all_of(feeds_, [](const auto& feed) { return feed->is_up(); });
  }
  std::uint64_t unused_random_state = 1;
  const std::uint32_t shard = placement.select(key, unused_random_state);
  return shard < feeds_.size() && feeds_[shard]->is_up();
}

/// Makes the feeds match the snapshot. Returns whether any position has another feed now.
bool RedisTracking::update_feeds() {
  auto before = std::exchange(feeds_, {});
  bool has_changed = false;
  for (std::size_t i = 0; i < snapshot_->options.servers.size(); ++i) {
    if (i >= snapshot_->shard_count() && !may_be_asked(*snapshot_, i)) {
      continue;
    }
    const auto kept = std::ranges::find_if(
        before, [&](const auto& feed) { return feed != nullptr && feed->try_keep(*snapshot_, i); });
    if (kept == before.end()) {
      has_changed = true;
      InvalidationFeed::Host& host = *this;
      feeds_.push_back(std::make_unique<InvalidationFeed>(host, loop_, *snapshot_, i));
    } else {
      has_changed = has_changed || std::cmp_not_equal(kept - before.begin(), feeds_.size());
      feeds_.push_back(std::move(*kept));
    }
  }
  return has_changed || before.size() != feeds_.size();
}

/// Updates `refusal_` from the feeds, and ends the Starting phase once each has tried to connect.
void RedisTracking::update_status() {
  const auto refused =
      std::ranges::find_if(feeds_, [](const auto& feed) { return !feed->refusal().empty(); });
  if (refused == feeds_.end()) {
    refusal_.clear();
  } else if (refusal_.empty()) {
    refusal_ =
        "ERR kvferry: a server refuses HELLO 3 or CLIENT TRACKING ON BCAST, which need Redis 6 or "
        "later and the permission of the pool's user: " +
        (*refused)->refusal();
    events_.on_backend_failure(
        snapshot_->options, (*refused)->server(),
        backend::handshake_failure(backend::GreetingRefusal::Version,
                                   "no CLIENT TRACKING: " + (*refused)->refusal()));
  }
  const auto has_tried = [](const auto& feed) { return feed->has_tried(); };
  if (phase_ == Phase::Starting && std::ranges::all_of(feeds_, has_tried)) {
    phase_ = Phase::Running;
    for (const auto& [id, listener] : listeners_) {
      listener->on_source_started();
    }
  }
}

void RedisTracking::on_feed_attempt(InvalidationFeed& feed) {
  if (feed.is_up() && phase_ == Phase::Running) {
    report_all();  // The server's changes went unreported until now.
  }
  update_status();
}

void RedisTracking::on_feed_keys(std::span<const std::string_view> keys) {
  std::uint64_t reports = 0;
  for (const std::string_view key : keys) {
    if (is_hidden(key)) {
      continue;
    }
    reports += listeners_of_all_.size() + report(key, keys_.take(key));
    for (const auto& [id, listener] : listeners_of_all_) {
      listener->on_key_changed(key);
    }
  }
  if (reports != 0) {
    counts_.changed.fetch_add(reports, std::memory_order_relaxed);
  }
  publish_size();
}

void RedisTracking::evict_excess() {
  const std::size_t keys_max = snapshot_->options.redis.tracking_table_keys;
  while (keys_.size() > keys_max || keys_.bytes() > keys_max * kTrackedBytesPerKey) {
    const WatchedKeys::Entry oldest = keys_.take_oldest();
    counts_.evicted.fetch_add(report(oldest.key, oldest.ids), std::memory_order_relaxed);
  }
  publish_size();
}

/// Returns how many of the listeners still exist.
std::uint64_t RedisTracking::report(std::string_view key, std::span<const ListenerId> ids) {
  std::uint64_t reports = 0;
  for (const ListenerId id : ids) {
    if (const auto found = listeners_.find(id); found != listeners_.end()) {
      found->second->on_key_changed(key);
      ++reports;
    }
  }
  return reports;
}

void RedisTracking::report_all() {
  keys_.clear();
  publish_size();
  counts_.reset.fetch_add(listeners_.size(), std::memory_order_relaxed);
  for (const auto& [id, listener] : listeners_) {
    listener->on_all_changed();
  }
}

void RedisTracking::publish_size() {
  if (const std::size_t items = keys_.id_count(); items != published_items_) {
    counts_.items.fetch_add(items - std::exchange(published_items_, items),
                            std::memory_order_relaxed);
  }
  if (const std::size_t size = keys_.size(); size != published_size_) {
    // The unsigned difference wraps around when the table has shrunk, and so does the sum.
    counts_.keys.fetch_add(size - std::exchange(published_size_, size), std::memory_order_relaxed);
  }
}

}  // namespace kvferry::pool
