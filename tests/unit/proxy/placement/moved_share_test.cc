#include "proxy/placement/moved_share.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/proxy/placement/placement_data.h"

namespace kvferry::placement::moved_share_test {
namespace {

KeyOwners owners(const std::vector<std::string>& lines, const PlacementOptions& options = {}) {
  std::vector<ServerOptions> servers;
  for (const std::string& line : lines) {
    servers.push_back(server_of(line));
  }
  return *key_owners(options, servers);
}

const std::vector<std::string> kNamed = {"h1:1:1 a", "h2:1:1 b", "h3:1:1 c"};

TEST(MovedShare, NothingMovesIfOnlyTheOrderOfServersChanges) {
  const MovedShare share = moved_share(owners(kNamed), owners({kNamed[2], kNamed[0], kNamed[1]}));
  EXPECT_EQ(share.moved, 0);
  EXPECT_EQ(share.from_staying, 0);
}

TEST(MovedShare, ReplacingOrRemovingANamedServerMovesOnlyItsKeys) {
  const KeyOwners before = owners(kNamed);
  for (const KeyOwners& after :
       {owners({kNamed[0], kNamed[1], "h4:1:1 c"}), owners({kNamed[0], kNamed[1]})}) {
    const MovedShare share = moved_share(before, after);
    EXPECT_NEAR(share.moved, before.placement->shares()[2].actual, 0.005);
    EXPECT_EQ(share.from_staying, 0);
  }
}

TEST(MovedShare, ReplacingAnUnnamedServerMovesKeysOfTheOthers) {
  const MovedShare share =
      moved_share(owners({"h1:1:1", "h2:1:1", "h3:1:1"}), owners({"h1:1:1", "h2:1:1", "h4:1:1"}));
  EXPECT_GT(share.from_staying, 0.1);
  EXPECT_GT(share.moved, share.from_staying + 0.2);
}

TEST(MovedShare, AnAddedServerTakesItsShareFromServersThatStayUnderEveryHash) {
  for (int hash = 0; hash <= static_cast<int>(HashKind::Atol); ++hash) {
    const PlacementOptions options{.hash = static_cast<HashKind>(hash),
                                   .distribution = DistributionKind::Jump,
                                   .hash_tag = ""};
    const MovedShare share =
        moved_share(owners({kNamed[0], kNamed[1]}, options), owners(kNamed, options));
    EXPECT_NEAR(share.moved, 1.0 / 3, 0.02) << hash;
    EXPECT_EQ(share.from_staying, share.moved) << hash;
  }
}

TEST(MovedShare, ExchangingTheAddressesOfTwoNamesMovesTheirKeys) {
  const MovedShare share =
      moved_share(owners({"h1:1:1 a", "h2:1:1 b"}), owners({"h2:1:1 a", "h1:1:1 b"}));
  EXPECT_EQ(share.from_staying, 1);
}

TEST(MovedShare, AChangedHashTagIsMeasuredOnKeysThatHaveIt) {
  const KeyOwners tagged = owners(kNamed, {.hash_tag = "[]"});
  for (const MovedShare& share :
       {moved_share(tagged, owners(kNamed)), moved_share(owners(kNamed), tagged)}) {
    EXPECT_EQ(share.pattern, "*[*]*");
    EXPECT_NEAR(share.from_staying, 2.0 / 3, 0.02);
  }
}

TEST(MovedShare, RandomDistributionsMoveNothing) {
  const PlacementOptions random{.distribution = DistributionKind::Random, .hash_tag = ""};
  EXPECT_EQ(moved_share(owners(kNamed, random), owners(kNamed, random)).moved, 0);
  EXPECT_GT(moved_share(owners(kNamed), owners(kNamed, random)).from_staying, 0.6);
}

TEST(MovedShare, ASmallShareIsNotPrintedAsZero) {
  EXPECT_EQ(percent_text(0), "0 %");
  EXPECT_EQ(percent_text(0.0001), "less than 0.1 %");
  EXPECT_EQ(percent_text(0.3341), "33.4 %");
  EXPECT_EQ(percent_text(1), "100 %");
}

}  // namespace
}  // namespace kvferry::placement::moved_share_test
