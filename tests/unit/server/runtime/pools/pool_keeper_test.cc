#include "server/runtime/pools/pool_keeper.h"

#include <gtest/gtest.h>

#include "tests/support/fake_backend.h"
#include "tests/support/held_resolver.h"
#include "tests/support/loop_rig.h"

namespace kvferry::runtime::pool_keeper_test {
namespace {

class PoolKeeperTest : public testing::Test {
 protected:
  PoolKeeperTest()
      : rig_(test::kEpoll),
        log_(base::Log::open(base::LogOptions{.file = "/dev/null", .level = base::LogLevel::Error})
                 .value()) {
    options_.name = "p";
    options_.on_down = backend::OnDown::Rehash;
    options_.retry_timeout = base::Millis(30);
    options_.check_timeout = test::kStepTimeMax;  // Only a hang reaches it.
    add("127.0.0.1", 11211, "a");
    add("127.0.0.1", 11212, "b");
  }

  void add(const std::string& host, std::uint16_t port, const std::string& label) {
    placement::ServerOptions server;
    server.host = host;
    server.port = port;
    server.label = server.point_label = label;
    options_.servers.push_back(server);
  }
  PoolKeeper::Context context() {
    const auto count = [this] { ++published_; };
    return {.loop = *rig_.loop,
            .resolver = resolver_,
            .log = *log_,
            .publish = count,
            .publish_soon = count};
  }
  std::unique_ptr<PoolKeeper> make(const PoolKeeper* before = nullptr) {
    auto made = PoolKeeper::make(context(), options_, before);
    EXPECT_TRUE(made.has_value()) << made.error().text();
    return std::move(made).value();
  }
  /// Which servers get keys.
  static std::vector<bool> used(const PoolKeeper& keeper) {
    std::vector<bool> seen(keeper.options().servers.size());
    std::uint64_t random = 1;
    for (int i = 0; i < 200; ++i) {
      const std::uint32_t index =
          keeper.snapshot()->placement->select("key" + std::to_string(i), random);
      if (index != placement::kNoServer) {
        seen[index] = true;
      }
    }
    return seen;
  }
  static void fail(const PoolKeeper& keeper, std::size_t index) {
    while (!keeper.snapshot()->health[index]->on_failure()) {
    }
  }

