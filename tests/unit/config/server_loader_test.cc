#include "config/server_loader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/temp_folder.h"

namespace kvferry::config::server_loader_test {
namespace {

using ::testing::HasSubstr;

constexpr std::string_view kNode = R"(dyn_o_mite:
  listen: 127.0.0.1:8102
  dyn_listen: 127.0.0.1:8101
  dyn_seeds:
  - 127.0.0.2:8101:rack2:dc:0
  rack: rack1
  datacenter: dc
  tokens: '0'
  redis_requirepass: secret
  servers:
  - 127.0.0.1:6379:1
)";

class ServerLoaderTest : public ::testing::Test {
 protected:
  std::string write(const std::string& name, std::string_view text) const {
    folder_.write(name, text);
    return folder_.file(name);
  }

  test::TempFolder folder_;
};

TEST_F(ServerLoaderTest, PoolsAreReadAsEver) {
  const LoadedServer server =
      load_server({write("a.yml", "alpha:\n  listen: 127.0.0.1:1\n  servers: [127.0.0.1:2:1]\n")});
  ASSERT_TRUE(server.loaded.model) << server.loaded.text();
  EXPECT_EQ(server.loaded.model->pools.front().name, "alpha");
  EXPECT_FALSE(server.node);
}

TEST_F(ServerLoaderTest, AProblemOfAPoolIsToldAsEver) {
  const LoadedServer server = load_server({write("a.yml", "alpha:\n  listne: 127.0.0.1:1\n")});
  EXPECT_FALSE(server.loaded.model);
  EXPECT_THAT(server.loaded.text(), HasSubstr("unknown key 'listne'"));
}

TEST_F(ServerLoaderTest, ANodeHasItsStoreAsAPool) {
  const LoadedServer server = load_server({write("node.yml", kNode)});
  ASSERT_TRUE(server.loaded.model) << server.loaded.text();
  ASSERT_EQ(server.loaded.model->pools.size(), 1U);
  const PoolConfig& pool = server.loaded.model->pools.front();
  EXPECT_EQ(pool.name, "dyn_o_mite");
  EXPECT_TRUE(pool.is_redis());
  EXPECT_EQ(pool.listeners.front().endpoint.to_string(), "127.0.0.1:8102");
  EXPECT_EQ(pool.options.servers.front().port, 6379);
  EXPECT_EQ(pool.redis_auth.text, "secret");
  ASSERT_TRUE(server.node);
  EXPECT_EQ(server.node->rack, "rack1");
}

TEST_F(ServerLoaderTest, TheProcessIsReadBesideTheNode) {
  const LoadedServer server =
      load_server({write("node.yml", std::string(kNode) + "kvferry:\n  workers: 3\n")});
  ASSERT_TRUE(server.loaded.model) << server.loaded.text();
  EXPECT_EQ(server.loaded.model->process.workers, 3U);
}

constexpr std::string_view kOverPool = "ring:\n  listen: 127.0.0.1:8102\n  store: own\n";

TEST_F(ServerLoaderTest, TheStoreOfANodeMayBeAPoolOfItsFile) {
  for (const char* pool :
       {"own: {protocol: store}\n", "own: {protocol: redis, servers: ['a:1', 'b:1']}\n"}) {
    const LoadedServer server = load_server({write("a.yml", std::string(pool).append(kOverPool))});
    ASSERT_TRUE(server.loaded.model) << server.loaded.text();
    ASSERT_EQ(server.loaded.model->pools.size(), 2U);
    EXPECT_TRUE(server.loaded.model->pools.front().is_ring());
    EXPECT_FALSE(server.loaded.model->pools.front().has_servers());
    EXPECT_EQ(server.node->store_name(), "own");
  }
}

TEST_F(ServerLoaderTest, SaysWhatDoesNotFitANode) {
  const auto told = [&](std::string_view rest) {
    return load_server({write("a.yml", std::string(kOverPool).append(rest))}).loaded.text();
  };
  EXPECT_THAT(told(""), HasSubstr("a.yml:3:10: error: pool 'ring': there is no pool 'own'"));
  EXPECT_THAT(told("  servers: ['a:1:1']\n"), HasSubstr("remove one of them"));
  EXPECT_THAT(told("own: {protocol: memcache, servers: ['a:1']}\n"),
              HasSubstr("write data_store: memcache"));
  EXPECT_THAT(told("own: {protocol: store, listen: '127.0.0.1:8102'}\n"),
              HasSubstr("already used by pool 'ring'"));
  EXPECT_THAT(told("own: {protocol: store, listen: 'localhost:8102'}\n"),
              HasSubstr("already used by pool 'ring'"));
  EXPECT_THAT(told("  preconnect: true\nown: {protocol: store}\n"),
              HasSubstr("'preconnect' has no effect with 'store'"));
  EXPECT_THAT(load_server({write("a.yml", "ring: {listen: 'a:1', store: ring}\n")}).loaded.text(),
              HasSubstr("'ring' is a ring, which cannot be a store"));
}

TEST_F(ServerLoaderTest, KeysOfTheNodeReachItsStoreAndTheLog) {
  const LoadedServer server = load_server({write(
      "node.yml", std::string(kNode) + "  auto_eject_hosts: false\n  log_format: ndjson\n")});
  ASSERT_TRUE(server.loaded.model) << server.loaded.text();
  EXPECT_EQ(server.loaded.model->pools.front().options.failure_limit, UINT32_MAX);
  EXPECT_EQ(server.loaded.model->process.log.format, base::LogFormat::Json);
}

TEST_F(ServerLoaderTest, AServerIsOneNode) {
  const LoadedServer server = load_server({write("a.yml", kNode), write("b.yml", kNode)});
  EXPECT_FALSE(server.loaded.model);
  EXPECT_THAT(server.loaded.text(), HasSubstr("start one server for each file"));
}

}  // namespace
}  // namespace kvferry::config::server_loader_test
