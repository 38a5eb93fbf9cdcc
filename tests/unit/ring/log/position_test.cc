#include "ring/log/position.h"

#include <initializer_list>

#include <gtest/gtest.h>

namespace kvferry::convergence::log::position_test {
namespace {

Lineage lineage_of(std::initializer_list<Position> starts) {
  Lineage lineage;
  for (const Position& start : starts) {
    lineage.extend(start);
  }
  return lineage;
}

TEST(Lineage, ATermEndsWhereTheNextOneBegins) {
  const Lineage lineage = lineage_of({{1, 1}, {1, 2}, {3, 5}});
  for (const Position& position : {Position{}, Position{1, 4}, Position{3, 5}, Position{3, 99}}) {
    EXPECT_TRUE(lineage.contains(position)) << position.term << "/" << position.sequence;
  }
  for (const Position& position :
       {Position{0, 1}, Position{1, 5}, Position{2, 5}, Position{3, 4}}) {
    EXPECT_FALSE(lineage.contains(position)) << position.term << "/" << position.sequence;
  }
}

TEST(Lineage, TheLastCommonPositionIsWhereTheShorterPartOfASharedTermEnds) {
  const Lineage leader = lineage_of({{1, 1}, {3, 5}});
  EXPECT_EQ(lineage_of({{1, 1}}).last_common({1, 9}, leader), (Position{1, 4}));
  EXPECT_EQ(lineage_of({{1, 1}}).last_common({1, 2}, leader), (Position{1, 2}));
  EXPECT_EQ(lineage_of({{1, 1}, {2, 4}}).last_common({2, 9}, leader), (Position{1, 3}));
  EXPECT_EQ(lineage_of({{2, 1}}).last_common({2, 9}, leader), Position{});
}

TEST(Lineage, OldTermsAreForgotten) {
  Lineage lineage;
  for (Term term = 1; term <= kLineageTermsMax + 1; ++term) {
    lineage.extend({term, term.value});
  }
  EXPECT_TRUE(lineage.is_well_formed());
  EXPECT_FALSE(lineage.contains({1, 1}));
  EXPECT_EQ(lineage_of({{1, 1}}).last_common({1, 1}, lineage), std::nullopt);
  lineage.cut({2, 2});
  EXPECT_TRUE(lineage.contains({2, 9}));
}

}  // namespace
}  // namespace kvferry::convergence::log::position_test
