// MOVED and ASK, and each client's order while they are followed.
#include "proxy/pool/redis/redirects/redirector.h"

#include "proxy/pool/redis/redirects/redirect_policy.h"
#include "tests/unit/proxy/pool/redis/redirects/redirect_rig.h"

namespace kvferry::pool::redirector_test {
namespace {

class RedirectorTest : public redirect_rig::RedirectRig {};

TEST_P(RedirectorTest, NewRequestsWaitForRedirectedOnesButOtherClientsDoNot) {
  publish({0}, {1});
  Outcome& first = run({"SET", "a", "1"});
  Outcome& second = run({"SET", "a", "2"});
  expect_received(0, resp({"SET", "a", "1"}) + resp({"SET", "a", "2"}));
  answer(0, redirect("MOVED", 1));
  Outcome& third = run({"GET", "b"});
  lane_ = 2;
  Outcome& other = run({"GET", "c"});
  expect_received(0, resp({"GET", "c"}));
  expect_silence(1);
  answer(0, redirect("MOVED", 1) + ":7\r\n");
  expect_reply(other, ":7\r\n");
  expect_received(1, resp({"SET", "a", "1"}) + resp({"SET", "a", "2"}));
  expect_silence(0);
  answer(1, ":1\r\n:2\r\n");
  expect_received(0, resp({"GET", "b"}));
  answer(0, ":3\r\n");
  expect_reply(first, ":1\r\n");
  expect_reply(second, ":2\r\n");
  expect_reply(third, ":3\r\n");
  EXPECT_EQ(redis_->counts.get(RedisEvent::Moved), 2U);
  EXPECT_FALSE(layouts_.errors.empty());
  EXPECT_TRUE(pool_->is_drained());
}

TEST_P(RedirectorTest, ClientsOfDifferentListenersWithEqualLanesDoNotWaitForEachOther) {
  const call::ClientId one = call::reserve_client_ids();
  const call::ClientId two = call::reserve_client_ids();
  ASSERT_EQ(call::lane_of(one), call::lane_of(two));
  publish({0}, {1});
  lane_ = one;
  Outcome& redirected = run({"SET", "a", "1"});
  expect_received(0, resp({"SET", "a", "1"}));
  answer(0, redirect("MOVED", 1));
  expect_received(1, resp({"SET", "a", "1"}));
  lane_ = two;
  Outcome& other = run({"GET", "c"});
  expect_received(0, resp({"GET", "c"}));
  answer(0, ":7\r\n");
  expect_reply(other, ":7\r\n");
  EXPECT_FALSE(redirected.is_done);
  answer(1, ":1\r\n");
  expect_reply(redirected, ":1\r\n");
}

TEST_P(RedirectorTest, ASnapshotDoesNotLetRequestsOvertakeThoseAtTheOldOwner) {
  publish({0}, {1});
  Outcome& first = run({"SET", "a", "1"});
  expect_received(0, resp({"SET", "a", "1"}));
  publish({0, 1});
  Outcome& second = run({"SET", "a", "2"});
  expect_silence(1);
  answer(0, redirect("MOVED", 1));
  expect_received(1, resp({"SET", "a", "1"}));
  answer(1, ":1\r\n");
  expect_received(1, resp({"SET", "a", "2"}));
  answer(1, ":2\r\n");
  expect_reply(first, ":1\r\n");
  expect_reply(second, ":2\r\n");
}

TEST_P(RedirectorTest, AskIsFollowedWithAskingAndChangesNoRoute) {
  publish({0}, {1});
  Outcome& first = run({"GET", "a"});
  ask_until_followed(0, 1, resp({"GET", "a"}));
  answer(1, "+OK\r\n:1\r\n");
  expect_reply(first, ":1\r\n");
  run({"GET", "a"});
  expect_received(0, resp({"GET", "a"}));
}

TEST_P(RedirectorTest, AnOldAskIsNotFollowed) {
  publish({0}, {1});
  run({"SET", "a", "1"});
  run({"GET", "b"});
  expect_received(0, resp({"SET", "a", "1"}) + resp({"GET", "b"}));
  answer(0, redirect("ASK", 1));
  rig_.run_for(2 * kAskAgeMax);
  answer(0, ":1\r\n");
  expect_received(0, resp({"SET", "a", "1"}));
  EXPECT_EQ(fakes_[1]->received(), "");
}

TEST_P(RedirectorTest, CallsOfOneSlotGoToOneNodeAtATime) {
  publish({0}, {1, 2});
  run({"SET", "a", "1"});
  run({"SET", "a", "2"});
  expect_received(0, resp({"SET", "a", "1"}) + resp({"SET", "a", "2"}));
  answer(0, redirect("MOVED", 1) + redirect("MOVED", 2));
  expect_received(1, resp({"SET", "a", "1"}));
  expect_silence(2);
  answer(1, redirect("MOVED", 2));
  expect_received(2, resp({"SET", "a", "1"}) + resp({"SET", "a", "2"}));
}

TEST_P(RedirectorTest, AWriteThatWasOvertakenOnItsKeyFails) {
  publish({0}, {1});
  Outcome& overtaken = run({"SET", "a", "1"});
  run({"SET", "{a}2", "1"});
  Outcome& later = run({"GET", "a"});
  expect_received(0, resp({"SET", "a", "1"}) + resp({"SET", "{a}2", "1"}) + resp({"GET", "a"}));
  answer(0, redirect("MOVED", 1) + redirect("MOVED", 1) + ":0\r\n");
  expect_failure(overtaken, "did not run", false);
  expect_reply(later, ":0\r\n");
  expect_received(1, resp({"SET", "{a}2", "1"}));
}

TEST_P(RedirectorTest, AWriteIsNotResentAfterALaterFlush) {
  publish({0}, {1});
  Outcome& write = run({"SET", "a", "1"});
  run({"FLUSHDB"});
  expect_received(0, resp({"SET", "a", "1"}) + resp({"FLUSHDB"}));
  answer(0, redirect("MOVED", 1) + "+OK\r\n");
  expect_failure(write, "did not run", false);
}

TEST_P(RedirectorTest, AStaticPoolPassesRedirectsOnAndReportsThem) {
  options_.topology.kind = TopologyKind::Fixed;
  publish({0}, {1});
  Outcome& get = run({"GET", "a"});
  expect_received(0, resp({"GET", "a"}));
  answer(0, redirect("MOVED", 1));
  expect_reply(get, redirect("MOVED", 1));
  EXPECT_EQ(layouts_.errors.size(), 1U);
}

INSTANTIATE_TEST_SUITE_P(Engines, RedirectorTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::pool::redirector_test
