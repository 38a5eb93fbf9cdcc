// RenameRoute replaces a prefix in the keys and channels of Redis commands before it forwards them,
// and gives the replies and messages the client's names.
//
// It refuses what it cannot rename exactly. If the route confines its clients to a prefix, it also
// refuses the commands that would read or delete the keys outside it.
//
// Threads:  It is used on one worker.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "proxy/route/rename/renamed_request.h"
#include "proxy/route/rename/renaming.h"
#include "proxy/route/waiting_route.h"

namespace kvferry::route {

class RenameRoute final : public WaitingRoute {
 public:
  /// The route has one child. Keys without the prefix `from` are not changed.
  RenameRoute(const RouteSetup& setup, Renaming renaming);
  ~RenameRoute() override;

  void locate(const SoughtKey& key, KeyLocations& locations) const override;
  using RoutingTarget::send;
  /// Refuses memcached requests, which need a MemcacheRenameRoute.
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;
  call::Target* next_target(const redis::Command& command, std::string_view key) override;

  class Child;

  const Renaming renaming_;
  std::unique_ptr<Child> child_;
  mutable std::string located_key_;  // Used within locate() only.
  std::string join_refusal_;         // The text that join() has last returned.
  /// A reusable buffer. It is null while a request is sent, as its reply may start another one.
  std::unique_ptr<RenamedRequest> spare_ = std::make_unique<RenamedRequest>();
};

}  // namespace kvferry::route
