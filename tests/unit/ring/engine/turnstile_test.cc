#include "ring/engine/turnstile.h"

#include <string>

#include <gtest/gtest.h>

namespace kvferry::convergence::turnstile_test {
namespace {

TEST(Turnstile, OneSideIsInsideAtATimeAndNoOperationOvertakes) {
  Turnstile turnstile;
  std::string order;
  for (const char name : std::string("abXYc")) {
    turnstile.enter(name >= 'a' ? Turnstile::Side::Keys : Turnstile::Side::Logs,
                    [&order, name] { order += name; });
  }
  for (const char* const expected : {"ab", "ab", "abXY", "abXY", "abXYc"}) {
    EXPECT_EQ(order, expected);
    turnstile.leave();
  }
}

}  // namespace
}  // namespace kvferry::convergence::turnstile_test
