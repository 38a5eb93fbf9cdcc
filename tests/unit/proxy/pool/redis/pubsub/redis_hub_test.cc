#include "proxy/pool/redis/pubsub/redis_hub.h"

#include <string>
#include <vector>

#include "tests/unit/proxy/pool/redis/redis_pool_rig.h"

namespace kvferry::pool::redis_hub_test {
namespace {

using call::ChannelKind;

/// A session that writes down what it is told.
class Listener final : public call::Subscriber {
 public:
  ~Listener() override {
    if (hub != nullptr) {
      hub->forget(*this);
    }
  }
  void on_message(call::MessageText& message) override { heard += message.in(resp::Version::Two); }
  void on_joined(const call::Channel& channel) override { joined += channel.name + " "; }
  void on_subscribed(std::string_view error_in) override {
    ++answers;
    error = error_in;
  }
  void on_dropped() override {
    hub = nullptr;
    is_dropped = true;
  }

  call::SubscriptionHub* hub = nullptr;
  std::string heard;
  std::string joined;
  std::string error;
  int answers = 0;
  bool is_dropped = false;
};

class RedisHubTest : public RedisPoolRig {
 protected:
  RedisHubTest() {
    options_.redis.subscribe_on = backend::SubscribeOn::Owner;
    options_.redis.subscriber_connections = backend::SubscriberConnections::Shared;
    options_.redis.on_gap = backend::OnGap::Resubscribe;
  }

