#include "proxy/route/keys/migrate_route.h"

#include "tests/unit/proxy/route/native_rig.h"

namespace kvferry::route::migrate_route_test {
namespace {

class Migration : public NativeRouteTest {
 protected:
  /// Returns the children that get `request` so many seconds after the start.
  std::string reached(std::int64_t elapsed, std::string_view request) {
    RouteSpec spec;
    spec.migrate.start = -elapsed;
    spec.migrate.interval = std::chrono::seconds(10);
    MigrateRoute route(setup({{&a_}, {&b_}}), spec, false,
                       [] { return std::chrono::system_clock::time_point(); });
    a_.answer_at_once = b_.answer_at_once = "HD\r\n";
    send(route, request);
    return std::string(a_.take().size(), 'a') + std::string(b_.take().size(), 'b');
  }
};

TEST_F(Migration, DeletesReachBothForExactlyTwoIntervals) {
  EXPECT_EQ(reached(-1, "md k\r\n"), "a");
  EXPECT_EQ(reached(0, "md k\r\n"), "ab");
  EXPECT_EQ(reached(19, "md k\r\n"), "ab");
  EXPECT_EQ(reached(20, "md k\r\n"), "b");
}

TEST_F(Migration, EachKeyMovesOnceInTheSecondInterval) {
  for (int key = 0; key < 50; ++key) {
    std::string owners;
    for (int second = 9; second < 20; ++second) {
      owners += reached(second, "mg k" + std::to_string(key) + "\r\n");
    }
    EXPECT_TRUE(owners.front() == 'a' && owners.back() == 'b' && std::ranges::is_sorted(owners))
        << owners;
  }
}

}  // namespace
}  // namespace kvferry::route::migrate_route_test
