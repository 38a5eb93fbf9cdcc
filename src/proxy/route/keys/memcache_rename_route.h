// MemcacheRenameRoute rewrites the key of a memcached request, and restores it in the reply. A key
// in base64 is rewritten in its decoded form.
//
// Threads: It is used on one worker.
#pragma once

#include <string>

#include "proxy/route/keys/key_rewrite.h"
#include "proxy/route/waiting_route.h"

namespace kvferry::route {

class MemcacheRenameRoute final : public WaitingRoute {
 public:
  MemcacheRenameRoute(const RouteSetup& setup, const RouteSpec& spec)
      : WaitingRoute(setup), rewrite_(spec) {}

  const RouteChild* select(memcache::Command command, std::string_view key) const override;
  BatchRule* batch_rule(memcache::Command command) override {
    return is_get_or_gets(command) ? &batch_rule_ : nullptr;
  }
  void locate(const SoughtKey& key, KeyLocations& locations) const override;
  using RoutingTarget::send;
  void send(call::Call& call, const memcache::Request& request) override;

 private:
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;

  KeyRewrite rewrite_;
  BatchRule batch_rule_{.child = children().front(), .rewrite = &rewrite_};
  std::string key_;
  mutable std::string located_key_;  // Used within locate() only.
  std::string spare_reply_;
};

}  // namespace kvferry::route
