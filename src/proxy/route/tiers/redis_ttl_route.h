// RedisTtlRoute limits the TTL of every key that a Redis command or transaction writes. It
// edits the commands that carry a relative TTL, such as SET. It follows the other writes with
// EXPIRE ... LT, which needs Redis 7.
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
  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
  /// Makes `edited_` the request with a limited TTL. Returns false if it cannot carry the limit.
  bool edit(const redis::Request& request);

  std::int64_t ttl_;
  request::RouteCommand edited_;  // Used within serve() only.
};

}  // namespace kvferry::route
