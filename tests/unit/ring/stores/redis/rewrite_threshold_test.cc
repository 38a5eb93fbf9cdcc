#include "ring/stores/redis/rewrite_threshold.h"

#include <cstdint>
#include <string>

#include <gtest/gtest.h>

#include "core/base/number_text.h"
#include "tests/unit/ring/stores/store_rig.h"

namespace kvferry::convergence::rewrite_threshold_test {
namespace {

constexpr std::uint64_t kValueBytes = 2 * kRewriteStepBytes;

class Node : public rig::StoreRig {
 public:
  explicit Node(bool is_managed) : StoreRig(rig::kRedis) { options.is_managed = is_managed; }

  std::uint64_t threshold() {
    const std::string reply = servers[0]->ask("CONFIG GET auto-aof-rewrite-min-size\r\n");
    return base::leading_number(reply.substr(reply.rfind('\n', reply.size() - 2) + 1));
  }
  /// Returns once the server has answered all that the store sends for the growth.
  void grow() {
    const std::string length = std::to_string(kValueBytes);
    update("large", rig::version(1), {rig::words({"SETRANGE", "large", length, "x"})});
    ASSERT_TRUE(run_until([this] { return figures.bytes > kValueBytes; }));
    state_of("other");
    state_of("other");
  }
  bool returns_to_default() {
    return run_until([this] { return threshold() == kRewriteBytesMin; });
  }
};

using RewriteThresholds = rig::StoreTest;
INSTANTIATE_TEST_SUITE_P(Stores, RewriteThresholds, testing::Values(rig::kRedis), rig::kind_name);

TEST_P(RewriteThresholds, RiseWithNewDataAndFallWhenItIsDeleted) {
  Node node(true);
  node.start();
  node.grow();
  EXPECT_GT(node.threshold(), kRewriteBytesMin + kValueBytes);
  EXPECT_LE(node.threshold(), kRewriteBytesMin + node.figures.bytes);
  node.erase("large");
  EXPECT_TRUE(node.returns_to_default());
}

TEST_P(RewriteThresholds, FallAfterARewrite) {
  Node node(true);
  node.start();
  node.grow();
  ASSERT_GT(node.threshold(), kRewriteBytesMin);
  node.servers[0]->ask("BGREWRITEAOF\r\n");
  EXPECT_TRUE(node.returns_to_default());
}

TEST_P(RewriteThresholds, FallWhenAnotherProcessOpensTheStore) {
  Node node(true);
  node.start();
  node.grow();
  ASSERT_GT(node.threshold(), kRewriteBytesMin);
  node.start();
  EXPECT_TRUE(node.returns_to_default());
}

TEST_P(RewriteThresholds, KeepAnOperatorsSetting) {
  Node node(true);
  node.servers[0]->ask("CONFIG SET auto-aof-rewrite-min-size 72mb\r\n");
  node.start();
  node.grow();
  EXPECT_EQ(node.threshold(), 72U << 20);
}

TEST_P(RewriteThresholds, StayInAServerThatIsNotManaged) {
  Node node(false);
  node.start();
  node.grow();
  EXPECT_EQ(node.threshold(), kRewriteBytesMin);
}

}  // namespace
}  // namespace kvferry::convergence::rewrite_threshold_test
