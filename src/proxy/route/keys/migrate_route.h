// MigrateRoute moves traffic from its first child to its second by the wall clock.
//
//               start          + interval             + 2 intervals
//   deletes  old  |   both         |   both                 |  new
//   others   old  |   old          |   key by key to new    |  new
//
// A memcached key moves in the same second as in mcrouter. Redis keys with one hash tag move
// together, and channels always use the new child, because a subscription cannot move.
//
// Threads: It is used on one worker.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>

#include "proxy/fanout/redis_divider.h"
#include "proxy/route/keys/child_overlap.h"
#include "proxy/route/replicas/replicating_routes.h"
#include "proxy/route/route_spec.h"

namespace kvferry::route {

class MigrateRoute final : public NativeRoute, private fanout::RedisTargetChooser {
 public:
  using Now = std::chrono::system_clock::time_point (*)();

  MigrateRoute(const RouteSetup& setup, const RouteSpec& spec, bool is_redis, Now now);

  const RouteChild* select(memcache::Command command, std::string_view key) const override;
  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;

 private:
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override {
    divider_.send(call, ask);
  }
  call::Target* next_target(const redis::Command& command, std::string_view key) override {
    return find_way(command, key);
  }

  // fanout::RedisTargetChooser
  call::Target* find_way(const redis::Command& command, std::string_view key) override;
  void list_ways(const redis::Command& command, std::vector<call::Target*>& targets) override;

  std::int64_t elapsed_seconds() const;
  /// `delay` is the number of seconds by which the key's move follows the first interval.
  const RouteChild& choose(std::int64_t delay, bool is_delete) const;
  /// Returns `chosen`, or the one child that suffices for a delete that `chosen` sends to both.
  const RouteChild& narrow(const RouteChild* chosen, const SoughtKey& key);

  Now now_;
  std::int64_t start_;
  std::int64_t interval_seconds_;
  // These send to both children, and prefer the reply of the one that has the key.
  AllSyncRoute both_before_move_;
  AllSyncRoute both_after_move_;
  std::array<RouteChild, 2> both_;
  fanout::RedisDivider divider_;
  ChildOverlap overlap_;
};

}  // namespace kvferry::route
