// RenameRoute replaces a prefix in the keys of Redis commands before it forwards them.
//
// Replies are not changed, so key names in them (XREAD, LMPOP, KEYS) are those of the backend.
//
// Threads:  It is used on one worker.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "proxy/route/native_route.h"

namespace kvferry::route {

/// The prefix `from` is replaced with `to`.
struct Renaming {
  std::string from;
  std::string to;
};

class RenameRoute final : public NativeRoute {
 public:
  /// The route has one child. Keys without the prefix `from` are not changed.
  RenameRoute(const RouteSetup& setup, std::string from, std::string to);
  ~RenameRoute() override;

  void locate(const SoughtKey& key, KeyLocations& locations) const override;
  using RoutingTarget::send;
  /// Refuses memcached requests, which need a MemcacheRenameRoute.
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  void serve(call::Call& call, const request::RedisAsk& ask) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;
  call::Target* next_target(const redis::Command& command, std::string_view key) override;

  class Child;

  const Renaming renaming_;
  std::unique_ptr<Child> child_;
  mutable std::string located_key_;  // Used within locate() only.
  /// A reusable buffer. It is null while a request is sent, as its reply may start another one.
  std::unique_ptr<request::RouteCommand> spare_ = std::make_unique<request::RouteCommand>();
};

}  // namespace kvferry::route
