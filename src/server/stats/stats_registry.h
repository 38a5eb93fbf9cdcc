// StatsRegistry: the list of all workers' counters, from which the statistics are summed.
//
// Lifetime: The registry holds counters weakly, so those of a removed backend or a closed listener
//           disappear when their worker releases them.
// Threads:  Any thread may call it. A lock guards the list, never the counters, and forwarding a
//           request does not take it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <type_traits>
#include <unordered_map>
#include <vector>

#include "core/pubsub/pubsub_stats.h"
#include "core/pubsub/subscription_counts.h"
#include "proxy/backend/health.h"
#include "proxy/backend/options.h"
#include "proxy/backend/stats.h"
#include "proxy/front/service_stats.h"
#include "server/stats/route_counter.h"
#include "store/local/store_command_stats.h"

namespace kvferry::backend {
class DeleteLog;
}  // namespace kvferry::backend

namespace kvferry::pool {
struct RedisShared;
}  // namespace kvferry::pool

namespace kvferry::stats {

class StatsRegistry {
 public:
  struct ServiceEntry {
    std::string pool;  // Empty for the embedded store.
    std::string address;
    std::shared_ptr<const front::ServiceStats> stats;
  };
  /// The part that a backend plays in a pool with a topology source. It is empty in other pools.
  struct Membership {
    std::string role{};  // primary, replica or spare.
    std::string shard{};
    std::string zone{};
  };
  /// The current members of those pools, by pool and label.
  using Memberships = std::map<std::string, std::unordered_map<std::string, Membership>>;

  struct BackendEntry {
    std::string pool;
    std::string label;
    std::string address;
    bool is_ejecting = false;  // The pool takes backends that are down out of its placement.
    std::shared_ptr<const backend::BackendHealth> health;
    std::shared_ptr<const backend::BackendStats> stats;
    std::weak_ptr<const backend::DeleteLog> delete_log{};
    Membership membership{};  // backends() fills it in.
  };

  /// Returns up, down, ejected, draining or forced_down, or "suspect" if the circuit breaker of any
  /// worker is open. `so_far` is the result for the other workers' entries.
  static std::string_view state_of(const BackendEntry& entry, std::string_view so_far) noexcept;
  /// One worker's counters for one pool. All workers of the pool share `counts`.
  struct PubsubEntry {
    std::string pool;  // Empty for the embedded store.
    std::shared_ptr<const pubsub::PubsubStats> stats;
    std::shared_ptr<pubsub::SharedSubscriptionCounts> counts;
    std::shared_ptr<const pool::RedisShared> redis{};  // All workers share it. The store has none.
  };

  /// Adding the same counters again only updates the other members of their entry.
  void add(const ServiceEntry& entry);
  void add(const BackendEntry& entry);
  void add(const PubsubEntry& entry);
  /// Adds one worker's counters for the embedded store. Remove them before they are destroyed.
  void add(const local::StoreCommandStats& stats);
  void remove(const local::StoreCommandStats& stats);
  /// Returns the sums since the start or the last reset.
  local::StoreCommandTotals store_totals();
  /// Returns the same for the keys that pools have sent to their memcached backends.
  local::StoreCommandTotals pool_totals();
  /// Resets both.
  void reset_store_totals();
  bool has_store_listener();

  /// Replaces the counters of the native routes.
  void set_route_counters(RouteCounters counters);
  std::map<std::string, std::uint64_t> route_counts();

  /// From now on, backends() omits the servers that have left these pools, although workers may
  /// still hold their counters.
  void set_memberships(Memberships memberships);

  /// These return the live entries, in the order in which they were added.
  std::vector<ServiceEntry> services();
  std::vector<BackendEntry> backends();
  std::vector<PubsubEntry> pubsubs();

 private:
  /// A list of entries that keeps neither their `stats` nor their member `Shared` alive.
  template <typename Entry, auto Shared = &Entry::stats>
  class WeakEntries {
   public:
    void add(Entry entry);
    void drop_expired();
    /// Returns the entries whose pointers are still alive.
    std::vector<Entry> lock();

   private:
    struct Slot {
      Entry entry;  // Its two pointers are null.
      typename decltype(Entry::stats)::weak_type stats;
      typename std::remove_reference_t<decltype(Entry().*Shared)>::weak_type shared;
    };
    std::vector<Slot> slots_;
    // Workers update thousands of entries for one plan, so they must not search.
    std::unordered_map<const void*, std::size_t> positions_;  // By the address of the counters.
  };

  local::StoreCommandTotals sum_stores() const;
  local::StoreCommandTotals sum_pools();

  std::mutex mutex_;
  WeakEntries<ServiceEntry> services_;
  WeakEntries<BackendEntry, &BackendEntry::health> backends_;
  WeakEntries<PubsubEntry, &PubsubEntry::counts> pubsubs_;
  RouteCounters route_counters_;
  Memberships memberships_;
  std::vector<const local::StoreCommandStats*> stores_;
  // Only workers write their counters, so a reset records the sums that later reads subtract.
  local::StoreCommandTotals stores_before_{};
  local::StoreCommandTotals pools_before_{};
};

}  // namespace kvferry::stats
