#include "ring/members/changes.h"

#include <algorithm>
#include <utility>

#include <gtest/gtest.h>

#include "tests/unit/ring/members/rig.h"

namespace kvferry::convergence::members::changes_test {
namespace {

using test::addition;
using test::changed;
using test::hello_of;
using test::list_of;
using test::newcomer;
using test::removal;
using test::restarted;
using test::Rig;
using test::store_of;

/// Lets discovery name `rack` at an address where an empty node waits to join.
void discover(Rig& rig, char rack, const std::string& address) {
  rig.seeds[rack] = address;
  rig.start(address, newcomer(rack, rig.node.list()));
}

/// Returns whether a ring of three adds the seed 'x' if `hello` answers there.
bool adds(const std::optional<Hello>& hello) {
  Rig rig(list_of("abc"));
  rig.seeds['x'] = "x";
  rig.start("x", hello);
  rig.run();
  return rig.address_of('x') == "x";
}

TEST(NewMember, MustAnswerAtItsAddress) {
  Rig rig(list_of("abc"));
  rig.seeds['x'] = "x";
  rig.run();
  EXPECT_EQ(rig.address_of('x'), "");

  discover(rig, 'x', "x");
  rig.run();
  EXPECT_EQ(rig.address_of('x'), "x");
}

TEST(NewMember, MustAnswerUnderItsNameAndWithThisRelease) {
  EXPECT_TRUE(adds(newcomer('x', list_of("abc"))));
  EXPECT_FALSE(adds(newcomer('y', list_of("abc"))));
  EXPECT_FALSE(adds(std::nullopt));
}

TEST(NewMember, MustHaveTakenTheRingsId) {
  EXPECT_FALSE(adds(newcomer('x', list_of("abc", test::kOtherRing))));
}

TEST(NewMember, MustBeAbleToServe) {
  Hello hello = newcomer('x', list_of("abc"));
  hello.can_join = false;
  EXPECT_FALSE(adds(hello));
}

TEST(NewMember, IsNotAHostThatKnowsItWasReplaced) {
  Hello hello = newcomer('x', list_of("abc"));
  hello.role = Role::Replaced;
  hello.held_address = "x";
  EXPECT_FALSE(adds(hello));
}

TEST(NewMember, IsNotADepartedNodeThatTheSeedsStillName) {
  Rig rig(changed(list_of("abc"), removal('c')));
  discover(rig, 'c', "elsewhere");
  rig.run();
  EXPECT_EQ(rig.address_of('c'), "");
  for (const Notice& notice : rig.node.notices().all()) {
    EXPECT_NE(notice.kind, Notice::Kind::Proposed) << notice.text;
  }
}

TEST(Replacement, WaitsUntilTheMemberHasStopped) {
  Rig rig(list_of("abc"));
  discover(rig, 'c', "new");
  rig.run();
  EXPECT_EQ(rig.address_of('c'), "c");
  EXPECT_FALSE(rig.node.request(addition('c', "new")));

  rig.stop('c');
  EXPECT_EQ(rig.address_of('c'), "new");
}

TEST(Replacement, WaitsForTheFirstAnswerAtTheMembersAddress) {
  Rig rig(list_of("abc"));
  rig.slow_address = "c";
  rig.start("c", hello_of('c', list_of("abc")));
  discover(rig, 'c', "new");
  rig.run();
  EXPECT_EQ(rig.address_of('c'), "c");
}

TEST(Replacement, SparesAHostThatHasYetToLearnOfItsPlace) {
  Rig rig(changed(list_of("abc"), addition('c', "new")));
  rig.start("new", newcomer('c', list_of("abc")));
  discover(rig, 'c', "newer");
  rig.run();
  EXPECT_EQ(rig.address_of('c'), "new");
}

TEST(Replacement, SparesAMemberThatHasOnlyMoved) {
  Rig rig(list_of("abc"));
  rig.stop('c');
  rig.start("moved", restarted(hello_of('c', list_of("abc"))));
  rig.seeds['c'] = "moved";
  ASSERT_TRUE(rig.node.request(addition('c', "moved")));
  rig.run();
  EXPECT_EQ(rig.node.list(), list_of("abc"));
}

TEST(Replacement, IsNotUndoneBySeedsThatStillNameTheFormerHost) {
  const MemberList list = changed(list_of("abc"), addition('c', "new"));
  Rig rig("bc");
  rig.start("b", hello_of('b', list));
  rig.start("c", newcomer('c', list));
  rig.open(store_of(list));
  rig.run();
  EXPECT_EQ(rig.address_of('c'), "new");
}

TEST(ListChange, IsRefusedIfTheHostObjects) {
  Rig rig(list_of("abc"));
  rig.host.objection = "it would lose data";
  EXPECT_FALSE(rig.node.request(removal('c')));
  discover(rig, 'x', "x");
  rig.run();
  EXPECT_EQ(rig.node.list(), list_of("abc"));
}

TEST(ListChange, IsCheckedAgainBeforeItIsProposed) {
  Rig rig(list_of("abc"));
  ASSERT_TRUE(rig.node.request(removal('c')));
  rig.host.objection = "it would lose data";
  rig.run();
  EXPECT_EQ(rig.node.list(), list_of("abc"));
}

TEST(ListChange, NeedsAMajorityUnlessItIsForced) {
  Rig rig(list_of("abc"));
  rig.stop('b');
  rig.stop('c');
  Change change = removal('c');
  EXPECT_FALSE(rig.node.request(change));

  change.is_forced = true;
  ASSERT_TRUE(rig.node.request(change));
  rig.run();
  EXPECT_EQ(rig.address_of('c'), "");
  EXPECT_GT(rig.node.list().version.forced, 0U) << "it outranks what the others decide";
}

TEST(ListChange, OutranksWhatAnAbandonedDatacenterDecides) {
  const Change far{.entry = {.datacenter = "far", .rack = "d", .tokens = {0}}, .address = "d"};
  Rig rig("bc");
  rig.host.abandoned = "far";
  rig.open(store_of(changed(list_of("abc"), far)));
  ASSERT_TRUE(rig.node.request(removal('c')));
  rig.run();
  EXPECT_GT(rig.node.list().version.forced, 0U);
}

TEST(ListChange, ReplacesALostMajorityOnlyIfEachLostMemberHasASuccessor) {
  Rig rig(list_of("abc"));
  rig.stop('b');
  rig.stop('c');
  discover(rig, 'b', "new b");
  discover(rig, 'x', "x");
  rig.run();
  EXPECT_EQ(rig.node.list(), list_of("abc"));

  discover(rig, 'c', "new c");
  rig.run();
  EXPECT_EQ(rig.address_of('b'), "new b");
  EXPECT_EQ(rig.address_of('c'), "new c");
  EXPECT_EQ(rig.address_of('x'), "") << "a new member waits for a majority";
}

TEST(ListChange, ExpiresSoThatItCannotSurpriseTheOperatorLater) {
  Rig rig(list_of("abc"));
  rig.host.is_busy = true;
  ASSERT_TRUE(rig.node.request(addition('x', "x")));
  rig.run(kRequestIntervalsMax * 1'000);
  rig.start("x", newcomer('x', list_of("abc")));
  rig.run();
  EXPECT_EQ(rig.address_of('x'), "");
}

TEST(ListChange, WaitsForLateVotesOnlyWhileALargeRequestRuns) {
  for (const bool is_busy : {false, true}) {
    Rig rig(list_of("abc"));
    rig.host.is_busy = is_busy;
    rig.holds_proposals = true;
    rig.start("x", newcomer('x', list_of("abc")));
    ASSERT_TRUE(rig.node.request(addition('x', "x")));
    rig.run(2 * kRequestIntervalsMax * 1'000);
    EXPECT_EQ(std::ranges::count(rig.node.notices().all(), Notice::Kind::Joining, &Notice::kind),
              is_busy ? 1 : 0);

    for (auto& timed_out : std::exchange(rig.host.proposals, {})) {
      timed_out.done(nullptr);
    }
    rig.holds_proposals = false;
    rig.run(4'000);
    EXPECT_EQ(rig.address_of('x'), is_busy ? "x" : "");
  }
}

TEST(ListChange, DoesNotRemoveAHostThatHasTakenThePlaceSinceTheRequest) {
  Rig rig(list_of("abc"));
  ASSERT_TRUE(rig.node.request(removal('c')));
  rig.host.objection = "delays the removal";
  rig.start("b", hello_of('b', changed(list_of("abc"), addition('c', "new"))));
  rig.run();
  rig.host.objection.clear();
  rig.run();
  EXPECT_EQ(rig.address_of('c'), "new");
}

TEST(ListChange, IsProposedOnlyByAMember) {
  Rig rig(changed(list_of("abcd"), removal('a')));
  discover(rig, 'x', "x");
  rig.run();
  EXPECT_EQ(rig.address_of('x'), "");
}

TEST(ListChange, IsCompletedIfItsProposerHasStopped) {
  Rig rig(list_of("abc"));
  rig.stop('b');
  const MemberList accepted = changed(list_of("abc"), addition('x', "x"));
  for (const MemberList& list : {MemberList(), accepted}) {
    rig.node.serve({.base = list_of("abc").version, .ballot = {.time = 1}, .list = list},
                   [](ProposalReply* /*reply*/) {});
  }
  rig.run(4'000);
  EXPECT_EQ(rig.node.list(), accepted);
}

TEST(FirstList, WaitsUntilAllMembersAgree) {
  Rig rig("b");
  rig.start("b", hello_of('b'));
  rig.call(hello_of('b'));
  rig.open(store_of());
  EXPECT_FALSE(rig.node.list().exists());

  rig.host.all_agree = true;
  rig.run();
  EXPECT_EQ(rig.node.list().entries(), list_of("ab").entries());
}

TEST(FirstList, IsNotMadeByANodeThatMayYetMeetItsRing) {
  Rig rig("");
  rig.host.all_agree = true;
  rig.call(hello_of('b'));
  rig.open(store_of());
  EXPECT_FALSE(rig.node.list().exists());
}

TEST(FirstList, HasOnlyAnAddressOfThisNodeThatAPeerHasReached) {
  Rig rig("b");
  rig.host.all_agree = true;
  rig.start("b", hello_of('b'));
  rig.call(hello_of('b'), "public");
  rig.open(store_of());
  EXPECT_EQ(rig.address_of('a'), "public");
}

}  // namespace
}  // namespace kvferry::convergence::members::changes_test
