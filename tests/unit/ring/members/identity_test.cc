#include "ring/members/identity.h"

#include <gtest/gtest.h>

#include "tests/unit/ring/members/rig.h"

namespace kvferry::convergence::members::identity_test {
namespace {

using test::addition;
using test::changed;
using test::hello_of;
using test::id;
using test::kOtherProcess;
using test::kOtherRing;
using test::kRing;
using test::list_of;
using test::removal;
using test::restarted;
using test::Rig;
using test::store_of;
using test::with_incarnation;

RingId ring_id(const Rig& rig) {
  return rig.node.list().version.ring_id;
}

/// Returns the hello of a member whose ring has versions, but no id yet.
Hello without_id(char rack) {
  Hello hello = hello_of(rack);
  hello.has_versions = true;
  return hello;
}

/// Returns what the process of hello_of() claims in the ring kRing.
Claim claim_of(char rack) {
  return {.node = id(rack), .process = hello_of(rack).process(), .ring_id = kRing};
}

/// Returns the claim of another process under the name 'b'.
Claim twin(const Stamp& incarnation, RingId ring = kRing) {
  return {.node = id('b'), .process = kOtherProcess, .ring_id = ring, .incarnation = incarnation};
}

TEST(OwnStore, IsForeignIfItHasAnotherRingsId) {
  Rig rig(list_of("abc"));
  EXPECT_FALSE(rig.open(store_of(list_of("abc", kOtherRing))));
  EXPECT_EQ(rig.node.role(), Role::Foreign);
  EXPECT_EQ(ring_id(rig), kRing);

  EXPECT_TRUE(rig.open(store_of(list_of("abc"))));
  EXPECT_EQ(rig.node.role(), Role::Member);
}

TEST(OwnStore, NeedsTheMembersIncarnationIfItHasVersionsButNoId) {
  Rig rig(with_incarnation(list_of("abc"), 'a', Stamp::at(3)));
  NodeState stored = store_of();
  stored.incarnation = Stamp::at(2);
  EXPECT_FALSE(rig.open(stored));

  stored.incarnation = Stamp::at(3);
  EXPECT_TRUE(rig.open(stored));
}

TEST(OwnStore, HasForgottenItsVotesUnlessItIsIntact) {
  for (const bool is_intact : {true, false}) {
    Rig rig("bc");
    rig.open(store_of(list_of("abc")), is_intact);
    EXPECT_EQ(rig.node.state().remembers_votes, is_intact);
  }
}

TEST(OwnStore, DoesNotBringAnEarlierListBack) {
  const MemberList later = changed(list_of("abc"), removal('c'));
  Rig rig(later);
  const NodeState stored = store_of(list_of("abc"));
  EXPECT_TRUE(rig.node.on_store_opened(&stored, true, true, true));
  EXPECT_EQ(rig.node.list(), later);
}

TEST(OwnStore, GivesItsIdButNotItsListIfAnotherNodeHasWrittenIt) {
  Rig rig("bc");
  const NodeState stored = store_of(list_of("abc"));
  rig.node.on_store_opened(&stored, /*is_own=*/false, true, true);
  EXPECT_EQ(ring_id(rig), kRing);
  EXPECT_FALSE(rig.node.list().exists());
}

TEST(OwnStore, IsForeignIfAMajorityOfTheSeedsHasAnotherId) {
  Rig rig("bc");
  rig.start("b", hello_of('b', list_of("abc", kOtherRing)));
  rig.open(store_of(list_of("abc")));
  EXPECT_EQ(rig.node.role(), Role::Member) << "one seed may be the stranger";

  rig.start("c", hello_of('c', list_of("abc", kOtherRing)));
  rig.run();
  EXPECT_EQ(rig.node.role(), Role::Foreign);
}

TEST(RingChoice, AnEmptyNodeJoinsNoRingWhileItsSeedsDisagree) {
  Rig rig("bc");
  rig.start("b", hello_of('b', list_of("abc")));
  rig.start("c", hello_of('c', list_of("abc", kOtherRing)));
  rig.open_empty();
  EXPECT_EQ(ring_id(rig), 0U);

  rig.start("c", restarted(hello_of('c', list_of("abc"))));
  rig.run();
  EXPECT_EQ(ring_id(rig), kRing);
}

TEST(RingChoice, AnEmptyNodeWaitsForTheFirstAnswerOfEachSeed) {
  Rig rig("bc");
  rig.host.local.is_overdue = false;
  rig.start("b", hello_of('b', list_of("abc")));
  rig.start("c", hello_of('c', list_of("abc", kOtherRing)));
  rig.slow_address = "c";
  rig.open_empty();
  EXPECT_EQ(ring_id(rig), 0U);

  rig.host.local.is_overdue = true;
  rig.run();
  EXPECT_EQ(ring_id(rig), kRing);
}

TEST(RingChoice, AnEmptyNodeTakesNoDataUntilItHasChosenARing) {
  Rig rig("bc");
  rig.start("b", without_id('b'));
  rig.start("c", hello_of('c', list_of("abc", kOtherRing)));
  rig.open_empty();
  EXPECT_FALSE(rig.node.is_open(id('b')));

  rig.start("c", restarted(without_id('c')));
  rig.run();
  EXPECT_TRUE(rig.node.is_open(id('b')));
}

TEST(RingChoice, ANodeThatCannotReadItsStoreFollowsOnlyAMajority) {
  Rig rig("bc");
  rig.start("b", hello_of('b', list_of("abc")));
  rig.run();
  EXPECT_EQ(ring_id(rig), 0U);

  rig.start("c", hello_of('c', list_of("abc")));
  rig.run();
  EXPECT_EQ(ring_id(rig), kRing);
}

TEST(RingChoice, ANodeWithVersionsTakesOnlyAListThatHasItsIncarnation) {
  Rig rig("bc");
  rig.start("b", hello_of('b', with_incarnation(list_of("abc"), 'a', Stamp::at(2))));
  rig.open(store_of());
  EXPECT_EQ(ring_id(rig), 0U);

  const MemberList own_ring = with_incarnation(list_of("abc"), 'a', store_of().incarnation);
  rig.start("b", restarted(hello_of('b', own_ring)));
  rig.run();
  EXPECT_EQ(ring_id(rig), kRing);
}

TEST(RingChoice, ARingOfOneGivesItsDataUpOnlyIfItBeganEmpty) {
  for (const bool began_empty : {true, false}) {
    Rig rig("b");
    rig.node.on_store_opened(nullptr, true, false, /*has_records=*/!began_empty);
    rig.host.local.is_versioned = rig.host.local.has_versions = rig.host.local.is_solo = true;
    const Hello member = hello_of('b', with_incarnation(list_of("ab"), 'a', Stamp::at(2)));
    rig.start("b", member);
    rig.call(member);
    rig.run();
    EXPECT_EQ(ring_id(rig), began_empty ? kRing : 0);
  }
}

TEST(RingChoice, OnlyACacheTakesItsLostIdBackAndOnlyAtItsListedAddress) {
  const auto id_taken = [](bool is_cache, const std::string& address) {
    Rig rig("bc");
    rig.open_empty();
    rig.host.local.is_versioned = rig.host.local.has_versions = true;
    rig.host.local.is_volatile = is_cache;
    rig.run();
    const Hello member = hello_of('c', with_incarnation(list_of("abc"), 'a', Stamp::at(2)));
    rig.start("c", member);
    rig.call(member, address);
    rig.run();
    return ring_id(rig);
  };
  EXPECT_EQ(id_taken(true, "a"), kRing);
  EXPECT_EQ(id_taken(false, "a"), 0U);
  EXPECT_EQ(id_taken(true, "elsewhere"), 0U);
}

TEST(RingChoice, ANodeNeverTakesASecondId) {
  Rig rig(list_of("abc"));
  rig.start("b", restarted(hello_of('b', list_of("abc", kOtherRing))));
  rig.run();
  EXPECT_EQ(ring_id(rig), kRing);
}

TEST(RingChoice, AWrongSeedDoesNotBringTheListOfACopyOfTheRing) {
  Rig rig(list_of("abc"));
  rig.seeds['x'] = "x";
  rig.start("x", hello_of('x', changed(list_of("abc"), addition('a', "copy"))));
  rig.run();
  EXPECT_EQ(rig.node.list(), list_of("abc"));
}

TEST(RingChoice, ANodeThatJoinsWhileTheMembersDrawTheirIdTakesThatId) {
  Rig rig("bc");
  Hello drawing = without_id('b');
  drawing.pending_id = kRing;
  rig.start("b", drawing);
  rig.open_empty();
  EXPECT_EQ(rig.node.state().ring_id(), kRing);
}

TEST(RingChoice, ANodeFollowsTheMembersThatItsDataCameFromIntoTheirRing) {
  Rig rig("b");
  rig.start("b", without_id('b'));
  rig.open_empty();
  rig.host.local.is_versioned = rig.host.local.has_versions = true;
  Hello with_id = hello_of('b', list_of("bc"));
  ++with_id.clock.time;
  rig.start("b", with_id);
  rig.run();
  EXPECT_EQ(ring_id(rig), kRing);
}

TEST(RingChoice, ARingWithoutAListMergesOnlyWithANodeThatHasNoVersions) {
  Rig rig("b");
  rig.open(store_of());
  rig.seeds['x'] = "x";
  rig.start("x", without_id('x'));
  rig.run();
  EXPECT_FALSE(rig.host.discovered.contains(id('x')));

  rig.start("x", restarted(hello_of('x')));
  rig.run();
  EXPECT_TRUE(rig.host.discovered.contains(id('x')));
}

TEST(RingChoice, ARingWithoutAListMergesWithANewcomerThatHasGainedVersionsSinceItsFirstCall) {
  Rig rig("b");
  rig.open(store_of());
  for (const char rack : {'x', 'y'}) {
    rig.call(hello_of(rack));
    rig.seeds[rack] = std::string(1, rack);
  }
  rig.start("x", without_id('x'));
  rig.start("y", restarted(without_id('y')));  // Another process may have another store.
  rig.run();
  EXPECT_TRUE(rig.host.discovered.contains(id('x')));
  EXPECT_FALSE(rig.host.discovered.contains(id('y')));
}

TEST(RingChoice, ARingWithoutAListRemembersOnlyTheLatestEmptyCallers) {
  for (const std::size_t callers : {kCallersMax, kCallersMax + 1}) {
    Rig rig("b");
    rig.open(store_of());
    rig.call(hello_of('x'));
    for (std::size_t later = 1; later < callers; ++later) {
      const Hello hello = hello_of(static_cast<char>('A' + later));
      rig.call(hello);
      rig.call(hello);  // A process that calls again takes no second place.
    }
    rig.seeds['x'] = "x";
    rig.start("x", without_id('x'));
    rig.run();
    EXPECT_EQ(rig.host.discovered.contains(id('x')), callers == kCallersMax) << callers;
  }
}

TEST(RingChoice, ARingWithoutAListDoesNotMergeWithOneThatHasAnId) {
  Rig rig("b");
  rig.open(store_of());
  rig.seeds['x'] = "x";
  rig.start("x", hello_of('x', list_of("x", kOtherRing)));
  rig.run();
  EXPECT_TRUE(rig.host.discovered.empty());
}

TEST(RingChoice, TheRosterTakesNoNodeWhileTheFirstListIsBeingDecided) {
  Rig rig("b");
  NodeState stored = store_of();
  stored.members.pending_id = kRing;
  rig.open(stored);
  rig.seeds['x'] = "x";
  rig.start("x", hello_of('x'));
  rig.run();
  EXPECT_TRUE(rig.host.discovered.empty());
}

TEST(RingChoice, AMemberDoesNotJoinAgainUnderAMistypedName) {
  Rig rig("b");
  rig.start("b", hello_of('b'));
  rig.start("y", hello_of('y'));
  rig.open(store_of());
  rig.seeds['x'] = "b";
  rig.seeds['y'] = "y";
  rig.run();
  EXPECT_EQ(rig.host.discovered, std::set<NodeId>{id('y')});
}

TEST(OwnRole, IsInDoubtUntilAMemberHasAnswered) {
  Rig rig("bc");
  rig.host.local.is_overdue = false;
  rig.start("b", hello_of('b', list_of("abc")));
  rig.slow_address = "b";
  rig.open(store_of(list_of("abc")));
  EXPECT_TRUE(rig.node.is_verifying());

  rig.slow_address.clear();
  rig.run();
  EXPECT_FALSE(rig.node.is_verifying());
}

TEST(OwnRole, IsOutsideOnceTheNodeHasBeenRemoved) {
  Rig rig(changed(list_of("abc"), removal('a')));
  EXPECT_EQ(rig.node.role(), Role::Outside);
}

TEST(OwnRole, IsUnconfirmedUntilANodeHasReachedTheListedAddress) {
  Rig rig("bc");
  rig.start("b", hello_of('b', list_of("abc")));
  rig.open_empty();
  rig.call(hello_of('b', list_of("abc")), "elsewhere");
  EXPECT_EQ(rig.node.role(), Role::Unconfirmed);

  Hello for_another_node = hello_of('b', list_of("abc"));
  for_another_node.receiver = id('c');
  rig.call(for_another_node);
  rig.run();
  EXPECT_EQ(rig.node.role(), Role::Unconfirmed);

  rig.call(hello_of('b', list_of("abc")));
  EXPECT_EQ(rig.node.role(), Role::Member);
}

TEST(OwnRole, IsReplacedOnceTheListHasAnotherAddress) {
  Rig rig(changed(list_of("abc"), addition('a', "new")));
  EXPECT_EQ(rig.node.role(), Role::Replaced);
  EXPECT_FALSE(rig.node.is_open(id('b')));
  EXPECT_FALSE(rig.node.admits({.node = id('x'), .process = kOtherProcess, .ring_id = kRing}));
}

TEST(OwnRole, IsReplacedWhileTheMembersReachAnotherProcessUnderItsName) {
  Rig rig(list_of("abc"));
  Hello member = hello_of('b', list_of("abc"));
  member.seen_process = kOtherProcess;
  ++member.clock.time;
  rig.call(member);
  EXPECT_EQ(rig.node.role(), Role::Replaced);
  EXPECT_FALSE(rig.node.ask_to_join());

  member.seen_process = test::kOwnProcess;
  ++member.clock.time;
  rig.call(member);
  EXPECT_EQ(rig.node.role(), Role::Member);
}

/// Returns whether the node opens its link to the member 'b' if `hello` answers at that address.
bool opens_to(const std::optional<Hello>& hello) {
  Rig rig("bc");
  rig.start("b", hello);
  rig.open(store_of(list_of("abc")));
  return rig.node.is_open(id('b'));
}

TEST(PeerTrust, NeedsTheMembersName) {
  Hello hello = hello_of('b', list_of("abc"));
  EXPECT_TRUE(opens_to(hello));
  hello.entry = test::entry('c');
  EXPECT_FALSE(opens_to(hello));
}

TEST(PeerTrust, NeedsTheRingsId) {
  EXPECT_FALSE(opens_to(hello_of('b', list_of("abc", kOtherRing))));
  EXPECT_FALSE(opens_to(without_id('b')));
  EXPECT_FALSE(opens_to(std::nullopt)) << "a peer that refuses the hello shows no id";
}

TEST(PeerTrust, IsRefusedToAProcessThatKnowsItIsExcluded) {
  Hello hello = hello_of('b', list_of("abc"));
  hello.role = Role::Replaced;
  EXPECT_FALSE(opens_to(hello));
}

TEST(PeerTrust, IsRefusedToAHostAtAnAddressThatTheListHasGivenUp) {
  Rig rig(list_of("abc"));
  const MemberList later = changed(list_of("abc"), addition('b', "new"));
  rig.start("c", hello_of('c', later));
  rig.run(200);  // One step asks the member, and the next takes its list.
  ASSERT_EQ(rig.node.list(), later);
  EXPECT_FALSE(rig.node.is_open(id('b'))) << "although its connection is still there";
}

TEST(Admission, IsForTheProcessThatAnswersAtTheMembersAddress) {
  Rig rig(list_of("abc"));
  rig.host.incarnations[id('b')] = Stamp::at(2);
  EXPECT_TRUE(rig.node.admits(claim_of('b')));
  EXPECT_FALSE(rig.node.admits(twin(Stamp::at(2))));
}

TEST(Admission, NeedsTheCurrentIncarnationWhileTheAddressIsUnreachable) {
  Rig rig(list_of("abc"));
  rig.host.incarnations[id('b')] = Stamp::at(2);
  rig.stop('b');
  EXPECT_TRUE(rig.node.admits(twin(Stamp::at(2))));
  EXPECT_FALSE(rig.node.admits(twin(Stamp::at(3))));
  EXPECT_FALSE(rig.node.admits(twin(Stamp::at(2), kOtherRing)));

  Claim outdated = claim_of('b');
  outdated.incarnation = Stamp::at(1);
  EXPECT_FALSE(rig.node.admits(outdated)) << "even from the process that has answered before";
}

TEST(Admission, IsRefusedToTheIncarnationOfAReplacedHost) {
  Rig rig(with_incarnation(list_of("abc"), 'b', Stamp::at(3)));
  rig.host.incarnations[id('b')] = Stamp::at(2);
  rig.stop('b');
  EXPECT_FALSE(rig.node.admits(twin(Stamp::at(2))));
}

TEST(Admission, OfANodeThatIsNoMemberNeedsTheRingsId) {
  Rig rig(list_of("abc"));
  EXPECT_TRUE(rig.node.admits(claim_of('x')));
  EXPECT_FALSE(rig.node.admits({.node = id('x'), .ring_id = kOtherRing}));
}

TEST(Admission, ToARingWithoutAnIdIsRefusedToAnUnknownNodeWithVersions) {
  Rig rig("b");
  rig.open(store_of());
  EXPECT_TRUE(rig.node.admits({.node = id('x')}));
  EXPECT_FALSE(rig.node.admits({.node = id('x'), .has_versions = true}));
}

}  // namespace
}  // namespace kvferry::convergence::members::identity_test
