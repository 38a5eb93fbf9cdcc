#include "ring/log/history.h"

#include <gtest/gtest.h>

namespace kvferry::convergence::log::history_test {
namespace {

constexpr Stamp kFirstLog{.time = 1};
constexpr Stamp kNextLog{.time = 2};

/// Term 2 has the id 20 and ends with entry 5. Term 4 has the id 40, and goes on.
History two_terms() {
  History history;
  history.begin({kFirstLog, 2}, 20);
  history.cut(kFirstLog, {2, 5});
  history.begin({kFirstLog, 4}, 40);
  return history;
}

TEST(LogHistory, RefutesAnEntryBeyondTheEndOfItsTerm) {
  EXPECT_FALSE(two_terms().refutes({{kFirstLog, 2}, 20, 5}, kFirstLog));
  EXPECT_TRUE(two_terms().refutes({{kFirstLog, 2}, 20, 6}, kFirstLog));
}

TEST(LogHistory, RefutesATermThatItHasSkippedOrHasWithAnotherId) {
  EXPECT_TRUE(two_terms().refutes({{kFirstLog, 3}, 30, 6}, kFirstLog));
  EXPECT_TRUE(two_terms().refutes({{kFirstLog, 4}, 41, 6}, kFirstLog));
  EXPECT_FALSE(two_terms().refutes({{kFirstLog, 4}, 40, 1'000}, kFirstLog));
}

TEST(LogHistory, ProvesNothingBeforeItsFloorOrAfterItsEnd) {
  EXPECT_FALSE(two_terms().refutes({{kFirstLog, 1}, 10, 1}, kFirstLog));
  EXPECT_FALSE(two_terms().refutes({{kFirstLog, 5}, 50, 9}, kFirstLog));
  EXPECT_FALSE(two_terms().refutes({{kNextLog, 1}, 10, 1}, kFirstLog));
  EXPECT_FALSE(History().refutes({{kFirstLog, 2}, 20, 5}, kNextLog));
}

TEST(LogHistory, RefutesNoSpanWithoutEntries) {
  EXPECT_FALSE(two_terms().refutes({{kFirstLog, 3}, 30, 0}, kFirstLog));
}

TEST(LogHistory, ACutRemovesTheLaterTerms) {
  History history = two_terms();
  history.cut(kFirstLog, {2, 5});
  EXPECT_TRUE(history.refutes({{kFirstLog, 4}, 40, 6}, kNextLog));
}

TEST(LogHistory, ALaterLogRefutesWhatItsFounderHasLeftOut) {
  History history = two_terms();
  history.cut(kFirstLog, {4, 7});
  EXPECT_FALSE(history.refutes({{kFirstLog, 4}, 40, 7}, kNextLog));
  EXPECT_TRUE(history.refutes({{kFirstLog, 4}, 40, 8}, kNextLog));
  EXPECT_TRUE(history.refutes({{kFirstLog, 5}, 50, 9}, kNextLog));
}

TEST(LogHistory, ForgetsItsOldestTermsWithoutRefutingThem) {
  History history = two_terms();
  for (Term term = 5; term < 5 + kHistoryTermsMax - 2; ++term) {
    history.begin({kFirstLog, term}, term);
  }
  EXPECT_TRUE(history.refutes({{kFirstLog, 2}, 20, 6}, kFirstLog));
  history.begin({kNextLog, 1}, 1);
  EXPECT_TRUE(history.is_well_formed());
  EXPECT_FALSE(history.refutes({{kFirstLog, 2}, 20, 5}, kNextLog));
  EXPECT_FALSE(history.refutes({{kFirstLog, 2}, 20, 6}, kNextLog));
}

TEST(LogHistory, AMergeHasTheEntriesOfBothAndProvesNoMoreThanEither) {
  History shorter = two_terms();
  shorter.cut(kFirstLog, {2, 3});
  shorter.merge(two_terms());
  EXPECT_EQ(shorter, two_terms());
  shorter.merge(History());
  EXPECT_EQ(shorter, History());
}

TEST(LogHistory, TellsTwoTermsWithOneNumberApart) {
  History other;
  other.begin({kFirstLog, 4}, 41);
  EXPECT_TRUE(two_terms().differs_in({kFirstLog, 4}, other));
  EXPECT_FALSE(two_terms().differs_in({kFirstLog, 2}, other));
  EXPECT_FALSE(two_terms().differs_in({kFirstLog, 4}, two_terms()));
}

}  // namespace
}  // namespace kvferry::convergence::log::history_test
