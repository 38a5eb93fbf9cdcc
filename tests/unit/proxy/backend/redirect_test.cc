#include "proxy/backend/redirect.h"

#include <gtest/gtest.h>

namespace kvferry::backend::redirect_test {
namespace {

TEST(Redirect, HasTheSlotAndTheNode) {
  const Redirect moved = parse_redirect("-MOVED 16383 10.0.0.5:7000\r\n");
  EXPECT_EQ(moved.kind, Redirect::Kind::Moved);
  EXPECT_EQ(moved.slot, 16383);
  EXPECT_EQ(moved.host, "10.0.0.5");
  EXPECT_EQ(moved.port, 7000);
  EXPECT_EQ(parse_redirect("-ASK 0 ::1:7000").host, "::1");
  EXPECT_EQ(parse_redirect("-ASK 0 [::1]:7000").host, "::1");
  EXPECT_EQ(parse_redirect("-ASK 0 :7000").host, "");
  EXPECT_EQ(parse_redirect("-ASK 0 :7000").port, 7000);
}

TEST(Redirect, AMalformedOneHasNoPort) {
  for (const char* const line : {"-MOVED 16384 h:1", "-MOVED -1 h:1", "-MOVED 1 h:65536", "-MOVED ",
                                 "-MOVED 1 h", "-MOVED 1:2", "-MOVED 1 h:1 more", "-MOVED 1:2 h"}) {
    EXPECT_EQ(parse_redirect(line).kind, Redirect::Kind::Moved) << line;
    EXPECT_EQ(parse_redirect(line).port, 0) << line;
  }
}

TEST(Redirect, OtherRepliesAreNone) {
  for (const char* const line :
       {"", "+MOVED 1 h:1", "-ERR MOVED 1 h:1", "-ASKING", "-LOADINGS x"}) {
    EXPECT_EQ(parse_redirect(line).kind, Redirect::Kind::None) << line;
  }
}

}  // namespace
}  // namespace kvferry::backend::redirect_test
