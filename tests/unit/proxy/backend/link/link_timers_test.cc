// Calls that run out of time, replies that come late, and connections that nobody has used.
#include "proxy/backend/link/link.h"
#include "tests/unit/proxy/backend/link/link_rig.h"

namespace kvferry::backend::link_timers_test {
namespace {

using memcache::Command;
using test::Outcome;

constexpr base::Millis kLong{3'600'000};

class LinkTimersTest : public LinkRig {
 protected:
  LinkTimersTest() { make_link(); }
  /// A call that the backend has got, and that has run out of time.
  void time_out(std::string_view key) {
    host_.pool.timeout = base::Millis(50);
    Outcome& late = get(key);
    expect_received("get " + std::string(key) + "\r\n", backend_.peers.size() - 1);
    ASSERT_TRUE(run_until([&] { return late.is_done; }));
    EXPECT_EQ(late.bytes,
              "SERVER_ERROR kvferry: no answer within 50 ms; the command may have run (pool p, "
              "backend b)\r\n");
    host_.pool.timeout = kLong;
  }
};

TEST_P(LinkTimersTest, ACallThatTakesTooLongFailsAloneAndItsReplyIsDropped) {
  prove();
  time_out("a");
  EXPECT_EQ(link_->stage(), Link::Stage::Up);
  EXPECT_EQ(link_->inflight(), 1U) << "the backend still owes a reply";
  Outcome& b = get("b");
  expect_received("get b\r\n");
  peer().send("VALUE a 0 1\r\nA\r\nEND\r\nVALUE b 0 1\r\nB\r\nEND\r\n");
  ASSERT_TRUE(run_until([&] { return b.is_done; }));
  EXPECT_EQ(b.bytes, "VALUE b 0 1\r\nB\r\nEND\r\n");
  EXPECT_EQ(host_.counters.late_replies.get(), 1U);
  EXPECT_EQ(failed(FailureKind::Timeout), 1U);
  EXPECT_EQ(host_.counters.inflight.get(), 0U);
  EXPECT_EQ(link_->inflight(), 0U);
  EXPECT_EQ(host_.failures, std::vector{FailureKind::Timeout});
  EXPECT_EQ(host_.proven, 2) << "the host hears that the backend speaks again";
}

TEST_P(LinkTimersTest, ALateReplyIsDroppedHoweverItIsCut) {
  prove();
  const std::string replies = "VALUE a 0 5\r\nx\r\nyz\r\nEND\r\nVALUE b 0 1\r\nB\r\nEND\r\n";
  for (std::size_t at = 1; at < replies.size(); at += 3) {
    time_out("a");
    Outcome& b = get("b");
    expect_received("get b\r\n");
    peer().send(replies.substr(0, at));
    rig_.run_turns(3);
    peer().send(replies.substr(at));
    ASSERT_TRUE(run_until([&] { return b.is_done; }));
    ASSERT_EQ(b.bytes, "VALUE b 0 1\r\nB\r\nEND\r\n") << at;
  }
  EXPECT_EQ(backend_.peers.size(), 1U);
}

TEST_P(LinkTimersTest, ALateReplyThatHadBegunGoesOnIntoNothing) {
  prove();
  host_.pool.timeout = base::Millis(50);
  Outcome& a = get("a");
  expect_received("get a\r\n");
  peer().send("VALUE a 0 10\r\n01234");
  ASSERT_TRUE(run_until([&] { return a.is_done; }));
  EXPECT_TRUE(a.is_broken);
  host_.pool.timeout = kLong;
  Outcome& b = get("b");
  expect_received("get b\r\n");
  peer().send("56789\r\nEND\r\nEND\r\n");
  ASSERT_TRUE(run_until([&] { return b.is_done; }));
  EXPECT_EQ(b.bytes, "END\r\n");
}

TEST_P(LinkTimersTest, StrayBytesBehindALateReplyAnswerNobody) {
  prove();
  time_out("a");
  peer().send("END\r\nEND\r\n");
  ASSERT_TRUE(run_until([&] { return link_->stage() == Link::Stage::Down; }));
  EXPECT_EQ(host_.counters.stray_replies.get(), 1U);
}

TEST_P(LinkTimersTest, AConnectionThatOwesAReplyForTooLongIsClosed) {
  host_.pool.stall_timeout = base::Millis(1200);
  prove();
  time_out("a");
  Outcome& b = send(Command::Set, "set b 0 0 1\r\nx\r\n");
  ASSERT_TRUE(run_until([&] { return b.is_done; }));
  EXPECT_EQ(b.bytes,
            "SERVER_ERROR kvferry: connection to backend lost; the command may have run (pool p, "
            "backend b)\r\n");
  EXPECT_EQ(host_.failures, (std::vector{FailureKind::Timeout, FailureKind::Closed}));
  get("c");
  expect_received("get c\r\n", 1);
}

TEST_P(LinkTimersTest, AConnectionIsClosedForItsDebtThoughNobodyWaits) {
  host_.pool.stall_timeout = base::Millis(1200);
  prove();
  time_out("a");
  ASSERT_TRUE(run_until([&] { return link_->stage() == Link::Stage::Down; }));
}

TEST_P(LinkTimersTest, ACallBehindALateReplyHasItsOwnTime) {
  host_.pool.stall_timeout = kLong;
  prove();
  for (int i = 0; i < 3; ++i) {
    time_out("a");
  }
  peer().send("END\r\nEND\r\nEND\r\n");
  ASSERT_TRUE(run_until([&] { return link_->inflight() == 0; }));
  time_out("b");
  EXPECT_EQ(backend_.peers.size(), 1U);
}

TEST_P(LinkTimersTest, CallsOfABackendThatStaysSilentFailOneByOne) {
  host_.pool.timeout = base::Millis(100);
  prove();
  Outcome& a = get("a");
  rig_.run_for(base::Millis(60));
  Outcome& b = get("b");
  ASSERT_TRUE(run_until([&] { return b.is_done; }));
  EXPECT_LT(a.order, b.order);
  EXPECT_EQ(failed(FailureKind::Timeout), 2U);
}

TEST_P(LinkTimersTest, ACallWaitsForAConnectionNoLongerThanQueueTimeout) {
  host_.pool.queue_timeout = base::Millis(60);
  host_.awaits = true;
  host_.backend_address = test::refusing_address(loop());
  Outcome& a = get("a");
  ASSERT_TRUE(run_until([&] { return a.is_done; }));
  EXPECT_EQ(a.bytes, "SERVER_ERROR kvferry: not sent within 60 ms (pool p, backend b)\r\n");
  EXPECT_EQ(link_->queued_bytes(), 0U);
  host_.backend_address = backend_.address();
  host_.pool.queue_timeout = kLong;
  Outcome& b = get("b");
  expect_received("get b\r\n");
  peer().send("END\r\n");
  ASSERT_TRUE(run_until([&] { return b.is_done; }));
}

TEST_P(LinkTimersTest, AnUploadWaitsForAConnectionNoLongerEither) {
  host_.pool.queue_timeout = base::Millis(60);
  host_.awaits = true;
  host_.backend_address = test::refusing_address(loop());
  make_link(Link::Use::Exclusive);
  Outcome& up = upload(100);
  up.call->body_sink->on_body(*up.call, "some", false);
  ASSERT_TRUE(run_until([&] { return up.is_done; }));
  EXPECT_EQ(link_->queued_bytes(), 0U);
}

class LinkIdleTest : public LinkRig {
 protected:
  LinkIdleTest() {
    make_link();
    host_.pool.idle_check = base::Millis(20);
  }
  void leave_idle() {
    prove();
    link_->run_maintenance();
    rig_.run_for(base::Millis(25));
    link_->run_maintenance();
    ASSERT_EQ(link_->stage(), Link::Stage::Idle);
  }
};

TEST_P(LinkIdleTest, AnUnusedConnectionIsAskedBeforeACallIsSent) {
  leave_idle();
  Outcome& a = get("a");
  expect_received("version\r\n");
  rig_.run_for(base::Millis(10));
  EXPECT_EQ(peer().data, "");
  peer().send("VERSION 1.6.18\r\n");
  expect_received("get a\r\n");
  peer().send("END\r\n");
  ASSERT_TRUE(run_until([&] { return a.is_done; }));
  EXPECT_EQ(a.bytes, "END\r\n");
  EXPECT_EQ(host_.counters.connects.get(), 1U);
  EXPECT_EQ(host_.counters.links_up.get(), 1U);
}

TEST_P(LinkIdleTest, OneThatDoesNotAnswerIsReplacedAndNothingIsLost) {
  host_.pool.connect_timeout = base::Millis(50);
  leave_idle();
  Outcome& write = send(Command::Set, "set a 0 0 1\r\nx\r\n");
  expect_received("version\r\n");
  expect_received("set a 0 0 1\r\nx\r\n", 1);
  peer().send("STORED\r\n");
  ASSERT_TRUE(run_until([&] { return write.is_done; }));
  EXPECT_EQ(write.bytes, "STORED\r\n");
  EXPECT_TRUE(host_.failures.empty());
  EXPECT_EQ(host_.counters.links_up.get(), 1U);
}

TEST_P(LinkIdleTest, AnIdleCloseIsNoFailure) {
  leave_idle();
  peer().close();
  ASSERT_TRUE(run_until([&] { return link_->stage() == Link::Stage::Down; }));
  EXPECT_TRUE(host_.failures.empty());
  EXPECT_EQ(host_.counters.links_up.get(), 0U);
}

TEST_P(LinkIdleTest, AConnectionInUseIsNotIdle) {
  prove();
  Outcome& a = get("a");
  link_->run_maintenance();
  rig_.run_for(base::Millis(25));
  link_->run_maintenance();
  EXPECT_EQ(link_->stage(), Link::Stage::Up);
  peer().send("END\r\n");
  ASSERT_TRUE(run_until([&] { return a.is_done; }));
}

INSTANTIATE_TEST_SUITE_P(Engines, LinkTimersTest, testing::ValuesIn(test::kEngines), test::name_of);
INSTANTIATE_TEST_SUITE_P(Engines, LinkIdleTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::backend::link_timers_test