  void subscribe(Listener& listener, const Words& names, ChannelKind kind = ChannelKind::Channel) {
    listener.hub = pool_->hub();
    const std::vector<std::string_view> views(names.begin(), names.end());
    listener.hub->subscribe(listener, kind, views);
  }
  /// As subscribe(), and the backend, which has sent nothing else, confirms.
  void subscribe_well(Listener& listener, std::size_t backend, const Words& names) {
    subscribe(listener, names);
    expect_received(backend, resp(with("SUBSCRIBE", names)));
    reply(backend, joined("subscribe", names));
    ASSERT_TRUE(run_until([&] { return listener.answers != 0; }));
    ASSERT_EQ(listener.error, "");
  }
  static Words with(const std::string& verb, const Words& names) {
    Words words = {verb};
    words.insert(words.end(), names.begin(), names.end());
    return words;
  }
  static std::string joined(std::string_view verb, const Words& names) {
    std::string text;
    for (const std::string& name : names) {
      text += "*3\r\n" + bulk(verb) + bulk(name) + ":1\r\n";
    }
    return text;
  }
  static std::string message(std::string_view channel, std::string_view payload) {
    return resp({"message", std::string(channel), std::string(payload)});
  }
  const pubsub::PubsubStats& stats() { return *pool_->hub()->shared_stats(); }
  pubsub::SubscriptionCounts::Row counts(std::string_view name,
                                         ChannelKind kind = ChannelKind::Channel) {
    return pool_->hub()->shared_counts()->counts.find(kind, name);
  }
  void settle() { rig_.run_for(base::Millis(15)); }
};

TEST_P(RedisHubTest, AnswersWhenTheServerHasConfirmed) {
  make(2);
  Listener one;
  subscribe(one, {key(1), key(1, 1)});
  expect_received(1, resp({"SUBSCRIBE", key(1), key(1, 1)}));
  reply(1, joined("subscribe", {key(1)}));
  settle();
  EXPECT_EQ(one.answers, 0) << "all of it, or nothing";
  reply(1, joined("subscribe", {key(1, 1)}) + message(key(1), "x"));
  ASSERT_TRUE(run_until([&] { return !one.heard.empty(); }));
  EXPECT_EQ(one.answers, 1);
  EXPECT_EQ(one.joined, key(1) + " " + key(1, 1) + " ");
  EXPECT_EQ(one.heard, message(key(1), "x"));
  EXPECT_TRUE(fakes_[0]->peers.empty());
}

TEST_P(RedisHubTest, WaitsForTheOtherServersButDoesNotNeedThem) {
  options_.redis.subscribe_on = backend::SubscribeOn::All;
  options_.timeout.reset();
  make(3);
  fakes_[2]->stop();
  Listener one;
  subscribe(one, {key(0)});
  for (const std::size_t i : {0U, 1U}) {
    expect_received(i, resp({"SUBSCRIBE", key(0)}));
  }
  reply(0, joined("subscribe", {key(0)}));
  ASSERT_TRUE(run_until([&] { return one.answers == 1; })) << "one is silent, and one is down";
  EXPECT_EQ(one.error, "");
  reply(1, joined("subscribe", {key(0)}) + message(key(0), "x"));
  ASSERT_TRUE(run_until([&] { return !one.heard.empty(); }));
  EXPECT_EQ(counts(key(0)).taps, 1U);
}

TEST_P(RedisHubTest, OneConnectionServesAllWhoListen) {
  make(1);
  std::vector<Listener> all(3);
  subscribe_well(all[0], 0, {"a"});
  for (Listener* const late : {&all[1], &all[2]}) {
    subscribe(*late, {"a"});
    EXPECT_EQ(late->answers, 1) << "the server has been asked already";
  }
  EXPECT_EQ(counts("a").sessions, 3U);
  EXPECT_EQ(counts("a").taps, 1U);
  reply(0, message("a", "1"));
  ASSERT_TRUE(run_until([&] { return !all[2].heard.empty(); }));
  EXPECT_TRUE(pool_->hub()->unsubscribe(all[0], ChannelKind::Channel, "a"));
  EXPECT_FALSE(pool_->hub()->unsubscribe(all[0], ChannelKind::Channel, "a"));
  pool_->hub()->forget(all[1]);
  settle();
  EXPECT_EQ(fakes_[0]->received(), "") << "one still listens";
  pool_->hub()->forget(all[2]);
  expect_received(0, resp({"UNSUBSCRIBE", "a"}));
  reply(0, joined("unsubscribe", {"a"}));
  ASSERT_TRUE(run_until([&] { return counts("a").taps == 0; }));
  EXPECT_EQ(stats().deliveries.get(), 3U);
  EXPECT_EQ(stats().messages.get(), 1U);
  EXPECT_EQ(stats().subscribers.get(), 0U);
}

TEST_P(RedisHubTest, AChannelThatIsLeftAndWantedAgainIsAskedForAgain) {
  make(1);
  Listener one;
  subscribe_well(one, 0, {"a"});
  pool_->hub()->forget(one);
  expect_received(0, resp({"UNSUBSCRIBE", "a"}));
  subscribe(one, {"a"});
  settle();
  EXPECT_EQ(one.answers, 1) << "the server is about to forget it";
  reply(0, joined("unsubscribe", {"a"}));
  expect_received(0, resp({"SUBSCRIBE", "a"}));
  reply(0, joined("subscribe", {"a"}));
  ASSERT_TRUE(run_until([&] { return one.answers == 2; }));
  // Within a turn the server is told nothing.
  pool_->hub()->forget(one);
  subscribe(one, {"a"});
  EXPECT_EQ(one.answers, 3);
  settle();
  EXPECT_EQ(fakes_[0]->received(), "");
}

TEST_P(RedisHubTest, PatternsAndNotificationsAreHeardAtAllServers) {
  make(2);
  Listener one;
  subscribe(one, {"k*"}, ChannelKind::Pattern);
  for (const std::size_t i : {0U, 1U}) {
    expect_received(i, resp({"PSUBSCRIBE", "k*"}));
  }
  reply(0, joined("psubscribe", {"k*"}));
  settle();
  EXPECT_EQ(one.answers, 0);
  reply(1, joined("psubscribe", {"k*"}));
  ASSERT_TRUE(run_until([&] { return one.answers == 1; }));
  subscribe(one, {"__keyevent@0__:del"});
  for (const std::size_t i : {0U, 1U}) {
    expect_received(i, resp({"SUBSCRIBE", "__keyevent@0__:del"}));
    reply(i, joined("subscribe", {"__keyevent@0__:del"}) + resp({"pmessage", "k*", "k1", "x"}) +
                 message("__keyevent@0__:del", "k1"));
  }
  const std::size_t each = resp({"pmessage", "k*", "k1", "x"}).size();
  ASSERT_TRUE(run_until([&] { return one.heard.size() >= 2 * each; }));
  EXPECT_EQ(one.answers, 2);
}

TEST_P(RedisHubTest, ShardChannelsAreNamesOfTheirOwn) {
  make(1);
  Listener one;
  subscribe(one, {"a"}, ChannelKind::Shard);
  expect_received(0, resp({"SSUBSCRIBE", "a"}));
  reply(0, joined("ssubscribe", {"a"}) + message("a", "no") + resp({"smessage", "a", "yes"}));
  ASSERT_TRUE(run_until([&] { return !one.heard.empty(); }));
  EXPECT_EQ(one.heard, resp({"smessage", "a", "yes"}));
}

TEST_P(RedisHubTest, AServerThatComesBackIsAskedForAllChannelsInBatches) {
  make(1);
  Words names;
  for (std::size_t i = 0; i <= kTapsPerCommand; ++i) {
    names.push_back("c" + std::to_string(i));
  }
  Listener one;
  subscribe(one, names);
  const Words first(names.begin(), names.end() - 1);
  const Words rest = {names.back()};
  const std::string batches = resp(with("SUBSCRIBE", first)) + resp(with("SUBSCRIBE", rest));
  expect_received(0, batches);
  reply(0, joined("subscribe", names));
  ASSERT_TRUE(run_until([&] { return one.answers == 1; }));
  cut(0);
  ASSERT_TRUE(run_until([&] { return fakes_[0]->peers.size() == 2; }));
  EXPECT_EQ(stats().gaps.get(), 1U);
  EXPECT_EQ(counts("c0").taps, 0U);
  ASSERT_TRUE(run_until([&] { return fakes_[0]->received().size() >= batches.size(); }));
  EXPECT_EQ(fakes_[0]->peers.back()->take().size(), batches.size()) << "in any order";
}

TEST_P(RedisHubTest, MessagesAreHeardAgainAfterALoss) {
  make(1);
  Listener one;
  subscribe_well(one, 0, {"a"});
  cut(0);
  expect_received(0, resp({"SUBSCRIBE", "a"}));
  reply(0, joined("subscribe", {"a"}) + message("a", "again"));
  ASSERT_TRUE(run_until([&] { return !one.heard.empty(); }));
  EXPECT_EQ(one.heard, message("a", "again"));
  EXPECT_EQ(one.answers, 1) << "it is told nothing else";
  EXPECT_EQ(stats().gaps.get(), 1U);
}

TEST_P(RedisHubTest, ClientsAreClosedAfterALossWhereThePoolSaysSo) {
  options_.redis.on_gap = backend::OnGap::Disconnect;
  make(2);
  Listener hit;
  Listener other;
  subscribe_well(hit, 0, {key(0)});
  subscribe_well(other, 1, {key(1)});
  cut(0);
  ASSERT_TRUE(run_until([&] { return hit.is_dropped; }));
  EXPECT_FALSE(hit.hears_any());
  EXPECT_FALSE(other.is_dropped);
  EXPECT_EQ(counts(key(0)).sessions, 0U);
}

TEST_P(RedisHubTest, WhatCannotBeHeardNowIsRefusedAsAWhole) {
  make(2);
  fakes_[1]->stop();
  Listener one;
  subscribe(one, {key(0), key(1)});
  ASSERT_TRUE(run_until([&] { return one.answers == 1; }));
  EXPECT_TRUE(one.error.starts_with("-UNAVAIL kvferry: could not connect to backend")) << one.error;
  EXPECT_FALSE(one.hears_any());
  subscribe(one, {key(1)});
  EXPECT_EQ(one.answers, 2) << "not before its next attempt to connect";
  EXPECT_TRUE(one.error.starts_with("-UNAVAIL kvferry: no usable backend")) << one.error;
  subscribe(one, {key(0)});
  ASSERT_TRUE(run_until([&] { return !fakes_[0]->peers.empty(); }));
}

TEST_P(RedisHubTest, AServerThatRestartsIsWaitedFor) {
  options_.restart_wait = base::Millis(10'000);
  make(1);
  Listener one;
  Listener late;
  subscribe_well(one, 0, {"a"});
  fakes_[0]->stop();
  ASSERT_TRUE(run_until([&] { return events_.failures.size() >= 2; })) << "it is gone";
  subscribe(late, {"b"});
  ASSERT_TRUE(run_until([&] { return events_.failures.size() >= 4; }));
  EXPECT_EQ(late.answers, 0);
  fakes_[0]->restart();
  const std::size_t size = resp({"SUBSCRIBE", "a", "b"}).size();
  ASSERT_TRUE(run_until([&] { return fakes_[0]->received().size() >= size; }));
  const std::string sent = fakes_[0]->peers.back()->take();
  reply(0, joined("subscribe", sent.ends_with(bulk("b")) ? Words{"a", "b"} : Words{"b", "a"}));
  ASSERT_TRUE(run_until([&] { return late.answers == 1; }));
  EXPECT_EQ(late.error, "");
}

TEST_P(RedisHubTest, AServersRefusalIsPassedOnToThoseWhomItConcerns) {
  make(1);
  Listener good;
  Listener bad;
  subscribe(good, {"good"});
  subscribe(bad, {"bad"});
  expect_received(0, resp({"SUBSCRIBE", "good", "bad"}));
  const std::string refusal = "-NOPERM this user has no permissions\r\n";
  reply(0, refusal);
  expect_received(0, resp({"SUBSCRIBE", "good"}) + resp({"SUBSCRIBE", "bad"}));
  reply(0, joined("subscribe", {"good"}) + refusal);
  ASSERT_TRUE(run_until([&] { return good.answers == 1 && bad.answers == 1; }));
  EXPECT_EQ(good.error, "");
  EXPECT_EQ(bad.error, refusal);
}

TEST_P(RedisHubTest, ASilentServerCostsTheTimeoutAndMayStillAnswer) {
  options_.timeout = base::Millis(30);
  make(1);
  Listener one;
  subscribe(one, {"a"});
  expect_received(0, resp({"SUBSCRIBE", "a"}));
  ASSERT_TRUE(run_until([&] { return one.answers == 1; }));
  EXPECT_TRUE(one.error.starts_with("-TIMEOUT kvferry: no answer within 30 ms")) << one.error;
  reply(0, joined("subscribe", {"a"}));
  expect_received(0, resp({"UNSUBSCRIBE", "a"}));
}

TEST_P(RedisHubTest, BytesThatFitNothingCloseTheConnection) {
  make(1);
  Listener one;
  subscribe_well(one, 0, {"a"});
  reply(0, joined("unsubscribe", {"a"}));
  ASSERT_TRUE(run_until([&] { return fakes_[0]->peers.size() == 2; }));
  EXPECT_EQ(events_.failures, std::vector<call::FailureKind>{call::FailureKind::BadReply});
  EXPECT_EQ(stats().gaps.get(), 1U);
}

TEST_P(RedisHubTest, LogsInBeforeItSubscribes) {
  options_.redis.password = backend::Password("pw");
  make(1);
  Listener one;
  subscribe(one, {"a"});
  expect_received(0, resp({"AUTH", "pw"}));
  reply(0, "+OK\r\n");
  expect_received(0, resp({"SUBSCRIBE", "a"}));
  reply(0, joined("subscribe", {"a"}));
  ASSERT_TRUE(run_until([&] { return one.answers == 1; }));
  EXPECT_EQ(one.error, "");
}

TEST_P(RedisHubTest, AReloadMovesChannelsWithTheirServers) {
  make(1);
  Listener one;
  const Words names = {"k0", "k1", "k2", "k3"};
  subscribe_well(one, 0, names);
  fakes_.push_back(std::make_unique<test::FakeBackend>(loop()));
  snapshot_ = snapshot();
  pool_->apply(snapshot_);
  Words moved;
  for (const std::string& name : names) {
    std::uint64_t random = 1;
    if (snapshot_->placement->select(name, random) == 1) {
      moved.push_back(name);
    }
  }
  ASSERT_FALSE(moved.empty());
  const std::size_t size = resp(with("SUBSCRIBE", moved)).size();
  ASSERT_TRUE(run_until([&] { return fakes_[1]->received().size() >= size; }));
  EXPECT_EQ(stats().gaps.get(), 1U);
  EXPECT_FALSE(one.is_dropped);
  ASSERT_TRUE(run_until([&] { return !fakes_[0]->received().empty(); }));
  EXPECT_TRUE(fakes_[0]->received().find("UNSUBSCRIBE") != std::string::npos);
  // The first server is taken away: everything is with the second one.
  fakes_.erase(fakes_.begin());
  snapshot_ = snapshot();
  pool_->apply(snapshot_);
  settle();
  EXPECT_EQ(fakes_[0]->peers.size(), 1U);
  EXPECT_TRUE(fakes_[0]->received().ends_with("\r\n"));
  EXPECT_EQ(stats().gaps.get(), moved.size() == 4 ? 1U : 2U);
}

TEST_P(RedisHubTest, APoolThatIsRemovedLetsEverybodyKnow) {
  make(1);
  Listener on;
  Listener waiting;
  subscribe_well(on, 0, {"a"});
  subscribe(waiting, {"b"});
  pool_->retire();
  EXPECT_TRUE(on.is_dropped);
  EXPECT_TRUE(waiting.error.starts_with("-UNAVAIL kvferry: backend was removed")) << waiting.error;
  subscribe(waiting, {"a"});
  EXPECT_EQ(waiting.answers, 2);
  EXPECT_NE(waiting.error, "");
}

TEST_P(RedisHubTest, WhoLeavesWhileWaitingIsNotAnswered) {
  make(1);
  {
    Listener one;
    subscribe(one, {"a", "b", "a"});
    expect_received(0, resp({"SUBSCRIBE", "a", "b"}));
  }
  reply(0, joined("subscribe", {"a", "b"}));
  expect_received(0, resp({"UNSUBSCRIBE", "a", "b"}));
  reply(0, joined("unsubscribe", {"a", "b"}));
  ASSERT_TRUE(run_until([&] { return counts("b").taps == 0; }));
}

TEST_P(RedisHubTest, CountsOfPubsubAreThoseOfClients) {
  make(2);
  Listener one;
  Listener two;
  const std::string name = key(0);
  subscribe_well(one, 0, {name});
  subscribe(two, {name});
  // What servers say includes our own connection, and one more client.
  test::Outcome& channels = send({"PUBSUB", "CHANNELS"});
  test::Outcome& counts = send({"PUBSUB", "NUMSUB", name, "none", name});
  for (const std::size_t i : {0U, 1U}) {
    const std::string all =
        resp({"PUBSUB", "CHANNELS"}) + resp({"PUBSUB", "NUMSUB", name, "none", name});
    ASSERT_TRUE(run_until([&] { return fakes_[i]->received().size() >= all.size(); }));
    const std::string mine = i == 0 ? ":2\r\n" : ":0\r\n";
    fakes_[i]->peers.back()->send((i == 0 ? "*1\r\n" + bulk(name) : "*1\r\n" + bulk("other")) +
                                  "*6\r\n" + bulk(name) + mine + bulk("none") + ":0\r\n" +
                                  bulk(name) + mine);
  }
  ASSERT_TRUE(run_until([&] { return channels.is_done && counts.is_done; }));
  EXPECT_EQ(channels.bytes, "*2\r\n" + bulk(name) + bulk("other"));
  EXPECT_EQ(counts.bytes,
            "*6\r\n" + bulk(name) + ":3\r\n" + bulk("none") + ":0\r\n" + bulk(name) + ":3\r\n");
  EXPECT_EQ(send({"PUBSUB", "channels", "a", "b"}).bytes,
            "-ERR unknown subcommand or wrong number of arguments for 'channels'. Try PUBSUB "
            "HELP.\r\n");
}

INSTANTIATE_TEST_SUITE_P(Engines, RedisHubTest, testing::ValuesIn(test::kEngines), test::name_of);

}  // namespace
}  // namespace kvferry::pool::redis_hub_test
