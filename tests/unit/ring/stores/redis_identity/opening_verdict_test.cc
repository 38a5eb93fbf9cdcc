#include "ring/stores/redis_identity/opening_verdict.h"

#include <string_view>

#include <gtest/gtest.h>

namespace kvferry::convergence::opening_verdict_test {
namespace {

using enum OpeningVerdict;

struct Case {
  std::string_view event;
  OpeningFacts facts;
  OpeningVerdict verdict;
};

TEST(RedisOpening, TheTableOfCases) {
  for (const Case& one : std::initializer_list<Case>{
           {"Only the node has restarted",
            {.has_intact_state = true, .has_same_run_id = true},
            Intact},
           {"Redis has restarted from its own files", {.has_intact_state = true}, Reloaded},
           {"Redis has started from a backup of its files", {.has_intact_state = true}, Reloaded},
           {"Redis has restarted empty", {}, Lost},
           {"Redis has evicted kvf:state", {}, Lost},
           {"The node has stopped between noticing a loss and its next save",
            {.has_same_run_id = true},
            Lost},
           {"Redis was a replica for a while",
            {.has_intact_state = true, .has_same_run_id = true, .knows_of_loss = true},
            Lost},
           {"An operator has sent FLUSHDB to Redis",
            {.has_intact_state = true, .has_same_run_id = true, .shows_flush = true},
            Flushed},
           {"An operator has sent FLUSHALL to Redis", {.shows_flush = true}, Flushed},
           {"The pool names another database",
            {.has_intact_state = true, .has_same_run_id = true, .has_foreign_records = true},
            Flushed},
           {"Redis has loaded an old snapshot with a newer append-only file",
            {.has_intact_state = true, .has_foreign_records = true},
            Flushed}}) {
    EXPECT_EQ(judge_opening(one.facts), one.verdict) << one.event;
  }
}

}  // namespace
}  // namespace kvferry::convergence::opening_verdict_test
