#include "proxy/route/tiers/tier_route.h"

#include <array>

#include "core/base/check.h"
#include "core/protocol/redis_commands/command_ids.h"
#include "proxy/route/tiers/tier_depth.h"
#include "proxy/route/tiers/tier_run.h"

namespace kvferry::route {

namespace {

std::size_t owner_of_tiers(const RouteSpec& spec) {
  return spec.kind == RouteKind::Levels && spec.fill.invalidates ? TierRoute::kBack
                                                                 : TierRoute::kFront;
}

RouteSetup with_usual_children(RouteSetup setup, std::size_t owner) {
  for (const std::size_t child : {1 - owner, owner}) {
    const RouteChild usual = without_standbys(setup.children[child]);
    setup.children.push_back(usual);
  }
  return setup;
}

}  // namespace

TierRoute::TierRoute(const RouteSetup& setup, const RouteSpec& spec, bool is_redis)
    : StepRoute(with_usual_children(setup, owner_of_tiers(spec)), owner_of_tiers(spec)),
      options_(spec.fill),
      tier_(tier_depth(spec) - 1),
      is_redis_(is_redis),
      is_warm_up_(spec.kind == RouteKind::WarmUp),
      overlap_(this->setup(),
               spec.fill.moves ? ServerAliases::Scope::All : ServerAliases::Scope::Likely),
      mover_client_(spec.fill.moves ? call::reserve_client_ids() : 0) {}

Overlap TierRoute::overlap(const SoughtKey& key) {
  if (!options_.invalidates) {
    return Overlap::None;
  }
  const Overlap overlap = overlap_.of(children()[owner()], children()[1 - owner()], key);
  // A cache must go on serving while a server is down. A move must not risk the only copy of a key.
  return overlap == Overlap::Unknown && !options_.moves ? Overlap::None : overlap;
}

void TierRoute::move_key(call::Call& call, std::string_view key, std::uint32_t database) {
  KVF_CHECK(options_.moves && call.origin.client == mover_client_);
  request::RouteCommand exists;
  exists.assign(std::array<std::string_view, 2>{"EXISTS", key}, {.database = database});
  call.redis_command = redis::Id::Exists;
  exists.ask().send(call, *this);
}

std::unique_ptr<StepRun> TierRoute::make_run() {
  return is_redis_ ? make_redis_tier_run(*this) : make_memcache_tier_run(*this);
}

}  // namespace kvferry::route
