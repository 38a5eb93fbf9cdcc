#include "proxy/front/session_host.h"

#include <algorithm>
#include <array>

#include "proxy/front/redis/console.h"
#include "proxy/front/traffic_stats.h"

namespace kvferry::front {
namespace {

/// Whether a memcached client with `reach` may send `stats <list>`.
bool may_list(const Reach& reach, std::string_view list) {
  constexpr std::array<std::string_view, 7> kTotals = {"",      "settings", "items",   "slabs",
                                                       "sizes", "proxy",    "extstore"};
  const bool names_cached_keys = list == "cachedump" || list == "detail";
  return reach.is_total() || std::ranges::find(kTotals, list) != kTotals.end() ||
         (names_cached_keys && !reach.lacks(kCacheName));
}

}  // namespace

BinaryContext& SessionHost::binary_context() {
  if (binary_context_ == nullptr) {
    binary_context_ = std::make_unique<BinaryContext>(context_.budget);
  }
  return *binary_context_;
}

Reach SessionHost::reach_of(const acl::User* user) const {
  if (options_.guarded_pools == nullptr) {
    return {};
  }
  return {*options_.guarded_pools, options_.entrance, user,
          *context_.users->users()->default_user()};
}

bool SessionHost::compose_stats(std::string_view words, std::string& out) const {
  const TrafficSources traffic{
      .sampler = sampler_.get(),
      .slow_log = context_.console == nullptr ? nullptr : &context_.console->slow_log,
      .pool_id = pool_id_,
      .is_admin = options_.allows_admin,
      .now = context_.loop.now()};
  if (compose_traffic_stats(traffic, words, out)) {
    return true;
  }
  if (!may_list(reach_of(nullptr), words.substr(0, words.find(' ')))) {
    out += kOutOfReachLine;
    return true;
  }
  return context_.commands.stats(words, out);
}

}  // namespace kvferry::front
