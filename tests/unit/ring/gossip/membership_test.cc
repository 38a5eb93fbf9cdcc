#include "ring/gossip/membership.h"

#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tests/unit/ring/gossip/membership_rig.h"

namespace kvferry::ring::membership_test {
namespace {

/// Rounds of `members` at each second in (from, to].
void pass_time(Membership& members, std::int64_t from, std::int64_t to) {
  for (std::int64_t second = from + 1; second <= to; ++second) {
    members.on_round(at(second));
  }
}

TEST(Admission, FollowsTheState) {
  const struct {
    NodeState state;
    Admission read;
    Admission write;
  } cases[] = {
      {NodeState::Init, Admission::Refuse, Admission::Refuse},
      {NodeState::Joining, Admission::Refuse, Admission::Refuse},
      {NodeState::Standby, Admission::Refuse, Admission::Refuse},
      {NodeState::WritesOnly, Admission::Refuse, Admission::Keep},
      {NodeState::Resuming, Admission::Refuse, Admission::Serve},
      {NodeState::Normal, Admission::Serve, Admission::Serve},
      {NodeState::Down, Admission::Refuse, Admission::Refuse},
  };
  for (const auto& [state, read, write] : cases) {
    EXPECT_EQ(admission_of(state, false), read) << dnode::name_of(state);
    EXPECT_EQ(admission_of(state, true), write) << dnode::name_of(state);
  }
}

TEST(Admission, KnowsTheWordsOfTheAdminPort) {
  EXPECT_EQ(parse_admin_state("standby"), NodeState::Standby);
  EXPECT_EQ(parse_admin_state("writes_only"), NodeState::WritesOnly);
  EXPECT_EQ(parse_admin_state("resuming"), NodeState::Resuming);
  EXPECT_EQ(parse_admin_state("normal"), NodeState::Normal);
  EXPECT_EQ(parse_admin_state("joining"), std::nullopt);
}

TEST(Membership, IsNormalAtOnceWithoutGossip) {
  Membership members(node("a", {token(1)}), {.is_gossiping = false}, at(0));
  EXPECT_EQ(members.state(), NodeState::Normal);
  members.merge_seeds(*parse_seed_list("b:8102:r2:d1:1"), at(0));
  pass_time(members, 0, 1000);
  const Member& other = member_at(*members.snapshot(), "b");  // Nobody would say that it lives.
  EXPECT_TRUE(other.is_alive);
  EXPECT_EQ(other.state, NodeState::Normal);
  EXPECT_EQ(other.port, 8102);
}

TEST(Membership, JoinsUntilItHearsOfAnotherOrIsAlone) {
  Membership alone(node("a", {token(1)}), {}, at(0));
  EXPECT_EQ(alone.state(), NodeState::Joining);
  alone.on_round(at(1));
  EXPECT_EQ(alone.state(), NodeState::Normal);

  Membership second(node("b", {token(2)}), {}, at(0));
  second.merge_seeds(*parse_seed_list("a:8101:r1:d1:1"), at(0));
  pass_time(second, 0, 3);
  EXPECT_EQ(second.state(), NodeState::Joining);
  hear(second, {record(1, 3, NodeState::Normal, "a")}, 3);
  second.on_round(at(4));
  EXPECT_EQ(second.state(), NodeState::Normal);
  EXPECT_EQ(second.own_records().at(0), record(2, 4, NodeState::Normal, "b"));
}

TEST(Membership, StartsOnItsOwnWhenNobodyAnswers) {
  Membership members(node("a", {token(1)}), {}, at(0));
  members.merge_seeds(*parse_seed_list("b:8101:r1:d1:2"), at(0));
  for (int round = 1; round < kJoiningRoundsMax; ++round) {
    members.on_round(at(round));
    EXPECT_EQ(members.state(), NodeState::Joining);
  }
  members.on_round(at(kJoiningRoundsMax));
  EXPECT_EQ(members.state(), NodeState::Normal);
}

TEST(Membership, DatesWhatItSaysOfItselfEachRoundAndWithEachState) {
  Membership members(node("a", {token(1)}), {.is_gossiping = false}, at(0));
  const auto as_of = [&] { return members.own_records().at(0).as_of; };
  EXPECT_EQ(as_of(), at(0).wall);
  members.on_round(at(5));
  EXPECT_EQ(as_of(), at(5).wall);
  members.set_state(NodeState::Standby, at(5));  // In the same second: others must see it is newer.
  EXPECT_EQ(as_of(), at(6).wall);
  EXPECT_EQ(members.own_records().at(0).state, NodeState::Standby);
  members.on_round(at(6));
  EXPECT_GE(as_of(), at(6).wall);
}

TEST(Membership, NeverDatesItselfBackWhenTheClockOfTheMachineIsSetBack) {
  Membership members(node("a", {token(1)}), {.is_gossiping = false}, at(0));
  for (int second = 1; second < 100; ++second) {
    Moment now = at(second);
    now.wall -= std::chrono::hours(second < 50 ? 0 : 1);
    members.on_round(now);
    EXPECT_EQ(members.own_records().at(0).as_of, at(second).wall);
  }
}

TEST(Membership, GoesPastWhatItSaidBeforeItWasStartedAgain) {
  Membership members(node("a", {token(1)}), {}, at(0));
  members.merge_seeds(*parse_seed_list("b:8101:r2:d1:1"), at(0));
  // Its clock was ten minutes ahead then.
  hear(members, {record(1, 600, NodeState::Standby, "a")}, 1);
  members.on_round(at(2));
  EXPECT_EQ(members.own_records().at(0), record(1, 601, NodeState::Normal, "a"));
  pass_time(members, 2, 12);
  EXPECT_EQ(members.own_records().at(0).as_of, at(611).wall);  // And it goes on from there.
  EXPECT_EQ(members.counts().tokens_lost, 0U);
}

TEST(Membership, NoticesSilentNodesAndKeepsThemInTheRing) {
  Membership members(node("a", {token(1)}), {}, at(0));
  for (int second = 1; second <= 20; ++second) {
    hear(members, {record(2, second, NodeState::Normal, "b")}, second);
    members.on_round(at(second));
  }
  const auto before = members.snapshot();
  EXPECT_TRUE(member_at(*before, "b").is_alive);
  pass_time(members, 20, 20 + 18);
  EXPECT_EQ(members.snapshot(), before);  // The same snapshot, not only an equal one.
  pass_time(members, 38, 20 + 25);
  const Member silent = member_at(*members.snapshot(), "b");
  EXPECT_FALSE(silent.is_alive);
  EXPECT_EQ(silent.state, NodeState::Normal);
  EXPECT_GT(members.snapshot()->version, before->version);

  EXPECT_EQ(members.all_records(at(20 + kSilentRounds))[1].state, NodeState::Normal);
  EXPECT_EQ(members.all_records(at(21 + kSilentRounds))[1].state, NodeState::Down);

  hear(members, {record(2, 60, NodeState::Normal, "b")}, 60);
  EXPECT_TRUE(member_at(*members.snapshot(), "b").is_alive);
}

TEST(Membership, TakesAConnectionForASignOfLife) {
  Membership members(node("a", {token(1)}), {}, at(0));
  members.merge_seeds(*parse_seed_list("b:8101:r2:d1:1|c:8101:r3:d1:1"), at(0));
  EXPECT_FALSE(member_at(*members.snapshot(), "b").is_alive);
  const Member b = member_at(*members.snapshot(), "b");
  for (int second = 1; second < 100; ++second) {  // Its own node never says anything.
    members.on_contact(b, at(second));
    members.on_round(at(second));
  }
  EXPECT_TRUE(member_at(*members.snapshot(), "b").is_alive);
  EXPECT_EQ(member_at(*members.snapshot(), "b").state, NodeState::Normal);
  EXPECT_FALSE(member_at(*members.snapshot(), "c").is_alive);
  members.on_contact("c", at(100));
  EXPECT_TRUE(member_at(*members.snapshot(), "c").is_alive);
}

TEST(Membership, HoldsNodesDownForOperators) {
  Membership members(node("a", {token(1)}), {}, at(0));
  hear(members, {record(2, 1, NodeState::Normal, "b")}, 1);
  EXPECT_EQ(members.hold_down("b", true), 1U);
  hear(members, {record(2, 2, NodeState::Normal, "b")}, 2);
  EXPECT_FALSE(member_at(*members.snapshot(), "b").is_alive);
  EXPECT_EQ(members.hold_down("b", false), 1U);
  EXPECT_TRUE(member_at(*members.snapshot(), "b").is_alive);
  EXPECT_EQ(members.hold_down("x", true), 0U);
}

TEST(Membership, MakesOneMemberOfAllTokensOfANode) {
  Membership members(node("a", {token(9), token(0), token(5)}), {}, at(0));
  hear(members, {record(7, 1, NodeState::Normal, "b"), record(3, 1, NodeState::Normal, "b")}, 1);
  const auto known = members.snapshot();
  ASSERT_EQ(known->members.size(), 2U);
  EXPECT_EQ(known->self()->tokens, (std::vector{token(0), token(5), token(9)}));
  EXPECT_EQ(known->members[1].tokens, (std::vector{token(3), token(7)}));
  EXPECT_EQ(members.own_records().size(), 3U);
}

TEST(Membership, ForgetsTokensThatANodeHasLeftUnlessTheRingDoesNot) {
  for (const bool keeps : {false, true}) {
    Membership members(node("a", {token(1)}), {.keeps_left_tokens = keeps}, at(0));
    hear(members, {record(2, 1, NodeState::Normal, "b")}, 1);
    for (int second = 2; second <= 60; ++second) {  // Started again with another token.
      hear(members, {record(6, second, NodeState::Normal, "b")}, second);
      members.on_round(at(second));
      if (second == 1 + kSilentRounds) {
        EXPECT_EQ(member_at(*members.snapshot(), "b").tokens, (std::vector{token(2), token(6)}));
      }
    }
    EXPECT_EQ(member_at(*members.snapshot(), "b").tokens,
              keeps ? (std::vector{token(2), token(6)}) : std::vector{token(6)});
    hear(members, {record(2, 61, NodeState::Normal, "b")}, 61);  // And it takes it again.
    EXPECT_EQ(member_at(*members.snapshot(), "b").tokens, (std::vector{token(2), token(6)}));
  }
}

TEST(Membership, BelievesTheLaterAnswerOfAProviderButNodesMoreThanIt) {
  Membership members(node("a", {token(1)}), {}, at(0));
  members.merge_seeds(*parse_seed_list("z:8101:r1:d1:2|self:1:r1:d1:1"), at(0));
  EXPECT_EQ(members.snapshot()->self()->host, "a");
  members.merge_seeds(*parse_seed_list("b:8105:r1:d1:2"), at(1));
  EXPECT_EQ(member_at(*members.snapshot(), "b").port, 8105);
  hear(members, {record(2, 1, NodeState::Normal, "c")}, 1);
  members.merge_seeds(*parse_seed_list("z:8101:r1:d1:2"), at(2));
  EXPECT_EQ(member_at(*members.snapshot(), "c").tokens, std::vector{token(2)});
  EXPECT_EQ(members.snapshot()->members.size(), 2U);
}

/// Two nodes that hear each other once a second, until `to`.
void run_both(Membership& first, Membership& second, std::int64_t from, std::int64_t to) {
  for (std::int64_t now = from + 1; now <= to; ++now) {
    first.on_round(at(now));
    second.merge(first.all_records(at(now)), at(now));
    second.on_round(at(now));
    first.merge(second.all_records(at(now)), at(now));
  }
}

TEST(Membership, LosesATokenToTheNodeThatJoinsWithIt) {
  for (const std::string_view host : {"a", "z"}) {  // Names do not decide.
    SCOPED_TRACE(host);
    Membership old(node("m", {token(1)}), {}, at(0));
    pass_time(old, 0, 100);
    Membership replacement(node(host, {token(1)}), {}, at(100));
    run_both(old, replacement, 100, 105);
    EXPECT_EQ(old.counts().tokens_lost, 1U);
    EXPECT_EQ(old.snapshot()->self(), nullptr);
    EXPECT_TRUE(old.own_records().empty());
    ASSERT_NE(replacement.snapshot()->self(), nullptr);
    EXPECT_EQ(replacement.snapshot()->self()->host, host);
    EXPECT_EQ(old.snapshot()->members.at(0).host, host);
    run_both(old, replacement, 105, 200);
    EXPECT_EQ(replacement.counts().tokens_lost, 0U);

    old.set_state(NodeState::Normal, at(200));  // An operator wants it back.
    EXPECT_EQ(old.state(), NodeState::Joining);
    run_both(old, replacement, 200, 205);
    EXPECT_EQ(replacement.snapshot()->self(), nullptr);
    EXPECT_EQ(old.snapshot()->self()->host, "m");
    EXPECT_EQ(old.state(), NodeState::Normal);
  }
}

TEST(Membership, SettlesWhoKeepsATokenThatTwoHadApartFromEachOther) {
  Membership one(node("a", {token(1)}), {}, at(0));
  Membership other(node("b", {token(1)}), {}, at(0));
  pass_time(one, 0, 100);
  pass_time(other, 0, 100);
  run_both(one, other, 100, 110);
  EXPECT_EQ(one.snapshot()->self(), nullptr);
  ASSERT_NE(other.snapshot()->self(), nullptr);
  EXPECT_EQ(one.snapshot()->members, std::vector{[&] {
              Member member = *other.snapshot()->self();
              member.is_self = false;
              return member;
            }()});
}

TEST(Membership, TakesItsTokenBackFromAWinnerThatWasDeadAlready) {
  Membership members(node("m", {token(1)}), {}, at(0));
  pass_time(members, 0, 100);
  hear(members, {record(1, 400, NodeState::Normal, "z"), record(1, 401, NodeState::Normal, "z")},
       100);
  pass_time(members, 100, 100 + kSilentRounds);
  EXPECT_EQ(members.snapshot()->self(), nullptr);
  // The clock of the machine has been set ahead meanwhile.
  members.on_round({.steady = at(101 + kSilentRounds).steady, .wall = at(4000).wall});
  EXPECT_EQ(members.own_records(), std::vector{record(1, 402, NodeState::Normal, "m")});

  // It lives after all, and now keeps the token.
  hear(members, {record(1, 442, NodeState::Normal, "z"), record(1, 443, NodeState::Normal, "z")},
       142);
  pass_time(members, 142, 1000);
  EXPECT_EQ(members.snapshot()->self(), nullptr);
}

TEST(Membership, CountsItsTokenAsLostUntilTheSecondClaimHasStood) {
  Membership members(node("m", {token(1)}), {}, at(0));
  pass_time(members, 0, 100);
  EXPECT_FALSE(members.has_lost_tokens());
  hear(members, {record(1, 400, NodeState::Normal, "z"), record(1, 401, NodeState::Normal, "z")},
       100);
  EXPECT_TRUE(members.has_lost_tokens());
  const int claimed_at = 101 + kSilentRounds;
  pass_time(members, 100, claimed_at + kReclaimRounds - 1);
  EXPECT_NE(members.snapshot()->self(), nullptr);
  EXPECT_TRUE(members.has_lost_tokens());
  members.on_round(at(claimed_at + kReclaimRounds));
  EXPECT_FALSE(members.has_lost_tokens());
}

TEST(Membership, HasItsTokenAtOnceWhenAnOperatorClaimsIt) {
  Membership members(node("m", {token(1)}), {}, at(0));
  pass_time(members, 0, 100);
  hear(members, {record(1, 400, NodeState::Normal, "z"), record(1, 401, NodeState::Normal, "z")},
       100);
  pass_time(members, 100, 105);
  members.set_state(NodeState::Normal, at(105));
  EXPECT_FALSE(members.has_lost_tokens());
}

TEST(Membership, NoticesSilenceInTimeAfterRareHeartbeats) {
  Membership members(node("a", {token(1)}), {}, at(0));
  for (int second = 10; second <= 100; second += 10) {
    hear(members, {record(2, second, NodeState::Normal, "b")}, second);
  }
  members.on_round(at(100 + kSilentRounds));
  EXPECT_TRUE(member_at(*members.snapshot(), "b").is_alive);
  members.on_round(at(101 + kSilentRounds));
  EXPECT_FALSE(member_at(*members.snapshot(), "b").is_alive);
}

TEST(Membership, KeepsItsTokenAgainstRecordsOfNodesThatAreGone) {
  Membership members(node("m", {token(1)}), {}, at(0));
  pass_time(members, 0, 100);
  // The clock of its predecessor was five minutes ahead.
  for (int second = 101; second <= 120; ++second) {
    hear(members, {record(1, 400, NodeState::Normal, "z")}, second);
    members.on_round(at(second));
  }
  EXPECT_EQ(members.counts().tokens_lost, 0U);
  EXPECT_GT(members.own_records().at(0).as_of, at(400).wall);  // So that others believe it, too.
}

}  // namespace
}  // namespace kvferry::ring::membership_test
