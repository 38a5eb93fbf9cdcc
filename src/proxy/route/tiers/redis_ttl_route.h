// RedisTtlRoute limits the TTL of every key that a Redis command or transaction writes. Most
// commands cannot carry a TTL, so it follows each write with EXPIRE ... LT, which needs Redis 7.
//
// Threads: It is used on one worker.
#pragma once

#include <string>
#include <utility>

#include "proxy/route/tiers/step_route.h"

namespace kvferry::route {

class RedisTtlRoute final : public StepRoute {
 public:
  /// `ttl` is a positive number of seconds or a Unix time, as in memcached.
  RedisTtlRoute(const RouteSetup& setup, std::int64_t ttl) : StepRoute(setup, 0), ttl_(ttl) {}

 private:
  std::unique_ptr<StepRun> make_run() override;
  std::string blocking_refusal(const redis::Command& command) const override;

  std::int64_t ttl_;
};

}  // namespace kvferry::route
