#include "proxy/route/route_factory.h"

#include "proxy/route/waiting_route.h"
#include "proxy/route/write_generations.h"
#include "store/local/store_target.h"
#include "tests/unit/proxy/route/native_rig.h"

namespace kvferry::route::route_factory_test {
namespace {

RouteSpec spec_of(RouteKind kind) {
  RouteSpec spec;
  spec.kind = kind;
  spec.key_prefixes = {"p:"};
  spec.rename.old_prefix = "p:";
  return spec;
}

using RouteFactory = NativeRouteTest;

TEST_F(RouteFactory, BuildsEveryKindAndKnowsWhichReceiveReplies) {
  store::Store store{store::StoreConfig{}};
  local::NearStores near_stores{store::kItemBytesMaxDefault};
  const local::StoreTarget clock{store, rig_.budget, local::StoreTargetOptions{}};
  WriteGenerations writes;
  const RouteResources resources{.near_stores = &near_stores, .clock = &clock, .writes = &writes};
  for (int i = static_cast<int>(RouteKind::Direct); i <= static_cast<int>(RouteKind::Bridge); ++i) {
    const auto kind = static_cast<RouteKind>(i);
    const auto route = make_route(spec_of(kind), all(), resources);
    ASSERT_NE(route, nullptr) << i;
    EXPECT_EQ(receives_replies(kind), dynamic_cast<WaitingRoute*>(route.get()) != nullptr) << i;
  }
}

TEST_F(RouteFactory, BuildsNothingForAPoolOrWithoutARequiredResource) {
  for (const RouteKind kind : {RouteKind::Pool, RouteKind::NearCache, RouteKind::Coalesce}) {
    EXPECT_EQ(make_route(spec_of(kind), all(), {}), nullptr);
  }
}

TEST(RouteWarning, IsGivenForAFailoverWithOneChild) {
  for (const RouteLanguage language : {RouteLanguage::Yaml, RouteLanguage::Lua}) {
    EXPECT_NE(route_warning(RouteKind::Failover, 1, language), "");
    EXPECT_NE(route_warning(RouteKind::ZoneFailover, 1, language), "");
    EXPECT_EQ(route_warning(RouteKind::Failover, 2, language), "");
    EXPECT_EQ(route_warning(RouteKind::AllSync, 1, language), "");
  }
}

}  // namespace
}  // namespace kvferry::route::route_factory_test