  test::LoopRig rig_;
  test::HeldResolver resolver_;
  std::unique_ptr<base::Log> log_;
  backend::PoolOptions options_;
  int published_ = 0;
};

TEST_F(PoolKeeperTest, NumbersNeedNoLookUp) {
  const auto keeper = make();
  keeper->start();
  EXPECT_TRUE(resolver_.hosts.empty());
  EXPECT_EQ(keeper->snapshot()->addresses[1].to_string(), "127.0.0.1:11212");
  EXPECT_EQ(used(*keeper), (std::vector<bool>{true, true}));
}

TEST_F(PoolKeeperTest, ABackendThatIsDownLeavesThePlacementUntilAProbeFindsIt) {
  test::FakeBackend fake(*rig_.loop);
  options_.servers[1].port = fake.address().port();
  fake.stop();
  const auto keeper = make();
  keeper->start();
  fail(*keeper, 1);
  keeper->on_down("b");
  keeper->on_down("b");  // Told twice.
  EXPECT_EQ(published_, 1);
  EXPECT_EQ(keeper->ejections("b"), 1U);
  keeper->on_failed("b", {.kind = backend::FailureKind::Closed});
  EXPECT_EQ(keeper->outage("b").value_or(Outage{}).reason, "the connection was lost");
  EXPECT_FALSE(keeper->outage("a").has_value());
  EXPECT_EQ(keeper->ejections("a"), 0U);
  EXPECT_EQ(used(*keeper), (std::vector<bool>{true, false}));
  rig_.run_for(base::Millis(100));  // Probes fail.
  EXPECT_EQ(published_, 1);
  fake.restart();
  fake.on_input = [](test::Peer& peer) { peer.send("VERSION 1\r\n"); };
  ASSERT_TRUE(rig_.run_until([&] { return published_ == 2; }));
  EXPECT_EQ(used(*keeper), (std::vector<bool>{true, true}));
  EXPECT_FALSE(keeper->snapshot()->health[1]->is_down());
}

/// A backend that can be told to answer or not, and what it was asked.
class Questioned {
 public:
  explicit Questioned(net::Loop& loop) : fake(loop) {
    fake.on_input = [this](test::Peer& peer) {
      const std::string question = peer.take();
      asked += question;
      if (question == "version\r\n" && sends_errors) {
        peer.send("SERVER_ERROR busy\r\n");
      } else if (question == "version\r\n" && is_well) {
        peer.send("VERSION 1\r\n");
      } else if (question == "flush_all\r\n") {
        peer.send("OK\r\n");
      }
    };
  }
  test::FakeBackend fake;
  std::string asked;
  bool is_well = true;  // If false, health checks get no reply.
  bool sends_errors = false;
};

TEST_F(PoolKeeperTest, ChecksFindABackendThatNobodyUses) {
  Questioned backend(*rig_.loop);
  options_.servers[1].port = backend.fake.address().port();
  options_.servers.erase(options_.servers.begin());
  options_.check_interval = base::Millis(10);
  options_.fall = 2;
  const auto keeper = make();
  keeper->start();
  ASSERT_TRUE(rig_.run_until([&] { return backend.asked.size() >= 3 * 9; }));
  EXPECT_EQ(backend.fake.peers.size(), 1U) << "one connection is enough";
  EXPECT_EQ(published_, 0);
  backend.sends_errors = true;
  ASSERT_TRUE(rig_.run_until([&] { return published_ == 1; }));
  EXPECT_TRUE(keeper->snapshot()->health[0]->is_down());
  EXPECT_EQ(used(*keeper), std::vector<bool>{false});
  backend.sends_errors = false;
  ASSERT_TRUE(rig_.run_until([&] { return published_ == 2; }));
  EXPECT_EQ(used(*keeper), std::vector<bool>{true});
  EXPECT_FALSE(keeper->snapshot()->health[0]->is_down());
}

TEST_F(PoolKeeperTest, ChecksThatTimeOutEjectABackend) {
  Questioned backend(*rig_.loop);
  backend.is_well = false;
  options_.servers[1].port = backend.fake.address().port();
  options_.servers.erase(options_.servers.begin());
  options_.check_interval = base::Millis(1);
  options_.check_timeout = base::Millis(10);
  options_.fall = 2;
  const auto keeper = make();
  const base::SteadyTime start = rig_.loop->now();
  keeper->start();
  ASSERT_TRUE(rig_.run_until([&] { return published_ == 1; }));
  EXPECT_GE(rig_.loop->now() - start, 2 * options_.check_timeout);
  EXPECT_TRUE(keeper->snapshot()->health[0]->is_down());
  EXPECT_EQ(used(*keeper), std::vector<bool>{false});
}

TEST_F(PoolKeeperTest, ABackendIsFlushedBeforeItIsUsedAgain) {
  Questioned backend(*rig_.loop);
  options_.servers[1].port = backend.fake.address().port();
  options_.on_down = backend::OnDown::Keep;
  options_.on_return = backend::OnReturn::Flush;
  const auto keeper = make();
  keeper->start();
  fail(*keeper, 1);
  keeper->snapshot()->health[1]->set_missed_write(true);
  keeper->on_down("b");
  ASSERT_TRUE(rig_.run_until([&] { return !keeper->snapshot()->health[1]->is_down(); }));
  EXPECT_EQ(backend.asked, "version\r\nflush_all\r\n");
  EXPECT_EQ(published_, 2);

  // It misses no write in its second absence.
  fail(*keeper, 1);
  keeper->on_down("b");
  ASSERT_TRUE(rig_.run_until([&] { return !keeper->snapshot()->health[1]->is_down(); }));
  EXPECT_EQ(backend.asked, "version\r\nflush_all\r\nversion\r\n");
}

TEST_F(PoolKeeperTest, UnderNextOtherKeysStayWhereTheyAre) {
  options_.on_down = backend::OnDown::Next;
  add("127.0.0.1", 11213, "c");
  const auto keeper = make();
  keeper->start();
  const auto before = keeper->snapshot()->placement;
  fail(*keeper, 1);
  keeper->on_down("b");
  std::uint64_t random = 1;
  for (int i = 0; i < 300; ++i) {
    const std::string key = "key" + std::to_string(i);
    const std::uint32_t old = before->select(key, random);
    const std::uint32_t now = keeper->snapshot()->placement->select(key, random);
    EXPECT_TRUE(old == 1 ? now != 1 : now == old) << key;
  }
}

TEST_F(PoolKeeperTest, ANewAddressKeepsThePlacement) {
  options_.servers[0].host = "cache.example";
  const auto keeper = make();
  const auto before = keeper->snapshot();
  keeper->start();
  EXPECT_EQ(keeper->snapshot(), before) << "nothing has changed yet";
  resolver_.answer(0, {"127.0.0.1"});
  EXPECT_NE(keeper->snapshot(), before);
  EXPECT_EQ(keeper->snapshot()->placement, before->placement);
}

TEST_F(PoolKeeperTest, UnderKeepNobodyIsEjected) {
  options_.on_down = backend::OnDown::Keep;
  const auto keeper = make();
  fail(*keeper, 0);
  keeper->on_down("a");
  EXPECT_EQ(published_, 0);
  EXPECT_EQ(keeper->ejections("a"), 0U);
}

TEST_F(PoolKeeperTest, UnknownLabelsAreIgnored) {
  const auto keeper = make();
  keeper->on_down("zzz");
  keeper->on_failed("zzz", {});
  EXPECT_EQ(published_, 0);
}

TEST_F(PoolKeeperTest, ANameIsLookedUpOnlyAfterTheStart) {
  options_.servers[0].host = "cache.example";
  const auto keeper = make();
  EXPECT_TRUE(resolver_.hosts.empty()) << "a configuration that is refused must ask nobody";
  EXPECT_FALSE(keeper->snapshot()->addresses[0].is_set());
  keeper->start();
  ASSERT_EQ(resolver_.hosts, std::vector<std::string>{"cache.example:11211"});
  resolver_.answer(0, {"10.0.0.1", "10.0.0.2"});
  EXPECT_EQ(published_, 1);
  EXPECT_EQ(keeper->snapshot()->addresses[0].to_string(), "10.0.0.1:11211");
}

TEST_F(PoolKeeperTest, TheAddressInUseIsKeptWhileTheNameHasIt) {
  Questioned backend(*rig_.loop);
  backend.is_well = false;  // It accepts connections, which is enough to keep it.
  options_.servers[0].host = "cache.example";
  options_.servers[0].port = backend.fake.address().port();
  options_.check_timeout = base::Millis(200);
  const auto keeper = make();
  keeper->start();
  resolver_.answer(0, {"127.0.0.1", "127.0.0.2"});
  ASSERT_TRUE(rig_.run_until([&] {  // Failures ask again, a second after the last time at most.
    keeper->on_failed("a", {});
    rig_.run_for(base::Millis(50));
    return resolver_.hosts.size() == 2;
  }));
  keeper->on_failed("a", {});
  EXPECT_EQ(resolver_.hosts.size(), 2U) << "one look-up at a time";
  resolver_.answer(1, {"127.0.0.2", "127.0.0.1"});
  EXPECT_EQ(published_, 1);
  EXPECT_EQ(keeper->snapshot()->addresses[0], backend.fake.address());
}

TEST_F(PoolKeeperTest, AnEjectedBackendReturnsAtAnotherAddressOfItsName) {
  Questioned backend(*rig_.loop);
  options_.servers[0].host = "cache.example";
  options_.servers[0].port = backend.fake.address().port();
  options_.retry_timeout = base::Millis(3'600'000);
  const auto keeper = make();
  keeper->start();
  resolver_.answer(0, {"127.0.0.2", "127.0.0.3", "127.0.0.1"});
  const auto old_health = keeper->snapshot()->health[0];
  fail(*keeper, 0);
  keeper->on_failed("a", {});
  keeper->on_down("a");
  EXPECT_EQ(used(*keeper), (std::vector<bool>{false, true}));
  ASSERT_TRUE(rig_.run_until([&] { return !keeper->snapshot()->health[0]->is_down(); }));
  EXPECT_EQ(keeper->snapshot()->addresses[0], backend.fake.address());
  old_health->set_down();  // A worker that still has the old address fails again.
  keeper->on_down("a");
  EXPECT_EQ(used(*keeper), (std::vector<bool>{true, true}));
}

TEST_F(PoolKeeperTest, AnswersThatComeAfterItsEndReachNobody) {
  options_.servers[0].host = "cache.example";
  auto keeper = make();
  keeper->start();
  keeper.reset();
  resolver_.answer(0, {"10.0.0.1"});
  EXPECT_EQ(published_, 0);
}

TEST_F(PoolKeeperTest, AFailedLookUpKeepsTheAddress) {
  options_.servers[0].host = "cache.example";
  auto before = make();
  before->start();
  resolver_.answer(0, {"10.0.0.1"});
  const auto keeper = make(before.get());
  before.reset();
  EXPECT_EQ(keeper->snapshot()->addresses[0].to_string(), "10.0.0.1:11211")
      << "a reload forgets addresses";
  keeper->start();
  resolver_.callbacks.at(1)(base::Error::from_errno("no name server", EIO));
  EXPECT_EQ(keeper->snapshot()->addresses[0].to_string(), "10.0.0.1:11211");
}

TEST_F(PoolKeeperTest, AReloadKeepsHealthAndEjectionOfKeptServers) {
  auto before = make();
  before->start();
  fail(*before, 1);
  before->on_down("b");
  add("127.0.0.1", 11213, "c");
  options_.retry_timeout = base::Millis(60'000);
  const auto keeper = make(before.get());
  EXPECT_EQ(keeper->snapshot()->health[1], before->snapshot()->health[1]);
  before.reset();
  EXPECT_EQ(used(*keeper), (std::vector<bool>{true, false, true}));
}

TEST_F(PoolKeeperTest, TheFailureLimitChangesOnlyWhenItStarts) {
  options_.failure_limit = 2;
  const auto before = make();
  options_.failure_limit = 1;
  const auto keeper = make(before.get());
  EXPECT_FALSE(before->snapshot()->health[0]->on_failure())
      << "the limit of a configuration that may yet be refused holds";
  keeper->start();
  before->snapshot()->health[0]->on_reply();
  EXPECT_TRUE(before->snapshot()->health[0]->on_failure());
}

TEST_F(PoolKeeperTest, AUnixPathThatDoesNotFitIsRefused) {
  options_.servers[0].host = std::string(200, 'x');
  options_.servers[0].is_unix = true;
  EXPECT_FALSE(PoolKeeper::make(context(), options_, nullptr).has_value());
}

TEST_F(PoolKeeperTest, ServersThatStayInALayoutKeepTheirHealthAlsoOverAReload) {
  options_.topology.kind = backend::TopologyKind::Dns;
  options_.servers.clear();
  Questioned joining(*rig_.loop);  // It is flushed before it gets keys.
  add("cache.example", joining.fake.address().port(), "dns+cache.example");
  options_.servers[0].discovery = placement::Discovery::Addresses;
  const auto keeper = make();
  const auto answer = [&](const std::vector<std::string>& addresses) {
    const std::uint64_t refreshes = keeper->layout_status()->refreshes_ok;
    ASSERT_TRUE(rig_.run_until([&] { return resolver_.hosts.size() > refreshes; }));
    resolver_.answer(refreshes, addresses, base::Seconds(0));
    ASSERT_TRUE(rig_.run_until([&] { return keeper->layout_status()->refreshes_ok > refreshes; }));
  };
  EXPECT_TRUE(keeper->snapshot()->options.servers.empty());
  keeper->start();
  EXPECT_TRUE(keeper->awaits_first_layout());
  answer({"127.0.0.2"});
  EXPECT_FALSE(keeper->awaits_first_layout());
  const auto first = keeper->snapshot();

  answer({"127.0.0.2"});
  EXPECT_EQ(keeper->snapshot(), first) << "an unchanged layout publishes nothing";

  answer({"127.0.0.1", "127.0.0.2"});
  ASSERT_TRUE(rig_.run_until([&] { return keeper->snapshot()->health.size() == 2; }));
  EXPECT_EQ(keeper->snapshot()->health[1], first->health[0]);

  const auto reloaded = make(keeper.get());
  EXPECT_FALSE(reloaded->awaits_first_layout());
  EXPECT_EQ(reloaded->snapshot()->health, keeper->snapshot()->health);
}

TEST_F(PoolKeeperTest, AReplicaThatIsDownIsCheckedUntilItIsBack) {
  Questioned replica(*rig_.loop);
  options_.on_down = backend::OnDown::Keep;
  options_.topology.kind = backend::TopologyKind::Groups;
  options_.servers[1].port = replica.fake.address().port();
  const backend::PoolOptions options = options_;
  const KeeperContext pool_context = context();
  const net::TlsContextPtr tls;
  const auto server =
      ServerKeeper::make({pool_context, options, tls}, options.servers[1], nullptr).value();
  server->start();
  server->health()->set_down();
  server->on_down();
  EXPECT_TRUE(rig_.run_until([&] { return !server->health()->is_down(); }));
  EXPECT_EQ(server->ejections(), 0U);
}

TEST_F(PoolKeeperTest, AnOperatorTakesABackendOutAndLetsItBack) {
  using Order = backend::BackendHealth::Order;
  const auto keeper = make();
  keeper->start();
  EXPECT_FALSE(keeper->take_out("none", base::Millis(0)));
  EXPECT_TRUE(keeper->take_out("b", base::Millis(20)));
  EXPECT_EQ(used(*keeper), (std::vector<bool>{true, false}));
  EXPECT_FALSE(keeper->snapshot()->addresses[1].is_set());
  EXPECT_EQ(keeper->snapshot()->health[1]->order(), Order::Drain) << "what it has may end";
  ASSERT_TRUE(rig_.run_until([&] { return published_ == 2; }));
  EXPECT_EQ(keeper->snapshot()->health[1]->order(), Order::Out);
  const auto reloaded = make(keeper.get());
  EXPECT_EQ(used(*reloaded), (std::vector<bool>{true, false})) << "a reload does not forget it";
  EXPECT_TRUE(reloaded->let_in("b"));
  EXPECT_EQ(used(*reloaded), (std::vector<bool>{true, true}));
  EXPECT_EQ(reloaded->snapshot()->health[1]->order(), Order::None);
  EXPECT_TRUE(reloaded->snapshot()->addresses[1].is_set());
}

TEST_F(PoolKeeperTest, UnderKeepTheKeysOfABackendThatIsTakenOutStayItsOwn) {
  options_.on_down = backend::OnDown::Keep;
  const auto keeper = make();
  keeper->start();
  EXPECT_TRUE(keeper->take_out("b", base::Millis(0)));
  EXPECT_EQ(used(*keeper), (std::vector<bool>{true, true}));
  EXPECT_FALSE(keeper->snapshot()->addresses[1].is_set());
}

}  // namespace
}  // namespace kvferry::runtime::pool_keeper_test
