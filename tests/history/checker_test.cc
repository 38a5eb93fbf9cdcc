#include "tests/history/checker.h"

#include <algorithm>
#include <numeric>
#include <sstream>

#include <gtest/gtest.h>

#include "tests/sim/world.h"

namespace kvferry::history::checker_test {
namespace {

constexpr std::optional<std::int64_t> kUnknown;

/// `commands` has a semicolon between commands, and `replies` a space for each line end.
Operation step(std::int64_t began, std::optional<std::int64_t> ended, const std::string& commands,
               const std::string& replies = "") {
  Operation operation{.commands = {{}}, .began = began, .ended = ended};
  std::istringstream words(commands);
  for (std::string word; words >> word;) {
    if (word == ";") {
      operation.commands.emplace_back();
    } else {
      operation.commands.back().push_back(word);
    }
  }
  std::istringstream lines(replies);
  for (std::string line; lines >> line;) {
    operation.replies += line + "\r\n";
  }
  return operation;
}

bool is_valid(const std::vector<Operation>& history) {
  return find_anomaly(history).empty();
}

TEST(HistoryChecker, OnlyOverlappingOperationsMayChangePlaces) {
  EXPECT_TRUE(is_valid({step(1, 4, "SET k a", "+OK"), step(2, 3, "GET k", "$-1")}));
  EXPECT_FALSE(is_valid({step(1, 2, "SET k a", "+OK"), step(3, 4, "GET k", "$-1")}));
  EXPECT_FALSE(is_valid({step(3, 4, "SET k a", "+OK"), step(1, 2, "GET k", "$1 a")}));
}

TEST(HistoryChecker, AReleaseThatRunsTwiceFreesTheNextLock) {
  std::vector<Operation> history = {step(1, 2, "SET lock a NX", "+OK"),
                                    step(3, 9, "DEL lock", ":1"),
                                    step(4, 5, "SET lock b NX", "+OK")};
  EXPECT_TRUE(is_valid(history));
  history.push_back(step(10, 11, "SET lock c NX", "+OK"));
  EXPECT_FALSE(is_valid(history));
}

TEST(HistoryChecker, AnUnknownOutcomeTakesEffectWhollyOnceOrNever) {
  const auto ends_with = [](const std::string& replies) {
    return is_valid({step(1, 2, "RPUSH a x ; RPUSH a y", ":1 :2"),
                     step(3, kUnknown, "LMOVE a b LEFT RIGHT"), step(4, 5, "LRANGE b 0 -1", "*0"),
                     step(6, 7, "LRANGE a 0 -1 ; LRANGE b 0 -1", replies)});
  };
  EXPECT_TRUE(ends_with("*2 $1 x $1 y *0"));
  EXPECT_TRUE(ends_with("*1 $1 y *1 $1 x"));
  EXPECT_FALSE(ends_with("*1 $1 y *0"));
  EXPECT_FALSE(ends_with("*0 *2 $1 x $1 y"));
}

TEST(HistoryChecker, AWriteThatWasReadCannotDisappear) {
  EXPECT_FALSE(is_valid(
      {step(1, kUnknown, "SET k a"), step(2, 3, "GET k", "$1 a"), step(4, 5, "GET k", "$-1")}));
}

TEST(HistoryChecker, SeveralKeysChangeAtOneInstant) {
  EXPECT_FALSE(is_valid({step(1, 9, "MSET a 1 b 1", "+OK"), step(2, 3, "GET a", "$1 1"),
                         step(4, 5, "GET b", "$-1")}));
  EXPECT_FALSE(
      is_valid({step(1, 9, "SET a 1", "+OK"), step(1, 9, "SET b 1", "+OK"),
                step(2, 8, "MGET a b", "*2 $1 1 $-1"), step(2, 8, "MGET a b", "*2 $-1 $1 1")}));
}

TEST(HistoryChecker, ATransactionIsNeitherTornNorInterrupted) {
  const Operation failed = step(1, kUnknown, "INCR a ; INCR b");
  EXPECT_TRUE(is_valid({failed, step(2, 3, "MGET a b", "*2 $1 1 $1 1")}));
  EXPECT_FALSE(is_valid({failed, step(2, 3, "MGET a b", "*2 $1 1 $-1")}));
  EXPECT_FALSE(is_valid({step(1, 4, "INCR a ; INCR a", ":1 :3"), step(2, 3, "INCR a", ":2")}));
}

TEST(HistoryChecker, ATransactionAbortsExactlyIfItsWatchedKeyWasWritten) {
  const auto outcomes = [](const Operation& other) {
    std::string valid;
    for (const char* const reply : {":1", "*-1"}) {
      const Operation transaction = step(7, 8, "WATCHED k w ; INCR n", reply);
      valid += is_valid({step(3, 4, "WATCH k w", "+OK"), other, transaction}) ? reply : "";
    }
    return valid;
  };
  EXPECT_EQ(outcomes(step(1, 2, "SET k a", "+OK")), ":1");
  EXPECT_EQ(outcomes(step(5, 6, "DEL k", ":0")), ":1");
  EXPECT_EQ(outcomes(step(5, 6, "SET k a", "+OK")), "*-1");
  EXPECT_EQ(outcomes(step(5, 6, "SET k a ; DEL k", "+OK :1")), "*-1");
  EXPECT_EQ(outcomes(step(5, 9, "SET k a", "+OK")), ":1*-1");
}

TEST(HistoryChecker, ABlockingPopDeliversAnElementExactlyOnce) {
  const auto replies_are_valid = [](const std::string& popped, const std::string& moved) {
    return is_valid({step(1, 5, "BLPOP l 1", popped), step(1, 5, "BLMOVE l m LEFT RIGHT 1", moved),
                     step(2, 3, "RPUSH l x", ":1"), step(6, 7, "LRANGE l 0 -1", "*0")});
  };
  EXPECT_TRUE(replies_are_valid("*2 $1 l $1 x", "*-1"));
  EXPECT_TRUE(replies_are_valid("*-1", "$1 x"));
  EXPECT_FALSE(replies_are_valid("*2 $1 l $1 x", "$1 x"));
  EXPECT_FALSE(replies_are_valid("*-1", "*-1"));
  EXPECT_FALSE(is_valid({step(1, 2, "RPUSH l x", ":1"), step(3, 4, "BLPOP l 1", "*-1")}));
}

TEST(HistoryChecker, TheReportNamesTheOperationAndASearchThatRunsOutFails) {
  const std::vector<Operation> history = {step(1, 2, "INCR n", ":1"), step(3, 4, "INCR n", ":3")};
  EXPECT_TRUE(find_anomaly(history).starts_with("no order explains\n  3 to 4, : INCR n; -> :3"));
  EXPECT_TRUE(find_anomaly(history, 1).starts_with("undecided"));
}

/// Tries every order. An unknown outcome that comes last has in effect not happened.
bool has_valid_order(const std::vector<Operation>& history) {
  std::vector<std::size_t> order(history.size());
  std::iota(order.begin(), order.end(), 0);
  for (bool has_more = true; has_more;
       has_more = std::next_permutation(order.begin(), order.end())) {
    Keyspace keyspace;
    std::int64_t time = 0;
    const auto fits = [&](std::size_t index) {
      const Operation& operation = history[index];
      time = std::max(time, operation.began);
      const std::string reply = execute(keyspace, operation.commands);
      return !operation.ended || (time <= *operation.ended && reply == operation.replies);
    };
    if (std::ranges::all_of(order, fits)) {
      return true;
    }
  }
  return false;
}

TEST(HistoryChecker, AgreesWithTryingEveryOrder) {
  const std::vector<std::string> commands = {"GET a",        "INCR a",          "SET a 5",
                                             "SET b 7 NX",   "DEL a",           "MGET a b",
                                             "MSET a 1 b 1", "COPY a b REPLACE"};
  int valid = 0;
  constexpr int kHistories = 600;
  for (std::uint64_t seed = 1; seed <= kHistories; ++seed) {
    sim::World world(seed);
    Keyspace keyspace;
    std::vector<Operation> history;
    for (int i = 0; i < 5; ++i) {
      const auto began = static_cast<std::int64_t>(world.below(8)) + i;
      Operation& operation =
          history.emplace_back(step(began, began + static_cast<std::int64_t>(world.below(5)),
                                    commands[world.below(commands.size())]));
      operation.replies = execute(keyspace, operation.commands);
      operation.ended = world.chance(0.25) ? kUnknown : operation.ended;
    }
    ASSERT_EQ(is_valid(history), has_valid_order(history)) << "seed " << seed;
    valid += is_valid(history) ? 1 : 0;
  }
  EXPECT_GT(valid, kHistories / 10);
  EXPECT_LT(valid, kHistories * 9 / 10);
}

}  // namespace
}  // namespace kvferry::history::checker_test
