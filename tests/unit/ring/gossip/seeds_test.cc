#include "ring/gossip/seeds.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace kvferry::ring::seeds_test {
namespace {

Token token(std::uint32_t magnitude) {
  return {.sign = magnitude == 0 ? Token::Sign::Zero : Token::Sign::Plus, .magnitude = magnitude};
}

std::string error_of(const auto& result) {
  return result ? "no error" : result.error().text();
}

TEST(ParseSeed, ReadsAllShapes) {
  const struct {
    std::string_view text;
    Seed seed;
  } cases[] = {
      {"10.0.0.7:8101:rack1:dc1:1383429731",
       {"10.0.0.7", 8101, "rack1", "dc1", {token(1383429731)}, ""}},
      {"node-7.example:1:r:d:0 seven", {"node-7.example", 1, "r", "d", {token(0)}, "seven"}},
      {"h:65535:r:d:7,9,11", {"h", 65535, "r", "d", {token(7), token(9), token(11)}, ""}},
      {"[2001:db8::7]:8101:r:d:5", {"2001:db8::7", 8101, "r", "d", {token(5)}, ""}},
      {"2001:db8::7:8101:r:d:5", {"2001:db8::7", 8101, "r", "d", {token(5)}, ""}},
  };
  for (const auto& [text, seed] : cases) {
    SCOPED_TRACE(text);
    const auto result = parse_seed(text);
    ASSERT_TRUE(result) << error_of(result);
    EXPECT_EQ(*result, seed);
  }
}

TEST(ParseSeed, SaysWhatIsWrong) {
  const struct {
    std::string_view text;
    std::string_view problem;
  } cases[] = {
      {"", "must be host:port:rack:dc:token"},
      {"h:8101:r:d", "must be host:port:rack:dc:token"},
      {"h:0:r:d:5", "the port must be from 1 to 65535"},
      {"h:65536:r:d:5", "the port must be from 1 to 65535"},
      {"h:81x:r:d:5", "the port must be from 1 to 65535"},
      {"h:8101:r:d:", "a token must be a whole number"},
      {"h:8101:r:d:4294967296", "a token must be a whole number"},
      {"h:8101:r:d:5,", "a token must be a whole number"},
      {"h:8101:r:d:-5", "a token must be a whole number"},
      {"h:8101:r::5", "datacenter or rack"},
      {"h:8101::d:5", "datacenter or rack"},
      {"h:8101:r$1:d:5", "datacenter or rack"},
      {":8101:r:d:5", "host"},
  };
  for (const auto& [text, problem] : cases) {
    SCOPED_TRACE(text);
    const auto result = parse_seed(text);
    ASSERT_FALSE(result);
    EXPECT_NE(result.error().text().find(problem), std::string::npos) << result.error().text();
  }
}

TEST(ParseSeedList, TakesSeedsBetweenBarsAndLeavesOutEmptyOnes) {
  auto seeds = parse_seed_list("a:1:r:d:1|b:2:r:d:2||\n c:3:r2:d:1 |\r\n");
  ASSERT_TRUE(seeds) << error_of(seeds);
  ASSERT_EQ(seeds->size(), 3U);
  EXPECT_EQ((*seeds)[2].host, "c");
  EXPECT_TRUE(parse_seed_list("")->empty());
}

TEST(ParseSeedList, RefusesOneTokenForTwoSeedsOfARack) {
  EXPECT_TRUE(parse_seed_list("a:1:r1:d:5|b:2:r2:d:5|c:2:r1:e:5"));
  EXPECT_EQ(error_of(parse_seed_list("a:1:r:d:5,6|b:2:r:d:6")),
            "token 6 of rack 'r' in datacenter 'd' is given to two seeds");
}

TEST(ParseSeedList, RefusesOneNodeInTwoRacks) {
  EXPECT_EQ(error_of(parse_seed_list("a:1:r1:d:5|a:1:r2:d:5")), "a:1 is listed in two racks");
}

TEST(ParseSeedList, HasLimits) {
  std::string text;
  for (std::size_t i = 0; i < kSeedsMax; ++i) {
    text += "a:1:r:d:" + std::to_string(i) + "|";
  }
  EXPECT_TRUE(parse_seed_list(text));
  EXPECT_EQ(error_of(parse_seed_list(text + "a:1:r:d:99999")), "there are more than 10000 seeds");

  const std::string blanks(kSeedTextBytesMax, ' ');
  EXPECT_TRUE(parse_seed_list(blanks));
  EXPECT_FALSE(parse_seed_list(blanks + ' '));
  EXPECT_FALSE(parse_seed_file(blanks + ' '));
}

TEST(ParseSeedFile, TakesLinesWithCommentsAndNamesTheBadOne) {
  auto seeds = parse_seed_file("# the ring\na:1:r:d:1 # first\r\n\nb:2:r:d:2|c:3:r:d:3");
  ASSERT_TRUE(seeds) << error_of(seeds);
  EXPECT_EQ(seeds->size(), 3U);
  EXPECT_EQ(error_of(parse_seed_file("a:1:r:d:1\n\nb:2\n")),
            "line 3: seed 'b:2': must be host:port:rack:dc:token[,token...] [name]");
  EXPECT_FALSE(parse_seed_file("a:1:r:d:1\nb:1:r:d:1\n"));
  EXPECT_FALSE(parse_seed_file("a:1:r:d:1 b:1:r:d:2\n"));
}

TEST(JoinTxtRecords, MakesOneListOfAllStringsOfAllRecords) {
  const std::vector<std::vector<std::string>> records = {{"a:1:r:", "d:1"}, {"b:1:r:d:2"}};
  EXPECT_EQ(join_txt_records(records), "a:1:r:d:1|b:1:r:d:2");
  EXPECT_EQ(join_txt_records({}), "");
}

}  // namespace
}  // namespace kvferry::ring::seeds_test
