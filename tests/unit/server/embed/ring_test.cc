#include <array>

#include <gmock/gmock.h>

#include "tests/unit/server/embed/support.h"

namespace kvferry::test::ring_test {
namespace {

using testing::HasSubstr;

/// Fails, then returns a malformed list, and from then on the ring's members.
class UnsteadySeeds final : public SeedProvider {
 public:
  explicit UnsteadySeeds(std::vector<std::string> seeds) : seeds_(std::move(seeds)) {}

  Result<std::vector<std::string>> fetch() override {
    if (++fetches_ == 1) {
      return Error{.message = "not yet"};
    }
    return fetches_ == 2 ? std::vector<std::string>{"nonsense"} : seeds_;
  }

 private:
  std::vector<std::string> seeds_;
  int fetches_ = 0;
};

struct Node {
  explicit Node(std::string rack_name) : rack(std::move(rack_name)) {}

  std::string seed() const { return peer_address + ":" + rack + ":dc:0"; }
  Options options(const std::vector<std::string>& seeds) const {
    return {.yaml = std::string(kProcess) +
                    "db: {protocol: redis, servers: [dispatcher+db], timeout: 60s}\n"
                    "ring:\n  datacenter: dc\n  tokens: '0'\n  store: db\n  convergence: off\n"
                    "  write_consistency: DC_QUORUM\n  rack: " +
                    rack + "\n  listen: " + client_address + "\n  dyn_listen: " + peer_address +
                    "\n  stats_listen: " + console_address + "\n",
            .dispatchers = {{"db", store}},
            .seed_provider = std::make_shared<UnsteadySeeds>(seeds),
            .seed_interval = std::chrono::milliseconds(50)};
  }

  std::string rack;
  std::array<Socket, 3> ports;
  std::string client_address = ports[0].reserve();
  std::string peer_address = ports[1].reserve();
  std::string console_address = ports[2].reserve();
  std::shared_ptr<MapDispatcher> store = std::make_shared<MapDispatcher>();
};

TEST(EmbeddedRing, ReplicatesBetweenDispatchersThatASeedProviderHasFound) {
  const Node a("a");
  const Node b("b");
  const std::vector<std::string> seeds = {a.seed(), b.seed()};
  const auto first = Server::create(a.options(seeds));
  const auto events = first->subscribe();
  const auto second = started(b.options(seeds));
  ASSERT_EQ(message_of(first->start()), "");
  EXPECT_EQ(await_event(*events, EventKind::PeerUp).name, b.peer_address);

  const auto client = first->connect("ring", Protocol::Redis).value();
  EXPECT_TRUE(eventually([&] { return ask(*client, {"SET", "k", "v"}) == "+OK\r\n"; }));
  EXPECT_EQ(a.store->value_of("k"), "v");
  EXPECT_EQ(b.store->value_of("k"), "v");

  EXPECT_TRUE(second->stop());
  EXPECT_EQ(await_event(*events, EventKind::PeerDown).name, b.peer_address);
  EXPECT_EQ(ask(*client, {"GET", "k"}), "$1\r\nv\r\n");
}

TEST(EmbeddedRing, RefusesToConvergeOnADispatcher) {
  const Node node("a");
  Options options = node.options({node.seed()});
  options.yaml.erase(options.yaml.find("  convergence: off\n"), sizeof("  convergence: off"));
  EXPECT_THAT(message_of(Server::create(options)->start()), HasSubstr("'convergence: on' needs"));
}

TEST(EmbeddedRing, RefusesASeedProviderWithoutARing) {
  Options options = Node("a").options({});
  options.yaml = kStore;
  EXPECT_THAT(message_of(Server::create(options)->start()), HasSubstr("needs a ring node"));
}

}  // namespace
}  // namespace kvferry::test::ring_test
