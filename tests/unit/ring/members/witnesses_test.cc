// The decisions that a node takes from members whose marks do not show their history.
#include <string>
#include <string_view>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "ring/members/traces.h"
#include "tests/unit/ring/members/rig.h"

namespace kvferry::convergence::members::test::witnesses_test {
namespace {

using ::testing::HasSubstr;

constexpr Stamp kIncarnation = Stamp::at(1);
constexpr Stamp kSeenMark{.time = 100, .origin = 51};
constexpr Stamp kOtherMark{.time = 200, .origin = 52};

/// The ring has five members, and the processes of the others have restarted with their data.
class Witnesses : public ::testing::Test {
 protected:
  Hello peer(char rack) const {
    Hello hello = hello_of(rack, list_);
    hello.incarnation = kIncarnation;
    hello.seen_process = kOwnProcess;
    hello.trace = {.has_data = true, .earlier = {kSeenMark}};
    return hello;
  }
  /// Returns a member with a later list, whose store has admitted a loss of the node's mark.
  Hello ahead(char rack, bool is_forced = false, bool has_data = true) const {
    Hello hello = peer(rack);
    ++hello.list.version.generation;
    hello.list.version.forced = is_forced ? 1 : 0;
    hello.trace = {.has_data = has_data, .earlier = {kOtherMark}};
    return hello;
  }
  Hello with(char rack, const Decisions& decisions) const {
    Hello hello = peer(rack);
    hello.trace = {.has_data = true, .earlier = {kOtherMark}, .decisions = decisions};
    return hello;
  }
  void start_peers(std::string_view racks) {
    for (const char rack : racks) {
      rig_.start(std::string(1, rack), peer(rack));
    }
  }
  /// The store has a mark of each other member.
  void open_with_data(const MemberList& accepted = {}) {
    NodeState stored = store_of(list_);
    stored.members.accepted = accepted;
    stored.complete.append({0, 99});
    StoreTrace& trace = stored.trace.emplace();
    for (const char rack : std::string_view("bcde")) {
      trace.seen.push_back({id(rack), {kIncarnation, kSeenMark}});
    }
    rig_.host.local.has_data = true;
    rig_.holds_proposals = true;
    rig_.open(stored);
  }
  bool has_later_list() const { return rig_.node.list().version > list_.version; }
  bool is_in_dispute() const { return rig_.node.traces().rivals().contains(id('b')); }

