#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "config/ring/dynomite_writer.h"
#include "config/server_loader.h"
#include "tests/unit/config/ring/node_keys_fixture.h"

namespace kvferry::config::durable_node_keys_test {
namespace {

using DurableNodeKeys = NodeKeysTest;

TEST_F(DurableNodeKeys, MakeARedisNodeWithADatabaseAndNoServer) {
  for (const std::string word : {"noxu", "2"}) {
    const LoadedServerFiles files =
        load("noxu_path: /data, durable_fsync: no, durable_memory: 32mb, data_store: " + word);
    if (!files.loaded.model) {
      FAIL() << files.loaded.text();
    }
    EXPECT_EQ(files.loaded.text(), "");
    const PoolConfig& pool = files.loaded.model->pools.front();
    EXPECT_TRUE(pool.is_redis());
    EXPECT_FALSE(pool.has_servers());
    EXPECT_EQ(pool.durable, (DurableOptions{"/data", FsyncPolicy::Never, 32U << 20U}));
  }
}

TEST_F(DurableNodeKeys, MeanTheSameInBothSpellings) {
  const LoadedServerFiles plain = load("durable: /data");
  EXPECT_EQ(plain.loaded.text(), "");
  EXPECT_TRUE(plain.loaded.model == load("data_store: noxu, noxu_path: /data").loaded.model);
  EXPECT_EQ(problems("durable: false"), "E-type durable");
  EXPECT_EQ(problems("data_store: noxu, noxu_path: false"), "E-type noxu_path");
}

TEST_F(DurableNodeKeys, NeedAPathAndNoOtherStore) {
  EXPECT_EQ(problems("data_store: noxu"), "E-missing noxu_path");
  EXPECT_EQ(problems("data_store: noxu, noxu_path: /data, store: other"), "E-dup store");
  EXPECT_THAT(problems("durable: ''"), testing::MatchesRegex("E-[a-z]+ durable"));
  EXPECT_EQ(problems("durable: /data, store: other"), "E-dup store");
  EXPECT_EQ(problems("durable: /data, servers: [h:3:1]"), "E-dup servers");
  EXPECT_EQ(problems("durable: /data, noxu_path: /other"), "E-dup noxu_path");
}

TEST_F(DurableNodeKeys, ReportTheKeysWithoutEffect) {
  const std::string noxu = "data_store: noxu, noxu_path: /data, ";
  EXPECT_EQ(problems(noxu + "servers: [h:3:1], preconnect: true"), "N04 servers, N04 preconnect");
  EXPECT_EQ(problems(noxu + "convergence: on, version_db: 3, version_memory_limit: 1mb"),
            "W24 version_db, W24 version_memory_limit");
  const std::string ignored = "servers: [h:3:1], noxu_path: /data, durable_fsync: no";
  EXPECT_EQ(problems(ignored), "N04 noxu_path, N04 durable_fsync");
  EXPECT_EQ(load(ignored).loaded.model.value_or(Model{}).pools.at(0).durable, DurableOptions{});
}

TEST_F(DurableNodeKeys, AskARingToDecideAboutConvergence) {
  const std::string ring = "data_store: noxu, noxu_path: /data, dyn_seeds: ['i:2:b:localdc:0']";
  EXPECT_EQ(problems(ring), "W27 convergence");
  EXPECT_EQ(problems(ring + ", convergence: off"), "");
  EXPECT_EQ(problems(ring + ", convergence: on"), "");
}

TEST_F(DurableNodeKeys, ReadBackEqualAndWithoutProblems) {
  const LoadedServerFiles first = load(
      "data_store: 2, noxu_path: /a b, durable_fsync: no, durable_memory: 32mb, convergence: on, "
      "servers: [h:3:1]");
  if (!first.node || !first.loaded.model) {
    FAIL() << first.loaded.text();
  }
  const std::string shown = node_to_yaml(*first.node, *first.loaded.model);
  const LoadedServerFiles second = load_text(shown);
  EXPECT_TRUE(second.node && second.node->node == first.node->node) << shown;
  EXPECT_TRUE(second.loaded.model == first.loaded.model) << shown;
  EXPECT_THAT(second.loaded.text(), testing::Not(testing::HasSubstr("no effect"))) << shown;
}

}  // namespace
}  // namespace kvferry::config::durable_node_keys_test
