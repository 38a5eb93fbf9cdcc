// What goes on, and what fails, when a connection is lost.
#include <random>
#include <vector>

#include "core/protocol/redis_commands/command_table.h"
#include "core/protocol/resp/request_parser.h"
#include "proxy/backend/link/link.h"
#include "tests/unit/proxy/backend/link/link_rig.h"

namespace kvferry::backend::link_loss_test {
namespace {

using memcache::Command;
using test::Outcome;

constexpr int kPlenty = 1'000'000;
const std::string kLostLine =
    "SERVER_ERROR kvferry: connection to backend lost; the command may have run (pool p, backend "
    "b)\r\n";

class LinkLossTest : public LinkRig {
 protected:
  LinkLossTest() {
    make_link();
    host_.repeats_left = kPlenty;
  }
  Outcome& set(std::string_view key, std::uint64_t lane = 1) {
    return send(Command::Set, "set " + std::string(key) + " 0 0 1\r\nx\r\n", lane);
  }
};

TEST_P(LinkLossTest, ReadsAreSentAgainInTheirOldOrder) {
  prove();
  Outcome& a = get("a");
  Outcome& b = get("b", 2);
  expect_received("get a\r\nget b\r\n");
  peer().close();
  expect_received("get a\r\nget b\r\n", 1);
  Outcome& c = get("c");
  expect_received("get c\r\n", 1);
  peer().send("VALUE a 0 1\r\nA\r\nEND\r\nEND\r\nVALUE c 0 1\r\nC\r\nEND\r\n");
  ASSERT_TRUE(run_until([&] { return c.is_done; }));
  EXPECT_EQ(a.bytes, "VALUE a 0 1\r\nA\r\nEND\r\n");
  EXPECT_EQ(b.bytes, "END\r\n");
  EXPECT_EQ(c.bytes, "VALUE c 0 1\r\nC\r\nEND\r\n");
  EXPECT_EQ(host_.counters.repeats.get(), 2U);
  EXPECT_EQ(host_.counters.inflight.get(), 0U);
  EXPECT_EQ(host_.lost, 1);
}

TEST_P(LinkLossTest, AReadIsSentAgainAsOftenAsRetriesSay) {
  host_.pool.retries = 2;
  prove();
  Outcome& a = get("a");
  for (std::size_t connection = 0; connection < 3; ++connection) {
    expect_received("get a\r\n", connection);
    ASSERT_FALSE(a.is_done);
    host_.awaits =
        true;  // Connections that end before they were of use are replaced after a pause.
    peer().close();
  }
  ASSERT_TRUE(run_until([&] { return a.is_done; }));
  EXPECT_EQ(a.bytes, kLostLine);
}

TEST_P(LinkLossTest, WithoutABudgetReadsFail) {
  host_.repeats_left = 1;
  prove();
  Outcome& a = get("a");
  Outcome& b = get("b");
  expect_received("get a\r\nget b\r\n");
  peer().close();
  ASSERT_TRUE(run_until([&] { return b.is_done; }));
  EXPECT_EQ(b.bytes, kLostLine);
  expect_received("get a\r\n", 1);
  peer().send("END\r\n");
  ASSERT_TRUE(run_until([&] { return a.is_done; }));
}

TEST_P(LinkLossTest, WritesThatWereSentFailAndThoseBehindThemGoOn) {
  prove();
  Outcome& first = set("a");
  Outcome& read = get("a");
  expect_received("set a 0 0 1\r\nx\r\nget a\r\n");
  peer().close();
  ASSERT_TRUE(run_until([&] { return first.is_done; }));
  EXPECT_EQ(first.bytes, kLostLine);
  expect_received("get a\r\n", 1);
  peer().send("END\r\n");
  ASSERT_TRUE(run_until([&] { return read.is_done; }));
  EXPECT_EQ(read.bytes, "END\r\n");
}

TEST_P(LinkLossTest, AReadThatAWriteOfItsSessionHasFollowedFails) {
  prove();
  Outcome& overtaken = get("a", 1);  // It would see what the set has left.
  Outcome& other = get("a", 2);
  Outcome& write = set("a", 1);
  Outcome& behind = get("a", 1);
  expect_received("get a\r\nget a\r\nset a 0 0 1\r\nx\r\nget a\r\n");
  peer().close();
  expect_received("get a\r\nget a\r\n", 1);
  EXPECT_EQ(overtaken.bytes, kLostLine);
  EXPECT_EQ(write.bytes, kLostLine);
  peer().send("END\r\nEND\r\n");
  ASSERT_TRUE(run_until([&] { return behind.is_done; }));
  EXPECT_EQ(other.bytes, "END\r\n");
}

TEST_P(LinkLossTest, IdempotentWritesAreSentAgainWhereThatIsWanted) {
  host_.pool.retry_writes = RetryWrites::Idempotent;
  host_.pool.retry_reads = false;
  prove();
  Outcome& write = set("a");
  Outcome& read = get("b", 2);
  Outcome& count = send(Command::Incr, "incr n 1\r\n", 3);
  expect_received("set a 0 0 1\r\nx\r\nget b\r\nincr n 1\r\n");
  peer().close();
  expect_received("set a 0 0 1\r\nx\r\n", 1);
  EXPECT_EQ(read.bytes, kLostLine);
  EXPECT_EQ(count.bytes, kLostLine);
  peer().send("STORED\r\n");
  ASSERT_TRUE(run_until([&] { return write.is_done; }));
  EXPECT_EQ(write.bytes, "STORED\r\n");
}

TEST_P(LinkLossTest, WhatNoBackendHasSeenMovesToTheNextConnection) {
  host_.repeats_left = 0;
  prove();
  Outcome& write = set("a");
  link_->on_closed(ECONNRESET);  // Before the turn has ended, so nothing was sent.
  Outcome& next = get("b");
  expect_received("set a 0 0 1\r\nx\r\nget b\r\n", 1);
  peer().send("STORED\r\nEND\r\n");
  ASSERT_TRUE(run_until([&] { return next.is_done; }));
  EXPECT_EQ(write.bytes, "STORED\r\n");
  EXPECT_EQ(host_.counters.repeats.get(), 0U);
}

TEST_P(LinkLossTest, AReplyOfWhichAPartWasPassedOnIsNotAskedForAgain) {
  prove();
  Outcome& a = get("a");
  Outcome& b = get("b");
  expect_received("get a\r\nget b\r\n");
  peer().send("VALUE a 0 100\r\nonly a part");
  ASSERT_TRUE(run_until([&] { return a.parts == 1; }));
  peer().close();
  expect_received("get b\r\n", 1);
  EXPECT_TRUE(a.is_broken);
  peer().send("END\r\n");
  ASSERT_TRUE(run_until([&] { return b.is_done; }));
  EXPECT_EQ(b.bytes, "END\r\n");
}

TEST_P(LinkLossTest, ADamagedReplyFailsItsCallAndOthersAreAskedAgain) {
  prove();
  Outcome& a = get("a");
  Outcome& b = get("b");
  expect_received("get a\r\nget b\r\n");
  peer().send("STORED\r\n");
  ASSERT_TRUE(run_until([&] { return a.is_done; }));
  EXPECT_TRUE(a.is_failure());
  expect_received("get b\r\n", 1);
  peer().send("END\r\n");
  ASSERT_TRUE(run_until([&] { return b.is_done; }));
  EXPECT_EQ(b.bytes, "END\r\n");
}

TEST_P(LinkLossTest, CallsWaitForAServerThatIsAwaited) {
  prove();
  host_.awaits = true;
  backend_.stop();
  Outcome& a = get("a");
  ASSERT_TRUE(run_until([&] { return host_.failures.size() >= 3; }));
  Outcome& b = get("b");
  EXPECT_FALSE(a.is_done);
  backend_.restart();
  expect_received("get a\r\nget b\r\n", 1);
  peer().send("END\r\nEND\r\n");
  ASSERT_TRUE(run_until([&] { return b.is_done; }));
  EXPECT_EQ(a.bytes, "END\r\n");
}

TEST_P(LinkLossTest, WhenTheServerIsNoLongerAwaitedTheyFail) {
  prove();
  Outcome& read = get("a");
  expect_received("get a\r\n");
  host_.awaits = true;
  backend_.stop();
  ASSERT_TRUE(run_until([&] { return !host_.failures.empty(); }));
  Outcome& late = get("b");
  ASSERT_TRUE(run_until([&] { return host_.failures.size() >= 3; }));
  host_.awaits = false;
  ASSERT_TRUE(run_until([&] { return late.is_done; }));
  EXPECT_EQ(read.bytes, kLostLine) << "it had been sent";
  EXPECT_EQ(read.failure, call::outcome_unknown(FailureKind::Closed));
  EXPECT_EQ(late.failure, call::not_sent(FailureKind::ConnectRefused));
  EXPECT_EQ(late.bytes,
            "SERVER_ERROR kvferry: could not connect to backend: Connection refused (pool p, "
            "backend b)\r\n");
  EXPECT_EQ(link_->admit(), FailureKind::Down);
  EXPECT_EQ(host_.counters.inflight.get(), 0U);
}

TEST_P(LinkLossTest, AnUploadWaitsForAnAwaitedServerToo) {
  host_.awaits = true;
  backend_.stop();
  make_link(Link::Use::Exclusive);
  Outcome& up = upload(5);
  ASSERT_TRUE(run_until([&] { return host_.failures.size() >= 2; }));
  ASSERT_FALSE(up.is_done);
  up.call->body_sink->on_body(*up.call, "he", false);
  backend_.restart();
  up.call->body_sink->on_body(*up.call, "llo\r\n", true);
  expect_received("set k 0 0 5\r\nhello\r\n");
  peer().send("STORED\r\n");
  ASSERT_TRUE(run_until([&] { return up.is_done; }));
  EXPECT_EQ(up.bytes, "STORED\r\n");
}

/// Takes any parts, and remembers the last one.
class LastPart final : public call::ReplySink {
 public:
  explicit LastPart(call::CallPool& calls) : calls_(calls) {}
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override {
    ++parts;
    if (part.is_last) {
      bytes = part.bytes;
      is_done = true;
      calls_.release(call);
    }
    return call::Flow::Continue;
  }
  std::string bytes;
  int parts = 0;
  bool is_done = false;