  const MemberList list_ = list_of("abcde");
  Rig rig_{std::string_view("bcde")};
};

TEST_F(Witnesses, AnEmptyNodeTakesAListOnlyOnceASecondMemberHasIt) {
  rig_.host.incarnations[id('b')] = kIncarnation;
  rig_.start("b", ahead('b'));
  start_peers("cd");
  rig_.call(peer('d'));
  rig_.open_empty();
  EXPECT_EQ(rig_.node.list().version, list_.version);
  EXPECT_FALSE(rig_.node.is_open(id('b')) || rig_.call(ahead('b')).admits);
  EXPECT_THAT(rig_.node.notices().obstacle().text,
              HasSubstr("check that the members reach each other"));

  rig_.start("c", restarted(ahead('c')));
  rig_.run();
  EXPECT_TRUE(has_later_list() && rig_.node.is_open(id('b')));
}

TEST_F(Witnesses, AnEmptyNodeTakesNoFlushOrForcedFailoverFromOneMember) {
  rig_.start("b", with('b', {.epoch = Stamp::at(9)}));
  rig_.start("c", with('c', {.failovers = 1, .is_failover_forced = true}));
  start_peers("d");
  rig_.call(peer('d'));
  rig_.open_empty();
  EXPECT_FALSE(rig_.node.is_open(id('b')) || rig_.node.is_open(id('c')));
  EXPECT_TRUE(rig_.node.is_open(id('d')));
}

TEST_F(Witnesses, AStartingNodeWaitsForTheAnswersThatCouldObject) {
  rig_.host.local.is_overdue = false;
  rig_.start("b", ahead('b'));
  start_peers("c");
  rig_.slow_address = "c";
  open_with_data();
  EXPECT_FALSE(has_later_list());
  rig_.host.local.is_overdue = true;
  rig_.run();
  EXPECT_TRUE(has_later_list());
}

TEST_F(Witnesses, TheHigherOfTwoFirstListsNeedsNoWitness) {
  Hello b = ahead('b');
  b.list.version = list_.version;
  b.list.version.stamp = Stamp::at(list_.version.stamp.unix_ms() + 1);
  ASSERT_EQ(b.list.version.generation, 1U);
  rig_.start("b", b);
  start_peers("cde");
  open_with_data();
  EXPECT_EQ(rig_.node.list().version, b.list.version);
}

TEST_F(Witnesses, AStoreThatOnlyOneProcessHasUsedNeedsNoWitness) {
  Hello b = ahead('b');
  b.trace = {.has_data = true};
  rig_.start("b", b);
  start_peers("cd");
  rig_.open_empty();
  EXPECT_TRUE(has_later_list());
}

TEST_F(Witnesses, AMemberWithItsMarkNeedsNoWitness) {
  Hello b = peer('b');
  ++b.list.version.generation;
  rig_.start("b", b);
  start_peers("cd");
  open_with_data();
  EXPECT_TRUE(has_later_list());
}

TEST_F(Witnesses, ANodeWithDataObjectsOnlyAsPartOfAMajority) {
  rig_.start("b", ahead('b'));
  start_peers("cd");
  open_with_data();
  EXPECT_FALSE(has_later_list());
  EXPECT_THAT(rig_.node.notices().obstacle().text, HasSubstr("give it an empty store"));
  rig_.stop('d');
  EXPECT_TRUE(has_later_list());
}

TEST_F(Witnesses, AMemberWithoutDataAndItsSourceAreOneWitness) {
  rig_.start("b", ahead('b'));
  rig_.start("c", ahead('c', false, false));
  start_peers("de");
  open_with_data();
  EXPECT_FALSE(has_later_list());
}

TEST_F(Witnesses, ANodeTakesTheListForWhichItHasVoted) {
  rig_.start("b", ahead('b'));
  start_peers("cd");
  open_with_data(ahead('b').list);
  EXPECT_TRUE(has_later_list());
}

TEST_F(Witnesses, AMajorityDisputesAForceThatOnlyOneMemberWithDataHas) {
  rig_.start("b", ahead('b', true));
  Hello c = ahead('c', true, false);
  c.held_address.clear();
  rig_.start("c", c);
  start_peers("de");
  open_with_data();
  EXPECT_TRUE(is_in_dispute());
  rig_.stop('d');  // The refusal outlasts a restart of a member of that majority.
  EXPECT_TRUE(is_in_dispute());
  EXPECT_FALSE(has_later_list());
}

TEST_F(Witnesses, AForceHoldsIfTwoMembersWithDataHaveIt) {
  rig_.start("b", ahead('b', true));
  rig_.start("c", ahead('c', true));
  start_peers("de");
  open_with_data();
  EXPECT_TRUE(has_later_list());
}

TEST_F(Witnesses, AReplacedDiskMakesNoRealFailoverLookLikeADrill) {
  const Decisions forced{.failovers = 1, .is_failover_forced = true};
  Hello b = with('b', forced);
  b.trace = {.decisions = forced};
  Hello c = peer('c');
  c.trace = {.has_data = true, .earlier = {kSeenMark}, .decisions = forced};
  rig_.start("b", b);
  rig_.start("c", c);
  start_peers("de");
  open_with_data();
  EXPECT_TRUE(rig_.node.is_open(id('b')) && rig_.node.is_open(id('c')));
}

TEST_F(Witnesses, ANodeWithoutAMajorityObeysALoneForce) {
  rig_.start("b", ahead('b', true));
  start_peers("c");
  open_with_data();
  EXPECT_TRUE(has_later_list());
}

TEST_F(Witnesses, AForcedFailoverIsNewEvenIfTheRingHasHadAsMany) {
  rig_.host.local.decisions = {.failovers = 1, .failover_stamp = Stamp::at(5)};
  rig_.start(
      "b", with('b', {.failovers = 1, .failover_stamp = Stamp::at(6), .is_failover_forced = true}));
  start_peers("cd");
  open_with_data();
  EXPECT_TRUE(is_in_dispute());
}

TEST_F(Witnesses, AFailoverThatTheMajorityHasMissedMayHaveBeenForced) {
  rig_.start("b", with('b', {.failovers = 2}));
  rig_.start("e", with('e', {.failovers = 1}));
  start_peers("cd");
  open_with_data();
  EXPECT_TRUE(is_in_dispute());
  EXPECT_TRUE(rig_.node.is_open(id('e')));
}

TEST_F(Witnesses, AStoreThatOpensAgainBringsNoLaterList) {
  start_peers("bcde");
  open_with_data();
  rig_.open(store_of(ahead('b', true).list), false);
  EXPECT_FALSE(has_later_list());
}

TEST(Newcomer, WhoseOldListNamesNoLiveHostTakesTheListThatGivesItItsPlace) {
  const MemberList old = changed(list_of("abc"), addition('a', "former"));
  MemberList list = old;
  for (const Change& change :
       {addition('a', "a"), addition('b', "new-b"), addition('c', "new-c")}) {
    list = changed(list, change);
  }
  Rig rig{std::string_view("bc")};
  Hello b = hello_of('b', list);
  b.held_address = "new-b";
  rig.seeds['b'] = "new-b";
  rig.start("new-b", b);
  NodeState stored = store_of(old);
  stored.members.held_address.clear();
  rig.open(stored);
  EXPECT_EQ(rig.node.list().version, old.version);  // Wrong seeds alone bring no list.
  rig.call(b);
  rig.run();
  EXPECT_EQ(rig.node.list().version, list.version);
  EXPECT_EQ(rig.node.role(), Role::Member);
}

TEST(Newcomer, KeepsItsIncarnationUnlessItHasBeenAMember) {
  for (const bool was_member : {false, true}) {
    const MemberList list = list_of("abc");
    Rig rig(list);
    Hello d = newcomer('d', list);
    d.incarnation = Stamp::at(3);
    d.held_address = was_member ? "d" : "";
    d.trace.emplace();
    rig.start("d", d);
    rig.seeds['d'] = "d";
    rig.run(3'000);
    ASSERT_EQ(rig.address_of('d'), "d");
    EXPECT_NE(rig.node.list().has_joined_with(id('d'), d.incarnation), was_member);
    EXPECT_FALSE(rig.node.list().has_joined_with(id('b'), {}));
  }
}

}  // namespace
}  // namespace kvferry::convergence::members::test::witnesses_test
