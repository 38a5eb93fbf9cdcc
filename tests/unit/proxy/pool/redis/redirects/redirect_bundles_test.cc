// The per-slot parts of a read that share one call, and how redirects and failures take them apart.
#include "proxy/pool/redis/redirects/kept_request.h"
#include "tests/unit/proxy/pool/redis/redirects/redirect_rig.h"

namespace kvferry::pool::redirect_bundles_test {
namespace {

class RedirectBundlesTest : public redirect_rig::RedirectRig {
 protected:
  /// Returns one MGET for each of `keys`.
  static std::string parts(const Words& keys) {
    std::string bytes;
    for (const std::string& key : keys) {
      bytes += resp({"MGET", key});
    }
    return bytes;
  }
  static std::string one(const std::string& value) { return "*1\r\n" + bulk(value); }
  static std::string all(const Words& values) { return resp(values); }
  std::uint64_t calls_at(std::size_t node) const {
    return pool_->backends()[node]->stats().inflight.get();
  }
};

TEST_P(RedirectBundlesTest, AReadTakesOneCallForEachNodeAndAWriteOneForEachSlot) {
  publish({0, 1});
  Outcome& read = run({"MGET", "b", "a", "c", "{b}2", "d"});
  expect_received(0, resp({"MGET", "b", "{b}2"}) + parts({"c", "d"}));
  expect_received(1, parts({"a"}));
  EXPECT_EQ(calls_at(0), 1U);
  EXPECT_EQ(pool_->backends()[0]->stats().requests.get(), 3U);
  answer(1, one("A"));
  answer(0, all({"B", "B2"}) + one("C") + one("D"));
  expect_reply(read, all({"B", "A", "C", "B2", "D"}));

  Outcome& count = run({"EXISTS", "b", "c", "d"});
  expect_received(0, resp({"EXISTS", "b"}) + resp({"EXISTS", "c"}) + resp({"EXISTS", "d"}));
  answer(0, ":1\r\n:0\r\n:1\r\n");
  expect_reply(count, ":2\r\n");

  run({"DEL", "b", "c"});
  EXPECT_EQ(calls_at(0), 2U);
}

TEST_P(RedirectBundlesTest, RepliesOfAnySizeAreJoinedAtAnyCut) {
  publish({0});
  for (const std::size_t size : {0U, 600U, 2'000U, 40'000U}) {
    const std::string value = test::pattern(size);
    const std::string replies = one(value) + one("C") + one(value);
    for (std::size_t cut_at = 1; cut_at < replies.size(); cut_at += 1 + size / 7) {
      Outcome& read = run({"MGET", "b", "c", "d"});
      expect_received(0, parts({"b", "c", "d"}));
      answer(0, replies.substr(0, cut_at));
      answer(0, replies.substr(cut_at));
      expect_reply(read, all({value, "C", value}));
    }
  }
}

TEST_P(RedirectBundlesTest, PartsAreTheSameWhenTheyAreCopiedFromTheClientsBytes) {
  publish({0});
  const Words words = {"MGET", "b", "", std::string(3000, 'k'), "$1\r\nc\r\n"};
  const std::string expected = parts({words.begin() + 1, words.end()});
  run(words);
  expect_received(0, expected);
  parse_requests(resp(words), version_, 0, [&](const redis::Request& request) {
    pool_->send(*sink_.make(memcache::Command::Unknown, lane_).call, request);
  });
  expect_received(0, expected);
}

TEST_P(RedirectBundlesTest, ManySlotsFormSeveralBundles) {
  publish({0});
  Words keys;
  std::string replies;
  for (int i = 0; i < 100; ++i) {
    keys.push_back("k" + std::to_string(i));
    replies += one(keys.back());
  }
  Words words = keys;
  words.insert(words.begin(), "MGET");
  Outcome& read = run(words);
  expect_received(0, parts(keys));
  EXPECT_EQ(calls_at(0), 4U);
  answer(0, replies);
  expect_reply(read, all(keys));
}

TEST_P(RedirectBundlesTest, OnlyTheRedirectedPartIsResentWhereverItStands) {
  publish({0}, {1});
  for (const Words& keys : {Words{"a", "b", "c"}, Words{"b", "a", "c"}, Words{"b", "c", "a"}}) {
    lane_ = 1;
    Outcome& read = run({"MGET", keys[0], keys[1], keys[2]});
    lane_ = 2;
    Outcome& other = run({"MGET", "d", "e"});
    expect_received(0, parts(keys) + parts({"d", "e"}));
    for (const std::string& key : keys) {
      answer(0, key == "a" ? redirect("MOVED", 1) : one(key));
    }
    answer(0, one("d") + one("e"));
    expect_reply(other, all({"d", "e"}));
    expect_received(1, parts({"a"}));
    answer(1, one("a"));
    expect_reply(read, all(keys));
    EXPECT_EQ(calls_at(0), 0U);
  }
  EXPECT_TRUE(pool_->is_drained());
}

TEST_P(RedirectBundlesTest, APartFollowsAskAlone) {
  publish({0}, {1});
  Outcome& read = run({"MGET", "b", "a", "c"});
  expect_received(0, parts({"b", "a", "c"}));
  answer(0, one("B") + redirect("ASK", 1) + one("C"));
  ask_until_followed(0, 1, parts({"a"}));
  answer(1, "+OK\r\n" + one("A"));
  expect_reply(read, all({"B", "A", "C"}));
}

TEST_P(RedirectBundlesTest, APartKeepsItsPlaceInTheClientsOrder) {
  publish({0}, {1});
  run({"SET", "a", "1"});
  Outcome& read = run({"MGET", "b", "a"});
  run({"SET", "a", "2"});
  expect_received(0, resp({"SET", "a", "1"}) + parts({"b", "a"}) + resp({"SET", "a", "2"}));
  const std::string moved = redirect("MOVED", 1);
  answer(0, moved + one("B") + moved + moved);
  expect_received(1, resp({"SET", "a", "1"}) + parts({"a"}) + resp({"SET", "a", "2"}));
  answer(1, "+OK\r\n" + one("1") + "+OK\r\n");
  expect_reply(read, all({"B", "1"}));
}

TEST_P(RedirectBundlesTest, TheUnansweredPartsFollowAFailover) {
  publish({0}, {1});
  Outcome& read = run({"MGET", "b", "c", "d"});
  expect_received(0, parts({"b", "c", "d"}));
  answer(0, one("B"));
  Outcome& unsent = run({"MGET", "e", "f"});
  publish({1}, {0});
  cut(0);
  expect_received(1, parts({"c", "d", "e", "f"}));
  reply(1, one("C") + one("D") + one("E") + one("F"));
  expect_reply(read, all({"B", "C", "D"}));
  expect_reply(unsent, all({"E", "F"}));
}

TEST_P(RedirectBundlesTest, AnErrorFailsItsOwnPartAndALostLinkAllUnansweredOnes) {
  options_.on_partial = backend::OnPartial::Null;
  publish({0});
  Outcome& read = run({"MGET", "b", "c", "d", "e", "f", "g"});
  expect_received(0, parts({"b", "c", "d", "e", "f", "g"}));
  answer(0, "-NOPERM b\r\n" + one("C") + all({"D", "too many"}) + one("E"));
  cut(0);
  const std::string null = "$-1\r\n";
  expect_reply(read, "*6\r\n" + null + bulk("C") + null + bulk("E") + null + null);
}

TEST_P(RedirectBundlesTest, BundledPartsCountTowardsMaxInflight) {
  options_.max_inflight = 8;
  publish({0});
  run({"MGET", "b", "c", "d", "e", "f"});
  run({"MGET", "g", "h"});
  expect_received(0, parts({"b", "c", "d", "e", "f"}));
  expect_silence(0);
  answer(0, one("B") + one("C") + one("D") + one("E") + one("F"));
  expect_received(0, parts({"g", "h"}));
  EXPECT_EQ(calls_at(0), 1U);
}

INSTANTIATE_TEST_SUITE_P(Engines, RedirectBundlesTest, testing::ValuesIn(test::kEngines),
                         test::name_of);

}  // namespace
}  // namespace kvferry::pool::redirect_bundles_test
