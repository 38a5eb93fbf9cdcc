#include "ring/members/members.h"

#include <gtest/gtest.h>

#include "tests/unit/ring/members/rig.h"

namespace kvferry::convergence::members::members_test {
namespace {

using test::addition;
using test::changed;
using test::hello_of;
using test::id;
using test::kOtherProcess;
using test::kOtherRing;
using test::list_of;
using test::removal;
using test::restarted;
using test::Rig;
using test::store_of;

/// Breaks the connection to 'b' and makes a new one, whose hello stays unanswered.
void reconnect_slowly(Rig& rig) {
  rig.slow_address = "b";
  rig.start("b", hello_of('b', list_of("abc")));
  rig.run();
}

TEST(MemberLink, OpensOnlyOnceTheMemberAdmitsThisNode) {
  Rig rig("bc");
  Hello member = hello_of('b', list_of("abc"));
  member.admits = false;
  rig.start("b", member);
  rig.open(store_of(list_of("abc")));
  EXPECT_FALSE(rig.node.is_open(id('b')));

  member.admits = true;
  ++member.clock.time;
  rig.call(member);
  rig.run();
  EXPECT_TRUE(rig.node.is_open(id('b')));
}

TEST(MemberLink, ClosesAtOnceWhenItsConnectionBreaks) {
  Rig rig(list_of("abc"));
  ASSERT_TRUE(rig.node.is_open(id('b')));
  rig.node.on_link(id('b'), LinkState::Down);
  EXPECT_FALSE(rig.node.is_open(id('b')));
}

TEST(MemberLink, NeedsAnAnswerOnEachNewConnection) {
  Rig rig(list_of("abc"));
  reconnect_slowly(rig);
  EXPECT_FALSE(rig.node.is_open(id('b')));

  rig.slow_address.clear();
  rig.run();
  EXPECT_TRUE(rig.node.is_open(id('b')));
}

TEST(MemberLink, IgnoresAnAnswerFromAnEarlierConnection) {
  Rig rig(list_of("abc"));
  reconnect_slowly(rig);
  reconnect_slowly(rig);
  const Hello late = hello_of('b', list_of("abc"));
  rig.host.hellos.at(0).done({.hello = &late});
  rig.host.hellos.pop_front();
  rig.run();
  EXPECT_FALSE(rig.node.is_open(id('b')));
}

TEST(MemberLink, PassesNoTrustOnToTheNextProcessAtTheAddress) {
  Rig rig(list_of("abc"));
  rig.slow_address = "b";
  rig.node.ask_again(id('b'));
  rig.run();
  const Hello stranger = restarted(hello_of('b', list_of("abc", kOtherRing)));
  rig.host.hellos.at(0).done({.hello = &stranger});
  EXPECT_FALSE(rig.node.admits({.node = id('b'), .process = kOtherProcess}));
}

TEST(MemberLink, TakesAStatusOnlyFromTheProcessThatHasAnswered) {
  Rig rig(list_of("abc"));
  EXPECT_TRUE(rig.node.is_open_to(id('b'), hello_of('b').process()));
  EXPECT_FALSE(rig.node.is_open_to(id('b'), kOtherProcess));
}

TEST(MemberLink, StaysClosedToAPeerThatRefusesTheHello) {
  Rig rig("b");
  rig.start("b", std::nullopt);
  rig.open(store_of());
  EXPECT_FALSE(rig.node.is_open(id('b')));
  EXPECT_TRUE(rig.node.notices().obstacle().text.ends_with(kOutdatedText));
}

TEST(MemberLink, ClosesBeforeAStoreOfAnotherRingIsUsed) {
  Rig rig("bc");
  rig.start("b", hello_of('b'));
  rig.start("c", hello_of('c'));
  rig.run();
  ASSERT_TRUE(rig.node.is_open(id('b')));

  const NodeState stored = store_of(list_of("abc"));
  ASSERT_TRUE(rig.node.on_store_opened(&stored, true, true, true));
  EXPECT_FALSE(rig.node.is_open(id('b')));
}

TEST(MemberLink, IsNotChangedByTheHelloOfAnotherProcess) {
  Rig rig(list_of("abc"));
  Hello twin = restarted(hello_of('b', list_of("abc")));
  twin.role = Role::Replaced;
  ++twin.clock.time;
  rig.slow_address = "b";
  rig.call(twin);
  rig.run();
  EXPECT_TRUE(rig.node.is_open(id('b')));
}

TEST(MemberLink, IsNotReopenedByAHelloThatWasOvertaken) {
  Rig rig(list_of("abc"));
  Hello latest = hello_of('b', list_of("abc"));
  latest.role = Role::Replaced;
  ++latest.clock.time;
  rig.call(latest);
  rig.call(hello_of('b', list_of("abc")));
  rig.run(100);
  EXPECT_FALSE(rig.node.is_open(id('b'))) << "after an earlier request";

  rig.node.ask_again(id('b'));
  rig.run();
  EXPECT_FALSE(rig.node.is_open(id('b'))) << "after an earlier reply";
}

TEST(MemberAddress, FollowsDiscoveryOnlyToTheMembersOwnStore) {
  Rig rig(list_of("abc"));
  rig.host.objection = "keeps the list as it is";
  rig.stop('b');
  rig.seeds['b'] = "moved";
  rig.start("moved", test::newcomer('b', list_of("abc")));
  rig.run();
  EXPECT_EQ(rig.node.address_of(id('b')), "b");

  rig.start("moved", hello_of('b', list_of("abc")));
  rig.run();
  EXPECT_EQ(rig.node.address_of(id('b')), "moved");
}

TEST(MemberAddress, StaysWithTheOriginalOfACopiedStore) {
  Rig rig(list_of("abc"));
  rig.seeds['b'] = "copy";
  rig.start("copy", restarted(hello_of('b', list_of("abc"))));
  rig.run();
  EXPECT_EQ(rig.node.address_of(id('b')), "b");
}

TEST(MemberAddress, WaitsForTheAnswerAtTheListedAddress) {
  Rig rig(list_of("abc"));
  reconnect_slowly(rig);
  rig.seeds['b'] = "copy";
  rig.start("copy", restarted(hello_of('b', list_of("abc"))));
  rig.run(300);
  EXPECT_EQ(rig.node.address_of(id('b')), "b");
}

TEST(OwnList, ComesOnlyFromAReplyOnTheNodesOwnConnection) {
  Rig rig(list_of("abc"));
  const MemberList later = changed(list_of("abc"), removal('c'));
  Hello member = hello_of('b', later);
  ++member.clock.time;
  rig.slow_address = "b";
  rig.call(member);
  rig.run();
  EXPECT_EQ(rig.node.list(), list_of("abc"));

  rig.host.hellos.at(0).done({.hello = &member});
  rig.node.step();
  EXPECT_EQ(rig.node.list(), later);
}

TEST(OwnList, IsNotReplacedByARoundThatEndsLate) {
  Rig rig(list_of("abc"));
  Change command = removal('c');
  command.is_commanded = true;
  ASSERT_TRUE(rig.node.request(command));
  rig.run(100);
  ASSERT_TRUE(rig.host.proposals.at(0).proposal.list.exists()) << "the second phase has begun";
  rig.holds_proposals = true;
  const MemberList later = changed(changed(list_of("abc"), removal('c')), addition('c', "c"));
  rig.start("b", hello_of('b', later));
  rig.run();

  rig.holds_proposals = false;
  rig.run(100);
  EXPECT_EQ(rig.node.list(), later);
}

TEST(OwnList, EndsTheVoteOnItself) {
  Rig rig(list_of("abc"));
  ASSERT_TRUE(rig.node.request(removal('c')));
  rig.run();
  ASSERT_EQ(rig.address_of('c'), "");
  EXPECT_FALSE(rig.node.state().accepted.exists());
}

TEST(OwnVotes, CountAgainAfterALossOnlyIfHalfOfTheMembersHaveAcceptedNothing) {
  Rig rig("bc");
  Hello undecided = hello_of('c', list_of("abc"));
  undecided.has_accepted = true;
  rig.start("b", hello_of('b', list_of("abc")));
  rig.start("c", undecided);
  rig.open(store_of(list_of("abc")), /*is_intact=*/false);
  EXPECT_FALSE(rig.node.state().remembers_votes);

  rig.start("c", restarted(hello_of('c', list_of("abc"))));
  rig.run();
  EXPECT_TRUE(rig.node.state().remembers_votes);
}

}  // namespace
}  // namespace kvferry::convergence::members::members_test
