// Large replies and back-pressure while a client has redirected calls.
#include "tests/unit/proxy/pool/redis/redirects/redirect_rig.h"

namespace kvferry::pool::redirect_buffers_test {
namespace {

class RedirectBuffersTest : public redirect_rig::RedirectRig {};

TEST_P(RedirectBuffersTest, APausedLaterReplyDoesNotBlockARedirectedCall) {
  publish({0, 1});
  const std::string value = bulk(test::pattern(300'000));
  Outcome& first = run({"GET", "a"});
  Outcome& second = run({"GET", "b"});
  second.pauses_left = 1;
  expect_received(1, resp({"GET", "a"}));
  expect_received(0, resp({"GET", "b"}));
  reply(0, value);
  ASSERT_TRUE(run_until([&] { return second.is_paused; }));
  reply(1, redirect("MOVED", 0));
  expect_received(0, resp({"GET", "a"}));
  reply(0, ":1\r\n");
  expect_reply(first, ":1\r\n");
  expect_reply(second, value);
}

TEST_P(RedirectBuffersTest, FinishedRepliesThatWereNotReadCountTowardsTheBufferLimit) {
  options_.redis.max_merge_bytes = 1'500'000;
  publish({0, 1});
  const std::string value = bulk(test::pattern(1'000'000));
  Outcome& first = run({"GET", "a"});
  Outcome& fits = run({"GET", "b"});
  Outcome& exceeds = run({"GET", "b"});
  fits.pauses_left = exceeds.pauses_left = 1;
  expect_received(1, resp({"GET", "a"}));
  expect_received(0, resp({"GET", "b"}) + resp({"GET", "b"}));
  answer(1, redirect("MOVED", 0));
  reply(0, value + value);
  expect_reply(fits, value);
  ASSERT_TRUE(wait_for(exceeds));
  EXPECT_TRUE(exceeds.is_broken);
  expect_received(0, resp({"GET", "a"}));
  answer(0, ":1\r\n");
  expect_reply(first, ":1\r\n");
}

TEST_P(RedirectBuffersTest, ALoneReplyKeepsItsBackPressure) {
  publish({0}, {1});
  const std::string value = bulk(test::pattern(3'000'000));
  Outcome& get = run({"GET", "a"});
  get.pauses_left = 1;
  expect_received(0, resp({"GET", "a"}));
  answer(0, redirect("MOVED", 1));
  expect_received(1, resp({"GET", "a"}));
  reply(1, value);
  ASSERT_TRUE(run_until([&] { return get.is_paused; }));
  rig_.run_for(base::Millis(50));
  ASSERT_FALSE(get.is_done);
  sink_.resume(get);
  expect_reply(get, value);
}

INSTANTIATE_TEST_SUITE_P(Engines, RedirectBuffersTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::pool::redirect_buffers_test
