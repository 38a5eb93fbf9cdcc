// StatsRegistry: where workers announce their counters, and whoever wants sums finds them.
//
// Counters are held weakly: what a worker has let go of (a removed backend, a closed listener)
// leaves by itself. Threads: any; a lock guards the list, never the counters. Used when something
// is made and when somebody looks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "backend/health.h"
#include "backend/options.h"
#include "backend/stats.h"
#include "front/service_stats.h"
#include "local/store_command_stats.h"
#include "pubsub/pubsub_stats.h"
#include "pubsub/subscription_counts.h"
#include "stats/route_counter.h"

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
    Membership membership{};  // backends() fills it in.
  };

  /// up, down, ejected (its keys are elsewhere), draining, forced_down: as operators read it.
  /// "suspect" when the breaker of any worker spares it: `so_far` is what other workers' entries
  /// gave.
  static std::string_view state_of(const BackendEntry& entry, std::string_view so_far) noexcept;
  /// Messages of one pool on one worker; who hears them is known for all workers together.
  struct PubsubEntry {
    std::string pool;  // Empty for the embedded store.
    std::shared_ptr<const pubsub::PubsubStats> stats;
    std::shared_ptr<pubsub::SharedSubscriptionCounts> counts;
  };

  /// Adding the same counters again, of any of these three, only renews what is said about them.
  void add(const ServiceEntry& entry);
  void add(const BackendEntry& entry);
  void add(const PubsubEntry& entry);
  /// Counters of one worker's way to the embedded store; it removes them before they go.
  void add(const local::StoreCommandStats& stats);
  void remove(const local::StoreCommandStats& stats);
  /// Since the start or the last reset.
  local::StoreCommandTotals store_totals();
  /// The same for the keys that pools have sent to their memcached backends.
  local::StoreCommandTotals pool_totals();
  /// Resets both.
  void reset_store_totals();
  bool has_store_listener();

  /// What native routes of YAML count, by name; of the configuration that was set last.
  void set_route_counters(RouteCounters counters);
  std::map<std::string, std::uint64_t> route_counts();

  /// From now on, backends() omits the servers that have left these pools, although workers may
  /// still hold their counters.
  void set_memberships(Memberships memberships);

  /// Everything that is alive now, in the order it was added.
  std::vector<ServiceEntry> services();
  std::vector<BackendEntry> backends();
  std::vector<PubsubEntry> pubsubs();

 private:
  struct WeakService {
    std::string pool;
    std::string address;
    std::weak_ptr<const front::ServiceStats> stats;
  };
  struct WeakBackend {
    std::string pool;
    std::string label;
    std::string address;
    bool is_ejecting = false;
    std::weak_ptr<const backend::BackendHealth> health;
    std::weak_ptr<const backend::BackendStats> stats;
  };

  struct WeakPubsub {
    std::string pool;
    std::weak_ptr<const pubsub::PubsubStats> stats;
    std::weak_ptr<pubsub::SharedSubscriptionCounts> counts;
  };

  std::mutex mutex_;
  std::vector<WeakService> services_;
  std::vector<WeakBackend> backends_;
  std::vector<WeakPubsub> pubsubs_;
  // The position of each entry, by the address of its counters. Workers renew thousands of entries
  // for one plan, so they must not search.
  std::unordered_map<const void*, std::size_t> service_positions_;
  std::unordered_map<const void*, std::size_t> backend_positions_;
  std::unordered_map<const void*, std::size_t> pubsub_positions_;
  RouteCounters route_counters_;
  Memberships memberships_;
  void drop_expired_backends();
  local::StoreCommandTotals sum_stores() const;
  local::StoreCommandTotals sum_pools() const;

  std::vector<const local::StoreCommandStats*> stores_;
  local::StoreCommandTotals
      stores_before_{};  // What a reset takes off: only workers write their counters.
  local::StoreCommandTotals pools_before_{};
};

}  // namespace kvferry::stats
