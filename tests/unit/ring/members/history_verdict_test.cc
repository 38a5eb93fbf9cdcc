// The cases in which the stores of a ring of three members differ, and what each node then does.
#include "ring/members/history_verdict.h"

#include <array>
#include <string_view>

#include <gtest/gtest.h>

namespace kvferry::convergence::members::history_verdict_test {
namespace {

using enum Finding;
using enum PeerVerdict;

constexpr OwnVerdict kGoesOn{};
constexpr OwnVerdict kRecovers{.must_recover = true};
constexpr OwnVerdict kKeepsDataAndWaits{.is_outvoted = true};
constexpr PeerFacts kHealthy{};

struct Case {
  std::string_view event;
  PeerFacts b;  // What the hellos of the members B and C show to the node A.
  PeerFacts c;
  PeerVerdict about_b;
  OwnVerdict about_a;
};

void check(std::initializer_list<Case> cases) {
  for (const Case& one : cases) {
    const std::array peers = {one.b, one.c};
    const OwnFacts own{.refuses_lone_force = has_lone_force(peers)};
    EXPECT_EQ(judge_peer(one.b, own), one.about_b) << one.event;
    EXPECT_EQ(judge_own_store(peers, own), one.about_a) << one.event;
  }
}

TEST(HistoryVerdict, AVolumeIsRestored) {
  constexpr PeerFacts kSawLaterProcess{.own = {Lacks}, .reports_dispute = true, .outvotes = true};
  check({
      {"Nothing has happened", kHealthy, kHealthy, Admit, kGoesOn},
      {"A has a snapshot from its last process; one peer's mark proves that",
       {.own = {Behind}},
       kHealthy,
       Admit,
       kRecovers},
      {"B has such a snapshot, and recovers by itself",
       {.theirs = {Behind}},
       kHealthy,
       Admit,
       kGoesOn},
      {"A has a snapshot from before its last restart, and both peers have seen that restart",
       kSawLaterProcess,
       kSawLaterProcess,
       Refuse,
       {.must_recover = true, .is_outvoted = true}},
      {"B has such a snapshot, and is refused until it admits the loss",
       {.theirs = {Lacks}},
       kHealthy,
       Refuse,
       kGoesOn},
      {"B has admitted the loss, and recovers",
       {.theirs = {Lacks, false}},
       kHealthy,
       Admit,
       kGoesOn},
      {"A has such a snapshot in a ring of two racks, where nothing goes on without it",
       {.own = {Lacks}, .has_three_racks = false},
       kHealthy,
       Admit,
       kGoesOn},
      {"B and C both have snapshots, and have gone on from them, so A may have the only right data",
       {.own = {Lacks}, .theirs = {Lacks}, .outvotes = true},
       {.own = {Lacks}, .theirs = {Lacks}, .outvotes = true},
       Refuse,
       kKeepsDataAndWaits},
  });
}

TEST(HistoryVerdict, ACopyHasRunInADrill) {
  constexpr PeerFacts kRefusesTheCopy{
      .own = {Lacks, false}, .reports_dispute = true, .outvotes = true};
  check({
      {"B runs on a copy that was forced to go on alone, so A takes neither its list nor its "
       "writes",
       {.theirs = {Lacks, false}, .has_new_force = true, .has_other_list = true},
       kHealthy,
       Refuse,
       kGoesOn},
      {"A is that copy", kRefusesTheCopy, kRefusesTheCopy, Refuse, kKeepsDataAndWaits},
      {"B is the real store, and was forced while A was away",
       {.has_new_force = true, .has_other_list = true},
       kHealthy,
       Admit,
       kGoesOn},
      {"B and C both have data and the forced decision, so it is real",
       {.theirs = {Lacks, false}, .has_new_force = true},
       {.theirs = {Lacks, false}, .has_new_force = true},
       Admit,
       kGoesOn},
      {"Only B has seen a copy of A, which is too little to empty A",
       {.own = {Lacks}},
       kHealthy,
       Refuse,
       kGoesOn},
      {"The same, and C supports both",
       {.own = {Lacks}, .shares_majority = true},
       kHealthy,
       Tolerate,
       kGoesOn},
  });
}

TEST(HistoryVerdict, OnePeerCannotRollBackAStoreThatAMajorityHasAccepted) {
  EXPECT_FALSE(proves_rollback({.own = {Behind}}, {.is_accepted = true}));
}

TEST(HistoryVerdict, APeerHasADecisionThatThisNodeLacks) {
  using enum DecisionVerdict;
  struct Row {
    std::string_view event;
    DecisionFacts facts;
    DecisionVerdict verdict;
  };
  for (const Row& row : std::initializer_list<Row>{
           {"Its store is the one that this node has seen",
            {.has_shown_mark = true, .objectors = 1},
            Follow},
           {"Its store has never restarted", {.is_original = true, .objectors = 1}, Follow},
           {"This node has voted for it", {.has_own_vote = true, .objectors = 1}, Follow},
           {"The third member has it too", {.has_witness = true}, Follow},
           {"The third member has yet to answer", {.awaits_answers = true}, AwaitWitness},
           {"The third member is down", {}, Follow},
           {"The third member lacks it", {.objectors = 1}, Contradicted}}) {
    EXPECT_EQ(judge_decision(row.facts, {}), row.verdict) << row.event;
  }
  // With five members, one objector only stops a node that has no data of its own.
  EXPECT_EQ(judge_decision({.objectors = 1}, {.majority = 3}), Follow);
  EXPECT_EQ(judge_decision({.objectors = 1, .has_own_data = false}, {.majority = 3}), Contradicted);
}

}  // namespace
}  // namespace kvferry::convergence::members::history_verdict_test
