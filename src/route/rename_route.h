// RenameRoute: gives keys another beginning before they go on, for clients of Redis.
//
// Replies are passed on as they come: names of keys in them (XREAD, LMPOP, KEYS) are those of the
// server.
// Threads:  one worker.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "route/native_route.h"

namespace kvferry::route {

/// Keys that begin with `from` begin with `to` then.
struct Renaming {
  std::string from;
  std::string to;
};

class RenameRoute final : public NativeRoute {
 public:
  /// For its only child; other keys stay as they are.
  RenameRoute(const RouteSetup& setup, std::string from, std::string to);
  ~RenameRoute() override;

  using RoutingTarget::send;
  /// Clients of memcached get an error: replies to them show the key.
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  void serve(call::Call& call, const request::RedisAsk& ask) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;
  call::Target* next_target(const redis::Command& command, std::string_view key) override;

  class Child;

  const Renaming renaming_;
  std::unique_ptr<Child> child_;
  /// For the next request; null while one is being sent, whose answer may begin another.
  std::unique_ptr<request::RouteCommand> spare_ = std::make_unique<request::RouteCommand>();
};

}  // namespace kvferry::route
