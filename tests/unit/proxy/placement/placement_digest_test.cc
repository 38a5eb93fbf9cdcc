#include "proxy/placement/placement_digest.h"

#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/proxy/placement/placement_data.h"

namespace kvferry::placement::placement_digest_test {
namespace {

PlacementOptions options_of(DistributionKind distribution, HashKind hash = HashKind::Xxh3,
                            std::string tag = {}) {
  return {.hash = hash, .distribution = distribution, .hash_tag = std::move(tag)};
}

std::string digest(const PlacementOptions& options, const std::vector<std::string>& lines) {
  std::vector<ServerOptions> servers;
  servers.reserve(lines.size());
  for (const std::string& line : lines) {
    servers.push_back(server_of(line));
  }
  return placement_digest(*key_owners(options, servers));
}

using enum DistributionKind;

TEST(PlacementDigest, OtherReleasesCanCompareIt) {
  EXPECT_EQ(digest(options_of(Ketama), {"h1:1:1 a", "h2:1:1 b"}), "7da7c56bb667cdae");
}

TEST(PlacementDigest, SettingsThatMoveNoKeyDoNotCount) {
  const PlacementOptions ketama = options_of(Ketama);
  EXPECT_EQ(digest(ketama, {"h1:1:1", "h2:1:1"}), digest(ketama, {"h2:1:5 h2:1", "h1:1:5 h1:1"}));
  EXPECT_EQ(digest(ketama, {"h1:1:1"}),
            digest(options_of(Jump, HashKind::Md5, "{}"), {"h1:1:1 a"}));
  EXPECT_EQ(digest(options_of(Jump), {"h1:1:1", "h2:1:1"}),
            digest(options_of(Jump), {"h1:1:1 z", "h2:1:1 a"}));
  EXPECT_EQ(digest(options_of(Random), {"h1:1:1", "h2:1:1"}),
            digest(options_of(Random, HashKind::Md5), {"h1:1:1 z", "h2:1:1 a"}));
}

TEST(PlacementDigest, EachSettingThatMovesKeysCounts) {
  const std::vector<std::string> servers = {"h1:1:1 a", "h2:1:1 b", "h3:1:1 c"};
  std::set<std::string> seen;
  for (const DistributionKind distribution : {Ketama, Modula, Jump, Rendezvous}) {
    for (const HashKind hash : {HashKind::Xxh3, HashKind::Murmur, HashKind::Atol}) {
      for (const char* const tag : {"", "{}", "[]"}) {
        EXPECT_TRUE(seen.insert(digest(options_of(distribution, hash, tag), servers)).second);
      }
    }
  }
  const PlacementOptions rendezvous = options_of(Rendezvous);
  EXPECT_NE(digest(rendezvous, {"h1:1:100000", "h2:1:100000"}),
            digest(rendezvous, {"h1:1:100000", "h2:1:100001"}));
}

TEST(PlacementDigest, AnExchangeOfTwoServersAmongAThousandCounts) {
  std::vector<std::string> servers;
  servers.reserve(1000);
  for (int number = 0; number < 1000; ++number) {
    servers.push_back("h" + std::to_string(number) + ":1:1");
  }
  const std::string before = digest(options_of(Jump), servers);
  std::swap(servers[17], servers[912]);
  EXPECT_NE(digest(options_of(Jump), servers), before);
}

TEST(PlacementDigest, EachSlotOfAClusterCounts) {
  const auto cluster = [](const std::vector<std::vector<SlotRange>>& slots,
                          std::vector<std::string> servers) {
    return cluster_digest(
        {.placement = Placement::make_cluster(slots), .servers = std::move(servers)});
  };
  const std::string digest = cluster({{{0, 99}}, {{100, 16383}}}, {"a", "b"});
  EXPECT_EQ(cluster({{{100, 16383}}, {{0, 49}, {50, 99}}}, {"b", "a"}), digest);
  EXPECT_NE(cluster({{{0, 100}}, {{101, 16383}}}, {"a", "b"}), digest);
}

}  // namespace
}  // namespace kvferry::placement::placement_digest_test
