#include "server/stats/stats_registry.h"

#include <algorithm>
#include <utility>

#include "server/stats/pool_counts.h"

namespace kvferry::stats {
namespace {

local::StoreCommandTotals totals_since(local::StoreCommandTotals now,
                                       const local::StoreCommandTotals& before) {
  for (std::size_t i = 0; i < now.size(); ++i) {
    now[i] -= std::min(now[i], before[i]);
  }
  return now;
}

}  // namespace

template <typename Entry, auto Shared>
void StatsRegistry::WeakEntries<Entry, Shared>::add(Entry entry) {
  const std::size_t at = positions_.try_emplace(entry.stats.get(), slots_.size()).first->second;
  Slot& slot = at == slots_.size() ? slots_.emplace_back() : slots_[at];
  slot.stats = entry.stats;
  slot.shared = entry.*Shared;
  entry.stats = nullptr;
  entry.*Shared = nullptr;
  slot.entry = std::move(entry);
}

template <typename Entry, auto Shared>
void StatsRegistry::WeakEntries<Entry, Shared>::drop_expired() {
  const auto is_expired = [](const Slot& slot) {
    return slot.stats.expired() || slot.shared.expired();
  };
  if (std::erase_if(slots_, is_expired) != 0) {
    positions_.clear();
    for (std::size_t i = 0; i < slots_.size(); ++i) {
      positions_[slots_[i].stats.lock().get()] = i;
    }
  }
}

template <typename Entry, auto Shared>
std::vector<Entry> StatsRegistry::WeakEntries<Entry, Shared>::lock() {
  drop_expired();
  std::vector<Entry> alive;
  alive.reserve(slots_.size());
  for (const Slot& slot : slots_) {
    Entry entry = slot.entry;
    entry.stats = slot.stats.lock();
    entry.*Shared = slot.shared.lock();
    if (entry.stats && entry.*Shared) {
      alive.push_back(std::move(entry));
    }
  }
  return alive;
}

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
  if (!entry.health->is_reported_up()) {
    return entry.health->reported_state(entry.is_ejecting);
  }
  return entry.stats->is_spared.get() != 0 || so_far == "suspect" ? "suspect" : "up";
}

void StatsRegistry::add(const ServiceEntry& entry) {
  const std::lock_guard lock(mutex_);
  services_.add(entry);
}

void StatsRegistry::add(const BackendEntry& entry) {
  const std::lock_guard lock(mutex_);
  backends_.add(entry);
}

void StatsRegistry::add(const PubsubEntry& entry) {
  const std::lock_guard lock(mutex_);
  pubsubs_.add(entry);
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
  return totals_since(sum_stores(), stores_before_);
}

void StatsRegistry::reset_store_totals() {
  const std::lock_guard lock(mutex_);
  stores_before_ = sum_stores();
  pools_before_ = sum_pools();
}

local::StoreCommandTotals StatsRegistry::sum_pools() {
  local::StoreCommandTotals totals{};
  for (const BackendEntry& backend : backends_.lock()) {
    add_pool_counts(backend.stats->outcomes, totals);
  }
  return totals;
}

local::StoreCommandTotals StatsRegistry::pool_totals() {
  const std::lock_guard lock(mutex_);
  return totals_since(sum_pools(), pools_before_);
}

bool StatsRegistry::has_store_listener() {
  return std::ranges::any_of(services(),
                             [](const ServiceEntry& entry) { return entry.pool.empty(); });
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
  return services_.lock();
}

void StatsRegistry::set_memberships(Memberships memberships) {
  const std::lock_guard lock(mutex_);
  memberships_ = std::move(memberships);
  backends_.drop_expired();  // Servers come and go even if the statistics are never read.
}

std::vector<StatsRegistry::BackendEntry> StatsRegistry::backends() {
  const std::lock_guard lock(mutex_);
  std::vector<BackendEntry> members;
  for (BackendEntry& entry : backends_.lock()) {
    if (const auto pool = memberships_.find(entry.pool); pool != memberships_.end()) {
      const auto member = pool->second.find(entry.label);
      if (member == pool->second.end()) {
        continue;
      }
      entry.membership = member->second;
    }
    members.push_back(std::move(entry));
  }
  return members;
}

std::vector<StatsRegistry::PubsubEntry> StatsRegistry::pubsubs() {
  const std::lock_guard lock(mutex_);
  return pubsubs_.lock();
}

}  // namespace kvferry::stats
