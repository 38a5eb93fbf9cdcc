// RegionsRoute sends a memcached request to the children that its routing prefix names.
//
// Source:  docs/routes.md, "Routing prefixes".
// Threads: It is used on one worker.
#pragma once

#include "proxy/route/keys/region_table.h"
#include "proxy/route/waiting_route.h"

namespace kvferry::route {

class RegionsRoute final : public WaitingRoute {
 public:
  RegionsRoute(const RouteSetup& setup, const RouteSpec& spec)
      : WaitingRoute(setup), table_(spec) {}

  const RouteChild* select(memcache::Command command, std::string_view key) const override;
  void locate(const SoughtKey& key, KeyLocations& locations) const override;
  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override { run.answer_with(run.order.front()); }

  RegionTable table_;
};

}  // namespace kvferry::route
