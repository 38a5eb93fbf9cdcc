#include <string>

#include <gtest/gtest.h>

#include "config/ring/dynomite_writer.h"
#include "tests/unit/config/ring/node_keys_fixture.h"

namespace kvferry::config::managed_node_keys_test {
namespace {

using ManagedNodeKeys = NodeKeysTest;

TEST_F(ManagedNodeKeys, RefuseASecondStore) {
  EXPECT_EQ(problems("managed: /d, servers: [h:3:1]"), "E-dup servers");
  EXPECT_EQ(problems("managed: /d, durable: /e"), "E-dup durable");
  EXPECT_EQ(problems("managed: /d, store: other"), "E-dup store");
  EXPECT_EQ(problems("managed: /d, data_store: memcache"), "E-range data_store");
}

TEST_F(ManagedNodeKeys, ReportBadValues) {
  EXPECT_EQ(problems("managed: ''"), "E-missing managed");
  EXPECT_EQ(problems("managed: true"), "E-type managed");
  EXPECT_EQ(problems("managed: /d, managed_config: [appendonly no]"), "E-range managed_config");
  EXPECT_EQ(problems("managed: /d, managed_config: [{hz: 1}]"), "E-range managed_config");
}

TEST_F(ManagedNodeKeys, ReportKeysWithoutEffect) {
  EXPECT_EQ(problems("durable: /d, managed_program: p, managed_config: [hz 1]"),
            "N04 managed_program, N04 managed_config");
  EXPECT_EQ(problems("managed: /d, durable_fsync: no, redis_requirepass: 'env:P'"),
            "N04 durable_fsync, N04 redis_requirepass");
}

TEST_F(ManagedNodeKeys, MakeTheSocketTheStoreAndReadBackEqual) {
  const auto first = load("managed: /a b, managed_program: p, managed_config: [hz 1, 'save \"\"']");
  if (!first.node || !first.loaded.model) {
    FAIL() << first.loaded.text();
  }
  EXPECT_EQ(first.node->node.store.path, "/a b/server.sock");
  const auto again = load_text(node_to_yaml(*first.node, *first.loaded.model));
  EXPECT_TRUE(again.node && again.node->node == first.node->node) << again.loaded.text();
}

}  // namespace
}  // namespace kvferry::config::managed_node_keys_test
