#include "ring/engine/state/side_lock.h"

#include <string>

#include <gtest/gtest.h>

namespace kvferry::convergence::side_lock_test {
namespace {

TEST(SideLock, OneSideIsInsideAtATimeAndNoOperationOvertakes) {
  SideLock side_lock;
  std::string order;
  for (const char name : std::string("abXYc")) {
    side_lock.enter(name >= 'a' ? SideLock::Side::Keys : SideLock::Side::Logs,
                    [&order, name] { order += name; });
  }
  for (const char* const expected : {"ab", "ab", "abXY", "abXY", "abXYc"}) {
    EXPECT_EQ(order, expected);
    side_lock.leave();
  }
}

}  // namespace
}  // namespace kvferry::convergence::side_lock_test
