#include "ring/gossip/ring_survey.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/topology/ring_data.h"

namespace kvferry::ring::ring_survey_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

NamedNode node(const std::string& host, std::string rack, std::string_view token) {
  NamedNode made{.file = host + ".yml"};
  made.config.listen = {.host = host, .port = 8102};
  made.config.peer_listen = {.host = host, .port = 8101};
  made.config.rack = std::move(rack);
  made.config.tokens = {*parse_token(token)};
  return made;
}

void meet(NamedNode& left, const NamedNode& right) {
  Seed seed;
  seed.host = right.config.listen.host;
  seed.port = 8101;
  seed.rack = right.config.rack;
  seed.datacenter = right.config.datacenter;
  seed.tokens = right.config.tokens;
  left.config.seeds.push_back(std::move(seed));
}

TEST(RingSurvey, PutsTheFilesTogether) {
  std::vector<NamedNode> files = {node("a", "r1", "0"), node("b", "r2", "0")};
  meet(files[0], files[1]);
  meet(files[1], files[0]);
  const NamedNode silent = node("c", "r3", "0");
  meet(files[0], silent);
  meet(files[1], silent);
  const RingSurvey survey = survey_ring(files);
  EXPECT_THAT(survey.faults, IsEmpty());
  ASSERT_EQ(survey.nodes.size(), 3U);
  EXPECT_EQ(survey.nodes[2].name, "c:8101");
}

TEST(RingSurvey, TellsWhereFilesDisagree) {
  std::vector<NamedNode> files = {node("a", "r1", "0"), node("b", "r2", "0")};
  meet(files[0], files[1]);
  files[1].config.tokens = {*parse_token("5")};
  files[1].config.ring.hash = KeyHash::Md5;
  EXPECT_THAT(survey_ring(files).faults,
              ElementsAre(HasSubstr("'hash' differs between a.yml and b.yml"),
                          HasSubstr("b:8101 has rack r2 of localdc, token 0 in a.yml"),
                          HasSubstr("b.yml does not know a:8101")));
  files[1].config.has_gossip = true;
  EXPECT_EQ(survey_ring(files).faults.size(), 2U);
}

TEST(RingSurvey, ReportsFilesThatDisagreeOnConvergence) {
  std::vector<NamedNode> files = {node("a", "r1", "0"), node("b", "r2", "0"), node("c", "r3", "0")};
  for (NamedNode& file : files) {
    file.config.has_gossip = true;
  }
  files[2].config.convergence.ordering_datacenter = "local";
  EXPECT_THAT(survey_ring(files).faults, IsEmpty());

  files[1].config.convergence.is_on = true;
  files[2].config.convergence.is_on = true;
  EXPECT_THAT(survey_ring(files).faults,
              ElementsAre(HasSubstr("'convergence' is on in b.yml and off in a.yml"),
                          HasSubstr("'convergence' is on in c.yml and off in a.yml"),
                          HasSubstr("'ordering_datacenter' differs between b.yml and c.yml")));

  files[0].config.convergence.is_on = true;
  files[2].config.convergence.ordering_datacenter.clear();
  EXPECT_THAT(survey_ring(files).faults, IsEmpty());
  files[1].config.bucket_types = {{.name = "cart", .ordering_datacenter = "local"}};
  EXPECT_THAT(survey_ring(files).faults,
              ElementsAre(HasSubstr("of a bucket type differs between a.yml and b.yml")));
}

TEST(RingSurvey, FindsPartsThatAreFarFromEven) {
  const auto ring = make_ring(
      {}, {{"dc", "r", {*parse_token("0")}, "a"}, {"dc", "r", {*parse_token("1000")}, "b"}});
  EXPECT_THAT(find_weak_points(*ring),
              ElementsAre(HasSubstr("a has 100.0 % of the keys"), HasSubstr("has one rack")));
}

}  // namespace
}  // namespace kvferry::ring::ring_survey_test
