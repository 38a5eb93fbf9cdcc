#include "proxy/placement/mcrouter_hash.h"

#include <fstream>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "core/base/text.h"
#include "proxy/placement/hash_spooky.h"
#include "proxy/placement/placement.h"
#include "tests/support/tests_folder.h"

namespace kvferry::placement::mcrouter_hash_test {
namespace {

std::shared_ptr<const Placement> place(const PlacementOptions& options, std::size_t count) {
  std::vector<ServerOptions> servers(count);
  for (std::size_t i = 0; i < count; ++i) {
    servers[i].host = "h" + std::to_string(count - i);  // Sorting by name would reverse them.
  }
  return Placement::make(options, servers, std::vector<bool>(count, true)).value();
}

PlacementOptions options_for(DistributionKind distribution) {
  PlacementOptions options;
  options.distribution = distribution;
  return options;
}

std::uint32_t server_of(const Placement& placement, std::string_view key) {
  std::uint64_t random = 0;
  std::uint32_t batched = 0;
  placement.select_each({&key, 1}, 1, {&batched, 1}, random);
  EXPECT_EQ(placement.select(key, random), batched);
  EXPECT_EQ(placement.explain(key).index, batched);
  return batched;
}

TEST(McrouterHash, MatchesEveryVector) {
  std::ifstream file(test::tests_folder() + "/data/placement/mcrouter.csv");
  std::string line;
  std::getline(file, line);
  std::vector<std::shared_ptr<const Placement>> columns;
  for (std::string_view rest = base::trim(line).substr(4); !rest.empty();) {
    const auto kind = base::take_until(rest, "_") == "ch3" ? DistributionKind::Ch3
                                                           : DistributionKind::McrouterCrc32;
    columns.push_back(
        place(options_for(kind), std::stoul(std::string(base::take_until(rest, ",")))));
  }
  std::size_t count = 0;
  while (std::getline(file, line)) {
    std::string_view rest = base::trim(line, "\r");
    const std::string_view key = base::take_until(rest, ",");
    for (const auto& column : columns) {
      ASSERT_EQ(std::to_string(server_of(*column, key)), base::take_until(rest, ",")) << key;
      ++count;
    }
  }
  EXPECT_EQ(count, 6000U);
}

// The expected numbers are those of mcrouter's unit tests.
TEST(McrouterHash, WeightsMatchMcrouter) {
  PlacementOptions options = options_for(DistributionKind::Ch3);
  options.ch3_weights = {0.429, 0.541, 0.117, 0.998, 0.283, 0.065, 0.109, 0.042, 0.676, 0.943};
  const auto placement = place(options, 10);
  std::vector<int> counts(10);
  for (int key = 0; key < 10'000; ++key) {
    ++counts[server_of(*placement, std::to_string(key))];
  }
  EXPECT_EQ(counts, (std::vector{1016, 1252, 288, 2354, 661, 195, 247, 122, 1668, 2197}));
  EXPECT_EQ(weighted_ch3_bucket("sample", "", std::vector<double>(100, 0)), 59U);
  EXPECT_EQ(weighted_ch3_bucket("", "", std::vector<double>(100, 0)), 45U);
  EXPECT_EQ(ch3_bucket("sample", "", 1U << 23), 5167780U);
}

// The expected numbers are from the test of the hash's author.
TEST(McrouterHash, SpookyHashMatchesAtEachBoundary) {
  std::string bytes;
  for (int i = 0; i < 512; ++i) {
    bytes.push_back(static_cast<char>(i + 128));
  }
  const std::vector<std::pair<std::size_t, std::uint32_t>> hashes = {
      {0, 0x6bf50919},   {15, 0x83ec01f9},  {16, 0xf274736c},  {31, 0x027bca7c},
      {32, 0xe5cfc8b6},  {48, 0x390e5fdc},  {191, 0xe13d9e19}, {192, 0x77e012bd},
      {255, 0x2f40ee0b}, {288, 0x47880140}, {511, 0xcc1c8250}};
  for (const auto& [size, hash] : hashes) {
    EXPECT_EQ(hash_spooky32(bytes.substr(0, size), 0), hash) << size;
  }
}

TEST(McrouterHash, HashesTheRoutingKeyAndThenTheSalt) {
  std::vector all{options_for(DistributionKind::McrouterCrc32), options_for(DistributionKind::Ch3),
                  options_for(DistributionKind::Ch3)};
  all.back().ch3_weights.assign(100, 0.3);
  for (PlacementOptions& options : all) {
    const auto plain = place(options, 100);
    options.salt = "salt";
    const auto salted = place(options, 100);
    for (const std::string key : {"", "a", "a|#b", "user:42"}) {
      EXPECT_EQ(server_of(*salted, "/r/c/" + key + "|#|x|#|y"), server_of(*plain, key + "salt"));
    }
  }
  EXPECT_EQ(routing_key_of("/one/slash"), "/one/slash");
}

}  // namespace
}  // namespace kvferry::placement::mcrouter_hash_test
