// BridgeRoute: lets clients of one protocol use a pool of the other.
//
//   memcached's request --CacheCommand-->        Redis pool     --append_cache_answer--> client
//   command of Redis    --write_cache_request--> memcached pool --append_redis_answer--> client
//
// What its child speaks already is passed on as it is.
//
// Source:    docs/lua.md, "Bridges".
// Threads:   one worker.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "route/bridge/cache_on_redis.h"
#include "route/waiting_route.h"

namespace kvferry::route {

struct BridgeOptions {
  /// Flags of memcached's items are kept before their values; else those that are not 0 are
  /// refused.
  bool keeps_flags = false;
  base::WallTime (*now)() = nullptr;
};

class BridgeRoute final : public WaitingRoute {
 public:
  /// It has one child.
  BridgeRoute(const RouteSetup& setup, const BridgeOptions& options)
      : WaitingRoute(setup), options_(options) {}

 private:
  /// A request in the words of the other protocol, and the answer to the one that it was.
  struct Translation final : RunNote {
    request::RouteRequest asked;
    std::string answer;
    call::Failure failure;  // What `answer` reports, if it is an error of kvferry.
    bool has_whole_script = false;
  };

  void serve(call::Call& call, const request::RedisAsk& ask) override;
  std::string_view join(const redis::Request& request, call::BlockPlace& place) override;
  void start(RouteRun& run) override;
  void on_wait_over(RouteRun& run) override;

  Translation& take_translation();
  bool translate(RouteRun& run, Translation& translation);
  bool translate_to_redis(const request::RouteRequest& request, Translation& translation);
  bool translate_to_cache(const request::RouteCommand& command, Translation& translation);
  void ask(RouteRun& run, Translation& translation);
  void answer(RouteRun& run, Translation& translation);

  BridgeOptions options_;
  std::vector<std::unique_ptr<Translation>> translations_;  // All.
  std::vector<Translation*> free_translations_;
  // Used within translate() only.
  CacheCommand command_;
  std::string line_;
  std::string value_;
};

}  // namespace kvferry::route
