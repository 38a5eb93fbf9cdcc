#include "server/cli/copy/changed_keys.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "ring/stores/resp_text.h"

namespace kvferry::cli::changed_keys_test {
namespace {

using Keys = std::vector<std::string>;

std::string push_of(std::initializer_list<std::string_view> keys) {
  std::string push = ">2\r\n$10\r\ninvalidate\r\n";
  convergence::append_command(push, keys);
  return push;
}

TEST(ChangedKeys, AKeyWaitsOnceAndKeepsItsFirstTime) {
  const base::SteadyTime early{};
  const base::SteadyTime late = early + base::Seconds(1);
  ChangedKeys keys;
  keys.add_push(push_of({"a", "b"}), early);
  keys.add_push(push_of({"c", "b"}), late);
  EXPECT_EQ(keys.take(1), Keys{"a"});
  EXPECT_EQ(keys.oldest(), early);
  keys.add_push(push_of({"a"}), late);
  EXPECT_EQ(keys.take(9), (Keys{"b", "c", "a"}));
  EXPECT_FALSE(keys.take_gap());
}

TEST(ChangedKeys, AFlushLeavesAGapThatIsReportedOnce) {
  ChangedKeys keys;
  keys.add_push(push_of({"a"}), {});
  keys.add_push(">2\r\n$10\r\ninvalidate\r\n_\r\n", {});
  EXPECT_EQ(keys.size(), 0U);
  EXPECT_TRUE(keys.take_gap());
  EXPECT_FALSE(keys.take_gap());
}

TEST(ChangedKeys, OneByteAboveTheLimitLeavesAGap) {
  const std::string largest(ChangedKeys::kBytesMax - ChangedKeys::kKeyOverheadBytes, 'k');
  ChangedKeys keys;
  keys.add_push(push_of({largest}), {});
  EXPECT_EQ(keys.take(1).size(), 1U);
  EXPECT_FALSE(keys.take_gap());
  keys.add_push(push_of({largest + "k"}), {});
  EXPECT_EQ(keys.size(), 0U);
  EXPECT_TRUE(keys.take_gap());
}

}  // namespace
}  // namespace kvferry::cli::changed_keys_test
