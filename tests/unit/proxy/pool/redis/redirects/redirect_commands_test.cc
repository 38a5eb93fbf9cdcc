// Redirects of transactions, scripts and streamed requests.
#include "tests/unit/proxy/pool/redis/redirects/redirect_rig.h"

namespace kvferry::pool::redirect_commands_test {
namespace {

using redirect_rig::kAborted;
using redirect_rig::kExec;
using redirect_rig::kMulti;

class RedirectCommandsTest : public redirect_rig::RedirectRig {};

TEST_P(RedirectCommandsTest, OneShardStillRefusesKeysOfTwoSlots) {
  options_.redis.databases = 1;
  publish({0});
  EXPECT_TRUE(run({"RENAME", "a", "b"}).bytes.starts_with("-CROSSSLOT"));
  EXPECT_NE(execute({{"GET", "a"}, {"GET", "b"}}).bytes.find("CROSSSLOT"), std::string::npos);
  EXPECT_EQ(run({"MOVE", "a", "1"}).bytes, "-ERR MOVE is not allowed in cluster mode\r\n");
}

TEST_P(RedirectCommandsTest, AStreamedRequestWaitsForTheFirstLayoutAndFollowsARedirect) {
  publish({});
  const std::string value = test::pattern(100'000) + "\r\n";
  const std::string head = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$100000\r\n";
  Outcome& set = send_as({"SET", "a"}, head, 3);
  ASSERT_TRUE(set.call->body_waits);
  publish({0}, {1});
  ASSERT_TRUE(run_until([&] { return set.body_resumes != 0; }));
  set.call->body_sink->on_body(*set.call, value, true);
  expect_received(0, head + value);
  answer(0, redirect("MOVED", 1));
  expect_received(1, head + value);
  answer(1, "+OK\r\n");
  expect_reply(set, "+OK\r\n");
}

TEST_P(RedirectCommandsTest, ATransactionIsRepeatedWhole) {
  publish({0}, {1, 2});
  const std::string sent = kMulti + resp({"PING"}) + resp({"INCR", "a"}) + kExec;
  Outcome& block = execute({{"PING"}, {"INCR", "a"}});
  expect_received(0, sent);
  answer(0, "+OK\r\n+QUEUED\r\n" + redirect("MOVED", 1) + kAborted);
  expect_received(1, sent);
  answer(1, "+OK\r\n+QUEUED\r\n+QUEUED\r\n" + redirect("MOVED", 2));
  expect_received(2, sent);
  answer(2, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+PONG\r\n:1\r\n");
  expect_reply(block, "*2\r\n+PONG\r\n:1\r\n");
}

TEST_P(RedirectCommandsTest, CommandsThatRanOutsideTheirTransactionAreNotRepeated) {
  publish({0}, {1});
  Outcome& block = execute({{"INCR", "a"}, {"INCR", "a"}});
  expect_received(0, kMulti + resp({"INCR", "a"}) + resp({"INCR", "a"}) + kExec);
  answer(0, "-NOPERM multi\r\n:1\r\n" + redirect("MOVED", 1) + "-ERR EXEC without MULTI\r\n");
  expect_failure(block, "may have run", true);
  expect_silence(1);
}

TEST_P(RedirectCommandsTest, AScriptFollowsOnlyARedirectThatItsNodeConfirms) {
  publish({0}, {1});
  const Words eval = {"EVAL", "script", "1", "a", "argument"};
  const std::string probe = resp({"EVAL", "return 0", "1", "a"});
  Outcome& other_slot = run(eval);
  expect_received(0, resp(eval));
  answer(0, redirect("MOVED", 1, "b"));
  expect_reply(other_slot, redirect("MOVED", 1, "b"));

  Outcome& forged = run(eval);
  expect_received(0, resp(eval));
  answer(0, redirect("MOVED", 1));
  expect_received(0, probe);
  answer(0, ":0\r\n");
  expect_failure(forged, "may have run", true);
  expect_silence(1);

  const std::string sha = redis::ScriptDigest::of("script").text();
  const Words by_name = {"EVALSHA", sha, "1", "a", "argument"};
  Outcome& real = run(by_name);
  expect_received(0, resp({"SCRIPT", "LOAD", "script"}) + resp(by_name));
  answer(0, bulk(sha) + redirect("MOVED", 1));
  expect_received(0, resp({"EVALSHA", std::string(40, '0'), "1", "a"}));
  answer(0, redirect("MOVED", 1));
  expect_received(1, resp({"eval", "script", "1", "a", "argument"}));
  answer(1, ":5\r\n");
  expect_reply(real, ":5\r\n");
}

TEST_P(RedirectCommandsTest, ANewSlotMapConfirmsTheRedirectOfAScript) {
  publish({0}, {1});
  const Words eval = {"EVAL", "script", "1", "a"};
  Outcome& script = run(eval);
  expect_received(0, resp(eval));
  publish({1}, {0});
  answer(0, redirect("MOVED", 1));
  expect_received(1, resp(eval));
  answer(1, ":5\r\n");
  expect_reply(script, ":5\r\n");
}

INSTANTIATE_TEST_SUITE_P(Engines, RedirectCommandsTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::pool::redirect_commands_test
