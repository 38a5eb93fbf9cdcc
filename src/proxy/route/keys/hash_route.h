// HashRoute selects a child for a memcached key as a pool selects a server.
//
// Threads: It is used on one worker.
#pragma once

#include <memory>
#include <utility>

#include "proxy/placement/placement.h"
#include "proxy/route/selecting_routes.h"

namespace kvferry::route {

class HashRoute final : public SelectingRoute {
 public:
  /// `placement` comes from place_children().
  HashRoute(const RouteSetup& setup, std::shared_ptr<const placement::Placement> placement)
      : SelectingRoute(setup), placement_(std::move(placement)) {}

  const RouteChild* select(memcache::Command /*command*/, std::string_view key) const override {
    std::uint64_t unused_random_state = 0;
    return &children()[placement_->select(key, unused_random_state)];
  }
  const RouteChild* pick(const redis::Command& /*command*/, std::string_view /*key*/,
                         const RouteChild& /*self*/) const override {
    return nullptr;
  }

 private:
  std::shared_ptr<const placement::Placement> placement_;
};

}  // namespace kvferry::route
