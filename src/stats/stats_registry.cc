#include "stats/stats_registry.h"

#include <algorithm>
#include <utility>

#include "stats/pool_counts.h"

namespace kvferry::stats {
namespace {

using EntryPositions = std::unordered_map<const void*, std::size_t>;

template <typename Weak>
void add_or_renew(std::vector<Weak>& entries, EntryPositions& positions, Weak entry) {
  const auto [position, is_new] = positions.try_emplace(entry.stats.lock().get(), entries.size());
  if (is_new) {
    entries.push_back(std::move(entry));
  } else {
    entries[position->second] = std::move(entry);
  }
}

template <typename Weak, typename IsExpired>
void drop_expired(std::vector<Weak>& entries, EntryPositions& positions, IsExpired is_expired) {
  if (std::erase_if(entries, is_expired) == 0) {
    return;
  }
  positions.clear();
  for (std::size_t i = 0; i < entries.size(); ++i) {
    positions[entries[i].stats.lock().get()] = i;
  }
}

}  // namespace

std::string_view StatsRegistry::state_of(const BackendEntry& entry,
                                         std::string_view so_far) noexcept {
  using Order = backend::BackendHealth::Order;
  switch (entry.health->order()) {
    case Order::Drain:
      return "draining";
    case Order::Out:
      return "forced_down";
    case Order::None:
      break;
  }
  if (entry.health->is_down()) {
    return entry.is_ejecting ? "ejected" : "down";
  }
  return entry.stats->is_spared.get() != 0 || so_far == "suspect" ? "suspect" : "up";
}

void StatsRegistry::add(const ServiceEntry& entry) {
  const std::lock_guard lock(mutex_);
  add_or_renew(services_, service_positions_,
               WeakService{.pool = entry.pool, .address = entry.address, .stats = entry.stats});
}

void StatsRegistry::add(const BackendEntry& entry) {
  const std::lock_guard lock(mutex_);
  WeakBackend weak{.pool = entry.pool,
                   .label = entry.label,
                   .address = entry.address,
                   .is_ejecting = entry.is_ejecting,
                   .health = entry.health,
                   .stats = entry.stats};
  add_or_renew(backends_, backend_positions_, std::move(weak));
}

void StatsRegistry::add(const PubsubEntry& entry) {
  const std::lock_guard lock(mutex_);
  add_or_renew(pubsubs_, pubsub_positions_,
               WeakPubsub{.pool = entry.pool, .stats = entry.stats, .counts = entry.counts});
}

void StatsRegistry::add(const local::StoreCommandStats& stats) {
  const std::lock_guard lock(mutex_);
  stores_.push_back(&stats);
}

void StatsRegistry::remove(const local::StoreCommandStats& stats) {
  const std::lock_guard lock(mutex_);
  std::erase(stores_, &stats);
}

local::StoreCommandTotals StatsRegistry::sum_stores() const {
  local::StoreCommandTotals totals{};
  for (const local::StoreCommandStats* stats : stores_) {
    stats->add_to(totals);
  }
  return totals;
}

local::StoreCommandTotals StatsRegistry::store_totals() {
  const std::lock_guard lock(mutex_);
  local::StoreCommandTotals totals = sum_stores();
  for (std::size_t i = 0; i < totals.size(); ++i) {
    totals[i] -= std::min(totals[i], stores_before_[i]);
  }
  return totals;
}

void StatsRegistry::reset_store_totals() {
  const std::lock_guard lock(mutex_);
  stores_before_ = sum_stores();
  pools_before_ = sum_pools();
}

local::StoreCommandTotals StatsRegistry::sum_pools() const {
  local::StoreCommandTotals totals{};
  for (const WeakBackend& backend : backends_) {
    if (const auto stats = backend.stats.lock()) {
      add_pool_counts(stats->outcomes, totals);
    }
  }
  return totals;
}

local::StoreCommandTotals StatsRegistry::pool_totals() {
  const std::lock_guard lock(mutex_);
  local::StoreCommandTotals totals = sum_pools();
  for (std::size_t i = 0; i < totals.size(); ++i) {
    totals[i] -= std::min(totals[i], pools_before_[i]);
  }
  return totals;
}

bool StatsRegistry::has_store_listener() {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(services_, [](const WeakService& service) {
    return service.pool.empty() && !service.stats.expired();
  });
}

void StatsRegistry::set_route_counters(RouteCounters counters) {
  const std::lock_guard lock(mutex_);
  route_counters_ = std::move(counters);
}

std::map<std::string, std::uint64_t> StatsRegistry::route_counts() {
  const std::lock_guard lock(mutex_);
  std::map<std::string, std::uint64_t> counts;
  for (const auto& [name, counter] : route_counters_) {
    counts[name] = counter->sum();
  }
  return counts;
}

std::vector<StatsRegistry::ServiceEntry> StatsRegistry::services() {
  const std::lock_guard lock(mutex_);
  drop_expired(services_, service_positions_,
               [](const WeakService& weak) { return weak.stats.expired(); });
  std::vector<ServiceEntry> alive;
  for (const WeakService& weak : services_) {
    if (auto stats = weak.stats.lock()) {
      alive.push_back(
          ServiceEntry{.pool = weak.pool, .address = weak.address, .stats = std::move(stats)});
    }
  }
  return alive;
}

void StatsRegistry::drop_expired_backends() {
  drop_expired(backends_, backend_positions_, [](const WeakBackend& weak) {
    return weak.stats.expired() || weak.health.expired();
  });
}

void StatsRegistry::set_memberships(Memberships memberships) {
  const std::lock_guard lock(mutex_);
  memberships_ = std::move(memberships);
  drop_expired_backends();  // Servers also come and go while nobody reads the statistics.
}

std::vector<StatsRegistry::BackendEntry> StatsRegistry::backends() {
  const std::lock_guard lock(mutex_);
  drop_expired_backends();
  std::vector<BackendEntry> alive;
  for (const WeakBackend& weak : backends_) {
    BackendEntry entry{.pool = weak.pool,
                       .label = weak.label,
                       .address = weak.address,
                       .is_ejecting = weak.is_ejecting,
                       .health = weak.health.lock(),
                       .stats = weak.stats.lock()};
    if (const auto pool = memberships_.find(weak.pool); pool != memberships_.end()) {
      const auto member = pool->second.find(weak.label);
      if (member == pool->second.end()) {
        continue;
      }
      entry.membership = member->second;
    }
    if (entry.stats && entry.health) {
      alive.push_back(std::move(entry));
    }
  }
  return alive;
}

std::vector<StatsRegistry::PubsubEntry> StatsRegistry::pubsubs() {
  const std::lock_guard lock(mutex_);
  drop_expired(pubsubs_, pubsub_positions_,
               [](const WeakPubsub& weak) { return weak.stats.expired(); });
  std::vector<PubsubEntry> alive;
  for (const WeakPubsub& weak : pubsubs_) {
    auto stats = weak.stats.lock();
    auto counts = weak.counts.lock();
    if (stats && counts) {
      alive.push_back(
          PubsubEntry{.pool = weak.pool, .stats = std::move(stats), .counts = std::move(counts)});
    }
  }
  return alive;
}

}  // namespace kvferry::stats
