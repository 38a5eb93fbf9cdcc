#include "ring/discovery/claims.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvferry::ring::claims_test {
namespace {

constexpr base::Seconds kGrace{30};

class ClaimsTest : public testing::Test {
 protected:
  void put(std::string key, std::string value = {}) {
    const etcd::Entry entry{
        .key = std::move(key), .value = std::move(value), .revision = ++revision_};
    ASSERT_TRUE(claims_.apply({&entry, 1}, now_));
  }
  void erase(std::string key) {
    const etcd::Entry entry{.key = std::move(key), .revision = ++revision_, .is_deleted = true};
    ASSERT_TRUE(claims_.apply({&entry, 1}, now_));
  }
  void join() {
    put("/tokens/d/r/1", "a:1:r:d:1");
    put("/tokens/d/r/2", "a:1:r:d:2");
    put("/alive/a:1");
  }
  /// What the next transaction compares.
  std::string conditions(bool is_lease_new = false) const {
    const auto transaction =
        claims_.next_transaction(9, is_lease_new).value_or(etcd::Transaction());
    std::string text;
    for (const etcd::Entry& entry : transaction.expected) {
      text.append(entry.key).append("@").append(std::to_string(entry.revision)).append(" ");
    }
    return text;
  }

  Claims claims_{"/", parse_seed("a:1:r:d:1,2").value(), kGrace};
  std::int64_t revision_ = 0;
  base::SteadyTime now_{};
};

TEST_F(ClaimsTest, FreeTokensAreClaimedTogetherAndOnceALease) {
  EXPECT_EQ(conditions(), "/tokens/d/r/1@0 /tokens/d/r/2@0 ");
  join();
  EXPECT_TRUE(claims_.is_granted());
  EXPECT_EQ(conditions(), "");
  EXPECT_NE(conditions(true), "");
}

TEST_F(ClaimsTest, ATokenIsTakenOverOnlyWhileItsOwnerIsGone) {
  put("/tokens/d/r/2", "b:1:r:d:2");
  put("/alive/b:1");
  EXPECT_EQ(claims_.rival(), "b:1");
  EXPECT_EQ(conditions(), "");
  erase("/alive/b:1");
  EXPECT_EQ(claims_.seeds().size(), 1U);
  EXPECT_EQ(conditions(), "/tokens/d/r/1@0 /tokens/d/r/2@1 /alive/b:1@0 ");
}

TEST_F(ClaimsTest, TokensOfAnEarlierFileAreReleased) {
  put("/tokens/d/other/1", "a:1:other:d:1");
  put("/tokens/d/r/3", "a:1:r:d:3");
  join();
  EXPECT_EQ(conditions(), "/tokens/d/other/1@1 ");
  erase("/tokens/d/other/1");
  EXPECT_EQ(conditions(), "/tokens/d/r/3@2 ");
}

TEST_F(ClaimsTest, AVanishedClaimCountsForTheGracePeriod) {
  put("/tokens/d/r/1", "b:1:r:d:1");
  ASSERT_TRUE(claims_.replace({}, now_));
  EXPECT_FALSE(claims_.expire(now_ + kGrace - base::Millis(1)));
  EXPECT_EQ(claims_.seeds().size(), 1U);
  EXPECT_EQ(conditions(), "");
  EXPECT_TRUE(claims_.expire(now_ + kGrace));
  EXPECT_TRUE(claims_.seeds().empty());
  EXPECT_NE(conditions(), "");
}

TEST_F(ClaimsTest, BadClaimsAreIgnoredAndOverwritten) {
  put("/tokens/d/r/1", "nonsense");
  put("/tokens/d/r/5", "b:1:r:d:6");
  EXPECT_EQ(claims_.bad_count(), 2U);
  EXPECT_TRUE(claims_.seeds().empty());
  EXPECT_EQ(conditions(), "/tokens/d/r/1@1 /tokens/d/r/2@0 ");
}

TEST_F(ClaimsTest, KeysAreLimited) {
  for (std::size_t number = 0; number < kClaimKeysMax; ++number) {
    put(std::to_string(number));
  }
  const etcd::Entry more{.key = "more", .revision = 1};
  EXPECT_FALSE(claims_.apply({&more, 1}, now_));
}

TEST(Claims, NamesMustBeReadBackAsTheyAre) {
  Seed node = parse_seed("[::1]:1:r:d:1").value();
  EXPECT_TRUE(Claims::can_name(node));
  node.rack = "1:r";
  EXPECT_FALSE(Claims::can_name(node));
}

}  // namespace
}  // namespace kvferry::ring::claims_test
