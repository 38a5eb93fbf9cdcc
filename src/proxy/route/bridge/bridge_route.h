// BridgeRoute lets memcached clients use a Redis pool, and Redis clients use a memcached pool.
//
//   memcached request --CacheCommand-->        Redis pool     --append_cache_answer--> client
//   Redis command     --write_cache_request--> memcached pool --append_redis_answer--> client
//
// A request that is already in the child's protocol is forwarded unchanged.
//
// Source:    docs/reference/routelib.md, "Bridges".
// Threads:   It is used on one worker.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "core/base/object_pool.h"
#include "proxy/route/bridge/cache_on_redis.h"
#include "proxy/route/waiting_route.h"

namespace kvferry::route {

struct BridgeOptions {
  /// The client flags of an item are stored in front of its value. Otherwise nonzero flags are
  /// refused.
  bool keeps_flags = false;
  /// Returns the current time, for expiry times. It must be set if the clients speak Redis.
  base::WallTime (*now)() = nullptr;
};

class BridgeRoute final : public WaitingRoute {
 public:
  /// The route has one child.
  BridgeRoute(const RouteSetup& setup, const BridgeOptions& options)
      : WaitingRoute(setup), options_(options) {}

  BatchRule* batch_rule(memcache::Command command) override {
    const RouteChild& child = children().front();
    return is_get_or_gets(command) && child.takes_batches && !child.serves_memcache() ? &batch_rule_
                                                                                      : nullptr;
  }

 private:
  /// The translated request, and the reply in the client's protocol.
  struct Translation final : RunNote {
    request::RouteRequest asked;
    std::string answer;
    std::string batch_line;  // `asked` views it if it stands for an MGET.
    call::Failure failure;   // What `answer` reports, if it is an error of kvferry.
    bool has_whole_script = false;
  };

  void serve(call::Call& call, const request::RedisCommandOrBlock& ask) override;
  call::Explanation explain(const redis::Request& request) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;

  bool translate(RouteRun& run, Translation& translation);
  bool translate_to_redis(const request::RouteRequest& request, Translation& translation);
  bool translate_to_cache(const request::RouteCommand& command, Translation& translation);
  void ask(RouteRun& run, Translation& translation);
  void answer(RouteRun& run, Translation& translation);

  BridgeOptions options_;
  /// The route takes its own batches, as a pool would.
  BatchRule batch_rule_{.child = {.target = this}};
  base::ObjectPool<Translation> translations_;
  // Used within translate() only.
  CacheCommand command_;
  std::string line_;
  std::string value_;
  std::vector<std::string_view> words_;
};

}  // namespace kvferry::route