 private:
  call::CallPool& calls_;
};

TEST_P(LinkLossTest, ACallWithSeveralRequestsIsNotRepeatedOnceOneOfThemIsAnswered) {
  host_.pool.protocol = Protocol::Redis;
  make_link();
  const std::string request = "*2\r\n$3\r\nGET\r\n$1\r\na\r\n";
  Outcome& first = send(Command::Unknown, request);
  expect_received(request);
  peer().send("$1\r\nA\r\n");
  ASSERT_TRUE(run_until([&] { return first.is_done; }));
  LastPart sink(calls_);
  call::Call& both = calls_.acquire();
  both.sink = &sink;
  both.redis_command = redis::find_command("get")->id;
  both.reply_count = 2;
  ASSERT_FALSE(link_->admit().has_value());
  link_->write(request + request);
  link_->commit(both);
  expect_received(request + request);
  peer().close();
  expect_received(request + request, 1);
  peer().send("$1\r\nA\r\n");
  ASSERT_TRUE(run_until([&] { return sink.parts == 1; }));
  host_.pool.retries = 10;
  peer().close();
  ASSERT_TRUE(run_until([&] { return sink.is_done; }));
  EXPECT_TRUE(sink.bytes.starts_with("-UNAVAIL kvferry: connection lost after")) << sink.bytes;
}

TEST_P(LinkLossTest, AHalfSentCallIsNotSentAgainOnceOneOfItsRequestsIsAnswered) {
  constexpr std::size_t kBeyondSocketBuffers = std::size_t{24} << 20;
  host_.pool.protocol = Protocol::Redis;
  host_.pool.max_queue_bytes = 2 * kBeyondSocketBuffers;
  make_link();
  const std::string request = "*2\r\n$3\r\nGET\r\n$1\r\na\r\n";
  Outcome& first = send(Command::Unknown, request);
  expect_received(request);
  peer().send("$1\r\nA\r\n");
  ASSERT_TRUE(run_until([&] { return first.is_done; }));
  peer().stream->pause_reading();
  LastPart sink(calls_);
  call::Call& both = calls_.acquire();
  both.sink = &sink;
  both.redis_command = redis::find_command("get")->id;
  both.reply_count = 2;
  ASSERT_FALSE(link_->admit().has_value());
  link_->write(request + "*2\r\n$3\r\nGET\r\n$" + std::to_string(kBeyondSocketBuffers) + "\r\n" +
               std::string(kBeyondSocketBuffers, 'k') + "\r\n");
  link_->commit(both);
  Outcome& behind = send(Command::Unknown, request, 2);
  behind.call->redis_command = both.redis_command;  // With io_uring it counts as sent.
  peer().send("$1\r\nA\r\n");
  ASSERT_TRUE(run_until([&] { return sink.parts == 1; }));
  peer().close();
  ASSERT_TRUE(run_until([&] { return sink.is_done; }));
  EXPECT_NE(sink.bytes.find("may have run"), std::string::npos) << sink.bytes;
  expect_received(request, 1);
  peer().send("$1\r\nB\r\n");
  ASSERT_TRUE(run_until([&] { return behind.is_done; }));
  EXPECT_EQ(behind.bytes, "$1\r\nB\r\n");
}

TEST_P(LinkLossTest, ARetiredLinkSendsNothingAgain) {
  prove();
  Outcome& a = get("a");
  expect_received("get a\r\n");
  link_->retire();
  peer().close();
  ASSERT_TRUE(run_until([&] { return a.is_done; }));
  EXPECT_EQ(a.bytes, kLostLine);
  EXPECT_EQ(backend_.peers.size(), 1U);
}

TEST_P(LinkLossTest, AnotherLinkTakesWhatWasNotSent) {
  host_.awaits = true;
  const net::Address good = backend_.address();
  host_.backend_address = test::refusing_address(loop());
  Outcome& a = get("a");
  Outcome& b = set("b");
  ASSERT_TRUE(run_until([&] { return host_.failures.size() >= 2; }));
  host_.backend_address = good;
  Link other(host_, loop(), Link::Use::Shared);
  other.adopt_unsent(*link_);
  EXPECT_TRUE(link_->is_empty());
  EXPECT_EQ(link_->queued_bytes(), 0U);
  link_->retire();
  expect_received("get a\r\nset b 0 0 1\r\nx\r\n");
  peer().send("END\r\nSTORED\r\n");
  ASSERT_TRUE(run_until([&] { return b.is_done; }));
  EXPECT_EQ(a.bytes, "END\r\n");
}

std::string reply_to(std::string_view key) {
  return "$" + std::to_string(key.size()) + "\r\n" + std::string(key) + "\r\n";
}

/// A server that answers each request with its last word, the key. Its connections end every now
/// and then, in the middle of a reply or without a word.
class ShortLived {
 public:
  explicit ShortLived(std::uint32_t seed) : chosen_(seed) {}

