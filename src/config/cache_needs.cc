#include "config/cache_needs.h"

#include <algorithm>
#include <fmt/format.h>

namespace kvferry::config {
namespace {

using route::RouteKind;
using Use = const UseOfPool&;

template <RouteKind Kind>
bool is_below(Use use) {
  return use.route != nullptr && use.route->kind == Kind;
}

bool is_failed_over(Use use) {
  return is_below<RouteKind::Failover>(use) && !use.route->failover.has_same_data;
}

bool is_failed_over_to_null(Use use) {
  return is_below<RouteKind::Failover>(use) &&
         std::ranges::contains(use.route->children, RouteKind::Null, &route::RouteSpec::kind);
}

bool is_first_level(Use use) {
  return is_below<RouteKind::Levels>(use) && use.child == 0;
}

bool is_hidden_level(Use use) {
  return is_below<RouteKind::Levels>(use) &&
         (!use.route->fill.invalidates || use.route->fill.miss_ttl);
}

constexpr std::string_view kToSurvive =
    "remove it, and use Sentinel, a Redis Cluster or a ring, which let data survive a failure";
constexpr std::string_view kToMove = "`kvferry pool resize` or `kvferry copy` moves data";
constexpr std::string_view kSameData =
    "a `failover` with `same_data: true` and `shuffle: true` chooses among several ways to the "
    "same keys";
constexpr std::string_view kSecondHome = "gives keys a second home";
constexpr std::string_view kCopies = "keeps copies of a key that can differ";

constexpr CacheNeed kNeeds[] = {
    {"on_down", "ejection (`auto_eject_hosts`, or `on_down: next`, `rehash` or `pool`)",
     "diverts a failed server's keys", kToSurvive,
     [](Use use) { return use.pool != nullptr && backend::diverts_keys(*use.pool); }},
    {"gutter", "the `gutter` of another pool", "expires and deletes keys", kToSurvive,
     [](Use use) { return use.is_gutter; }},
    {"on_return", "`on_return: flush`", "empties servers", kToSurvive,
     [](Use use) {
       return use.pool != nullptr && use.pool->on_return == backend::OnReturn::Flush;
     }},
    {"delete_log", "`delete_log`", "repeats deletes later", kToSurvive,
     [](Use use) { return use.pool != nullptr && use.pool->delete_log.is_on(); }},
    {"servers", "a `dns+` or `dnssrv+` entry", "changes the servers of keys without moving them",
     "list the servers, and change that list with `kvferry pool resize`",
     [](Use use) {
       return use.pool != nullptr && use.pool->topology.kind == backend::TopologyKind::Dns;
     }},
    {"distribution", "`distribution: random`", kSecondHome, kSameData,
     [](Use use) {
       return use.pool != nullptr &&
              use.pool->placement.distribution == placement::DistributionKind::Random;
     }},
    {"on_partial", "`on_partial: null`", "reports the keys of a failed server as missing",
     "`on_partial: element` reports an error for each of them",
     [](Use use) {
       return use.pool != nullptr && use.pool->on_partial == backend::OnPartial::Null;
     }},
    {"failover", "`failover` without `same_data`", kSecondHome,
     "Sentinel, a Redis Cluster or a ring lets data survive a failure, and `same_data: true` is "
     "for children that lead to the same keys",
     is_failed_over},
    {"failover", "`failover` with a `null` child", "hides keys", "remove that child",
     is_failed_over_to_null},
    {"zfailover", "`zfailover`", kSecondHome, kToSurvive, is_below<RouteKind::ZoneFailover>},
    {"random", "`random`", kSecondHome, kSameData, is_below<RouteKind::Random>},
    {"allsync", "`allsync`", kCopies, kToSurvive, is_below<RouteKind::AllSync>},
    {"allfirst", "`allfirst`", kCopies, kToSurvive, is_below<RouteKind::AllFirst>},
    {"allfastest", "`allfastest`", kCopies, kToSurvive, is_below<RouteKind::AllFastest>},
    {"allmajority", "`allmajority`", kCopies, kToSurvive, is_below<RouteKind::AllMajority>},
    {"allasync", "`allasync`", kCopies, kToSurvive, is_below<RouteKind::AllAsync>},
    {"warmup", "`warmup`", kSecondHome, kToMove, is_below<RouteKind::WarmUp>},
    {"migrate", "`migrate`", kSecondHome, kToMove, is_below<RouteKind::Migrate>},
    {"levels", "`l1` of `levels`", "expires and deletes keys", "data can be in `l2`",
     is_first_level},
    {"levels", "`l2` of `levels` with `miss_ttl` or `invalidate: false`", "hides keys",
     "`l2` can hold data without those arguments", is_hidden_level},
    {"ratelim", "`ratelim` for memcached clients", "answers excess reads with a miss",
     "Redis clients get an error instead",
     [](Use use) { return is_below<RouteKind::RateLimit>(use) && !use.is_redis; }},
};

}  // namespace

std::span<const CacheNeed> cache_needs() noexcept {
  return kNeeds;
}

const CacheNeed* find_cache_need(const UseOfPool& use) noexcept {
  const auto* const found =
      std::ranges::find_if(kNeeds, [&use](const CacheNeed& need) { return need.applies(use); });
  return found == std::end(kNeeds) ? nullptr : found;
}

Problem refuse_data(Problem place, const CacheNeed& need, const PoolConfig& pool) {
  place.severity = Severity::Error;
  place.code = "E-data";
  place.names_pool = true;
  place.message = fmt::format("pool '{}' holds data, but {} needs a cache, because it {}",
                              pool.name, need.subject, need.harm);
  place.hint = pool.has_servers() && !pool.is_ring()
                   ? fmt::format(
                         "if any of its keys may vanish, give that pool the line `cache: "
                         "true`; otherwise, {}",
                         need.for_data)
                   : std::string(need.for_data);
  std::ranges::replace(place.message, '`', '\'');
  std::ranges::replace(place.hint, '`', '\'');
  return place;
}

}  // namespace kvferry::config
