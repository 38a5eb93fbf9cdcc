#include "proxy/route/tiers/tier_route.h"

#include "core/protocol/redis_commands/command_traits.h"
#include "proxy/route/tiers/tier_depth.h"
#include "proxy/route/tiers/tier_run.h"

namespace kvferry::route {

TierRoute::TierRoute(const RouteSetup& setup, const RouteSpec& spec, bool is_redis)
    : StepRoute(setup, spec.kind == RouteKind::Levels && spec.fill.invalidates ? kBack : kFront),
      options_(spec.fill),
      tier_(tier_depth(spec) - 1),
      is_redis_(is_redis),
      is_warm_up_(spec.kind == RouteKind::WarmUp) {}

std::unique_ptr<StepRun> TierRoute::make_run() {
  return is_redis_ ? make_redis_tier_run(*this) : make_memcache_tier_run(*this);
}

std::string_view TierRoute::refusal(const redis::Command& command, bool blocks) const {
  if (blocks) {
    return "ERR kvferry: warmup and levels routes do not serve blocking commands; route these keys "
           "to one pool";
  }
  if (command.has(redis::Trait::Flushes)) {
    return "ERR kvferry: warmup and levels routes cannot flush; flush each of their pools";
  }
  return {};
}

}  // namespace kvferry::route