  void serve(test::Peer& peer) {
    resp::RequestParser parser({});
    while (!peer.data.empty()) {
      const auto parsed = parser.parse(peer.data);
      if (!parsed.is_done() || !answer(peer, parsed.value().args.back())) {
        return;
      }
      peer.data.erase(0, parsed.value().size_bytes);
    }
  }
  int ends() const { return ends_; }

 private:
  /// False: the connection has ended.
  bool answer(test::Peer& peer, std::string_view key) {
    const std::string reply = reply_to(key);
    if (chosen_() % 40 != 0) {
      peer.send(reply);
      return true;
    }
    ++ends_;
    peer.data.clear();
    if (chosen_() % 2 == 0) {
      peer.send(reply.substr(0, chosen_() % reply.size()));
      peer.finish();
    } else {
      peer.close();
    }
    return false;
  }

  std::mt19937 chosen_;
  int ends_ = 0;
};

TEST_P(LinkLossTest, EachReadGetsItsOwnAnswerHoweverConnectionsEnd) {
  const std::uint32_t seed = std::random_device()();
  SCOPED_TRACE(seed);
  host_.pool.protocol = Protocol::Redis;
  host_.pool.retries = 255;
  host_.awaits = true;
  make_link();
  ShortLived server(seed);
  backend_.on_input = [&](test::Peer& peer) { server.serve(peer); };
  std::mt19937 chosen(seed + 1);
  std::vector<std::pair<std::string, Outcome*>> asked;
  for (int i = 0; i < 3000; ++i) {
    std::string key = std::to_string(i) + std::string(chosen() % 4 == 0 ? chosen() % 5000 : 3, 'x');
    Outcome& outcome = send(
        Command::Unknown,
        "*2\r\n$3\r\nGET\r\n$" + std::to_string(key.size()) + "\r\n" + key + "\r\n", chosen() % 5);
    outcome.call->redis_command = redis::find_command("get")->id;
    asked.emplace_back(std::move(key), &outcome);
    if (chosen() % 30 == 0) {
      rig_.run_turns(static_cast<int>(chosen() % 4));
    }
  }
  ASSERT_TRUE(run_until([&] { return sink_.answered() == 3000; }));
  EXPECT_GT(server.ends(), 10);
  for (const auto& [key, outcome] : asked) {
    // Of a long reply a part may have been passed on before it was cut.
    ASSERT_TRUE(outcome->bytes == reply_to(key) || outcome->is_broken)
        << key.substr(0, 20) << ": " << outcome->bytes.substr(0, 100);
  }
}

TEST_P(LinkLossTest, StopSendingCountsASendInFlightAsSent) {
  prove();
  Outcome& flushed = set("a");
  rig_.run_turns(1);  // With io_uring, the send completes in the next turn.
  Outcome& queued = set("b");
  link_->stop_sending();
  ASSERT_TRUE(queued.is_done);
  EXPECT_FALSE(queued.failure.may_have_run);
  ASSERT_FALSE(flushed.is_done) << flushed.bytes;
  expect_received("set a 0 0 1\r\nx\r\n");
  peer().send("STORED\r\n");
  ASSERT_TRUE(run_until([&] { return peer().is_gone(); }));
  EXPECT_EQ(flushed.bytes, "STORED\r\n");
  EXPECT_EQ(peer().data, "");
}

INSTANTIATE_TEST_SUITE_P(Engines, LinkLossTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::backend::link_loss_test
