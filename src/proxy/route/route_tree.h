// RouteTree builds and owns the native routes of one RouteSpec. It is the target of a listener with
// routes.
//
//   listener -> RouteTree -> ClientOrder -> PrefixRoute -> FailoverRoute -> pools, the store
//
// A multi-key get stays together where it can (batches/), and is otherwise split by key
// (SplitGet). Redis commands are divided by the routes of their keys (RedisDivider). A tree serves
// only one of the two protocols.
//
// Lifetime:  What its Setup refers to must outlive it.
// Threads:   It is used on one worker.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/counter.h"
#include "core/base/log.h"
#include "core/base/memory_budget.h"
#include "core/call/call.h"
#include "core/call/key_changes.h"
#include "core/call/target.h"
#include "core/net/loop.h"
#include "proxy/fanout/redis_divider.h"
#include "proxy/route/native_route.h"
#include "proxy/route/near_copies.h"
#include "proxy/route/passing_routes.h"
#include "proxy/route/route_factory.h"
#include "proxy/route/route_spec.h"
#include "proxy/route/routes_shared.h"

namespace kvferry::route {

class KeyMover;

/// A tree charges the memory budget in steps of this size, because all workers share that counter.
inline constexpr std::size_t kChargeStepBytes = std::size_t{64} << 10;

/// Returns the buckets for the routes of `spec` that share theirs between workers, in the order of
/// for_each_route().
std::vector<SharedBucket> make_shared_buckets(const RouteSpec& spec, base::SteadyTime now);

class RouteTree final : public RoutingTarget,
                        public call::Trackable,
                        private call::ReplySink,
                        private fanout::RedisTargetChooser {
 public:
  using RoutingTarget::send;
  /// Only the constructor reads this.
  struct Setup {
    net::Loop& loop;
    call::CallPool& calls;
    base::MemoryBudget& budget;  // It is charged for the requests in flight.
    ClientOrder& order;
    RoutesShared& shared;
    /// Returns the pool for a name in the spec.
    std::function<call::Target&(std::string_view name)> pool;
    bool is_redis = false;  // The clients of the tree speak Redis, not memcached.
    /// Returns the counter for a name, or null if it is not counted.
    std::function<base::Counter*(std::string_view name)> counter;
    std::span<const SharedBucket> buckets;  // The result of make_shared_buckets().
    /// One space for each near cache of the spec, in the order of for_each_route().
    std::span<const local::NearSpace> near_spaces{};
    /// The stores of near caches, and their clock. Both must outlive the tree.
    local::NearStores* near_stores = nullptr;
    const local::StoreTarget* clock = nullptr;
    bool is_imitation = false;  // See RouteSetup.
    std::uint64_t seed = 1;     // Seeds random choices.
    /// Only the one tree that is to move the keys of warm-ups has this log. It outlives the tree.
    base::Log* move_log = nullptr;
  };

  RouteTree(const Setup& setup, const RouteSpec& spec);
  /// Requires is_idle().
  ~RouteTree() override;

  void send(call::Call& call, const memcache::Request& request) override {
    order_.send(call, request, entrance_);
  }
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override {
    order_.send(call, ask, entrance_);
  }
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;
  call::Explanation explain(const redis::Request& request) override;
  call::RedisPinPtr pin(call::Call& call, const redis::Request& request,
                        call::PinUse use) override {
    return order_.order_pin(RoutingTarget::pin(call, request, use));
  }
  std::string_view list_sources(std::vector<call::ReachedSource>& sources) override;
  /// Returns true if no request or sub-request is in flight.
  bool is_idle() const;
  /// Ends the moving of keys in the background, so that the tree can become idle.
  void stop_moving();

 private:
  class Host;
  class Builder;
  class KeyTarget;
  class Entrance;

  // call::ReplySink, for requests with noreply.
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;
  void on_blocked(call::Call& call) override;

  // RoutingTarget
  call::Target* next_target(const redis::Command& command, std::string_view key) override {
    return find_way(command, key);
  }

  // RedisTargetChooser
  call::Target* find_way(const redis::Command& command, std::string_view key) override;
  void list_ways(const redis::Command& command, std::vector<call::Target*>& targets) override;

  void set_kept(std::size_t bytes);
  NativeRoute& root() const { return *static_cast<NativeRoute*>(root_.target); }
  bool spans_hubs(std::string_view name, bool is_pattern);
  void send_one(call::Call& call, const memcache::Request& request);

  call::CallPool& calls_;
  ClientOrder& order_;
  ClientOrder::Next entrance_;  // It takes the requests whose turn has come.
  std::deque<Host> hosts_;
  std::vector<std::unique_ptr<NativeRoute>> routes_;
  std::vector<std::unique_ptr<KeyMover>> movers_;
  RouteChild root_;
  std::unique_ptr<RouteSources> sources_;  // Null unless the clients speak Redis.
  std::vector<std::string> prefixes_;      // The root's prefixes, and "" for all other keys.
  fanout::RedisDivider divider_;
  std::size_t held_ = 0;
  base::MemoryBudget& budget_;
  std::size_t kept_bytes_ = 0;     // Values and replies held for requests in flight.
  std::size_t charged_bytes_ = 0;  // The amount charged to the budget.
};

}  // namespace kvferry::route
