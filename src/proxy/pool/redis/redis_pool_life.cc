// RedisPool: its construction, its updates to new snapshots, and its shutdown.
#include <memory>
#include <utility>
#include <vector>

#include "proxy/pool/redis/redis_keyspace.h"
#include "proxy/pool/redis/redis_logins.h"
#include "proxy/pool/redis/redis_pool.h"
#include "proxy/pool/redis/tracking/redis_tracking.h"

namespace kvferry::pool {

RedisPool::RedisPool(const PoolContext& context, std::shared_ptr<const PoolSnapshot> snapshot)
    : context_(context),
      shared_(snapshot->redis != nullptr ? snapshot->redis : std::make_shared<RedisShared>()),
      redirector_(context,
                  {.kept = kept_, .scripts = scripts_, .reads = reads_, .dispatcher = *this},
                  shared_->counts),
      kept_(context, std::move(snapshot), &redirector_,
            KeptBackends<RedisBackend>::MayDestroy::to<&Redirector::is_idle>(&redirector_)),
      placer_(kept_),
      hub_(context, kept_),
      tracking_(
          std::make_unique<RedisTracking>(context, kept_.shared_snapshot(), shared_->tracking)),
      gutter_(context_),
      splits_(context_, kept_, shared_->counts, gutter_, reads_),
      scripts_(context_, *shared_),
      reads_(context_, kept_, static_cast<Dispatcher&>(*this), scripts_),
      fleet_pins_(context_, kept_, *this, scripts_, reads_),
      diverted_(context, kept_.shared_snapshot(),
                {.redis = decltype(CopyDeleter::Servers::redis)::to<&RedisPool::send_to>(this)},
                {.redis = decltype(DivertedKeys::Onward::redis)::to<&RedisPool::route>(this)}) {
  redirector_.after_snapshot();
  follow_slow_lane();
  follow_auth_mode();
}

RedisPool::~RedisPool() = default;

void RedisPool::apply(std::shared_ptr<const PoolSnapshot> snapshot) {
  redirector_.before_snapshot(*snapshot);
  kept_.apply(std::move(snapshot));
  diverted_.follow();  // This precedes the slow lane, which must not take the sweep.
  reads_.follow();
  redirector_.after_snapshot();
  hub_.follow();
  fleet_pins_.follow();
  tracking_->follow(kept_.shared_snapshot());
  follow_slow_lane();
  follow_auth_mode();
  if (fleet_pins_.is_on() || has_one_shard() || !kept_.snapshot().placement->is_stable()) {
    return;
  }
  for (std::uint32_t i = 0; i < backends().size(); ++i) {
    backends()[i]->pins().drop_moved([&](std::string_view key) { return place(key) == i; });
  }
}

std::vector<std::shared_ptr<backend::BackendStats>> RedisPool::shared_stats() const {
  std::vector<std::shared_ptr<backend::BackendStats>> stats;
  stats.reserve(backends().size());
  for (const auto& backend : backends()) {
    stats.push_back(backend->shared_stats());
  }
  return stats;
}

void RedisPool::follow_slow_lane() {
  if (options().redis.slow_commands.empty() && slow_lane_ == nullptr) {
    return;  // A slow lane that is no longer wanted stays, unused, until the pool is destroyed.
  }
  auto snapshot = std::make_shared<PoolSnapshot>(kept_.snapshot());
  snapshot->options.redis.slow_commands.clear();
  snapshot->options.redis.auth_mode = backend::AuthMode::Proxy;
  snapshot->stats = shared_stats();
  if (slow_lane_ == nullptr) {
    slow_lane_ = std::make_unique<RedisPool>(context_, std::move(snapshot));
    slow_lane_->reads_.share_writes(reads_);
  } else {
    slow_lane_->apply(std::move(snapshot));
  }
}

void RedisPool::set_gutter(call::Target* gutter) {
  gutter_.lead_to(gutter, options().gutter.ttl);
  if (slow_lane_ != nullptr) {
    slow_lane_->set_gutter(gutter);
  }
}

void RedisPool::set_stand_ins(const std::vector<StandIn>& stand_ins) {
  diverted_.set_stand_ins(stand_ins);
  if (slow_lane_ != nullptr) {
    slow_lane_->set_stand_ins(stand_ins);
  }
}

/// Applies `auth_mode`, and moves the logged-in users' connections to the current backends.
void RedisPool::follow_auth_mode() {
  if (options().redis.auth_mode == backend::AuthMode::Proxy) {
    if (logins_ != nullptr) {
      logins_->retire();
    }
    return;
  }
  RedisLogins::Stats stats = shared_stats();
  if (logins_ == nullptr) {
    logins_ = std::make_unique<RedisLogins>(context_, kept_.shared_snapshot(), std::move(stats));
  } else {
    logins_->follow(kept_.shared_snapshot(), std::move(stats));
  }
}

call::RedisLogins* RedisPool::logins() const {
  return options().redis.auth_mode == backend::AuthMode::Proxy ? nullptr : logins_.get();
}

std::string_view RedisPool::list_sources(std::vector<call::ReachedSource>& sources) {
  return tracking_->list_sources(sources);
}

void RedisPool::count_keys(std::function<void(std::string_view lines)> done) {
  sum_keyspaces(context_, kept_, std::move(done));
}

void RedisPool::retire() {
  diverted_.retire();
  hub_.retire();
  fleet_pins_.retire();
  tracking_->retire();
  kept_.retire();
  if (slow_lane_ != nullptr) {
    slow_lane_->retire();
  }
  if (logins_ != nullptr) {
    logins_->retire();
  }
}

void RedisPool::shut() {
  diverted_.retire();
  hub_.retire();
  fleet_pins_.retire();
  redirector_.shut();
  tracking_->retire();
  kept_.shut();
  if (slow_lane_ != nullptr) {
    slow_lane_->shut();
  }
  if (logins_ != nullptr) {
    logins_->shut();
  }
}

bool RedisPool::is_drained() const {
  return kept_.is_drained() && redirector_.is_idle() && reads_.is_drained() &&
         fleet_pins_.is_drained() && (slow_lane_ == nullptr || slow_lane_->is_drained()) &&
         (logins_ == nullptr || logins_->is_drained());
}

bool RedisPool::is_idle() const {
  return is_drained() && hub_.is_idle() && tracking_->is_idle();
}

// NOLINTNEXTLINE(readability-make-member-function-const): it changes the pool's backends
void RedisPool::rest() {
  for (const auto& backend : backends()) {
    backend->rest();
  }
}

void RedisPool::run_maintenance() {
  if (slow_lane_ != nullptr) {
    slow_lane_->add_house();
  }
  if (logins_ != nullptr) {
    logins_->run_maintenance();
  }
}

// NOLINTNEXTLINE(readability-make-member-function-const): it changes the pool's backends
void RedisPool::add_house() {
  for (const auto& backend : backends()) {
    backend->run_maintenance(RedisBackend::Counting::BesideOthers);
  }
}

}  // namespace kvferry::pool
