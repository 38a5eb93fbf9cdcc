#include "ring/members/traces.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/members/rig.h"

namespace kvferry::convergence::members::test::traces_test {
namespace {

using ::testing::HasSubstr;

constexpr Stamp kIncarnation = Stamp::at(1);
constexpr Stamp kOwnLastMark{.time = 100, .origin = 50};
constexpr Stamp kLaterOwnMark{.time = 101, .origin = 50};
constexpr Stamp kLastMarkOfB{.time = 100, .origin = 51};
constexpr Stamp kUnknownMark{.time = 200, .origin = 52};

/// Returns the hello of a member that reaches `process` at the node's address.
Hello seeing(Hello hello, std::uint32_t process) {
  hello.seen_process = process;
  return hello;
}

/// The node has restarted with an intact store, and has seen an earlier process of 'b'.
class StoreTraces : public ::testing::Test {
 protected:
  Hello peer(char rack, const Stamp& seen = kOwnLastMark) const {
    Hello hello = hello_of(rack, list_);
    hello.incarnation = kIncarnation;
    hello.seen_process = kOwnProcess;
    hello.trace = {.has_data = true,
                   .is_intact = true,
                   .earlier = {kLastMarkOfB},
                   .seen = {kIncarnation, seen}};
    return hello;
  }
  /// Returns a hello of 'b' whose store has a later list, and lacks the mark that the node has
  /// seen.
  Hello copy_of_b() const {
    Hello hello = peer('b');
    ++hello.list.version.generation;
    hello.trace->earlier = {kUnknownMark};
    return hello;
  }
  Hello supported_copy_of_b() const {
    Hello hello = copy_of_b();
    hello.trace->supporters = {'b', 'c'};
    hello.trace->majority = 2;
    return hello;
  }
  void start(const Hello& b, const Hello& c) {
    rig_.start("b", b);
    rig_.start("c", c);
    NodeState stored = store_of(list_);
    stored.complete.append({0, 99});
    stored.trace =
        StoreTrace{.own = {kOwnLastMark}, .seen = {{id('b'), {kIncarnation, kLastMarkOfB}}}};
    rig_.host.local.has_data = true;
    rig_.open(stored);
  }
  bool claims_to_be_intact() { return rig_.call(peer('b')).trace.value_or(HelloTrace()).is_intact; }
  bool has_lost_data() const { return !rig_.host.local.has_data; }

  MemberList list_ = list_of("abc");
  Rig rig_{std::string_view("bc")};
};

TEST_F(StoreTraces, StoresThatHaveTheirMarksWorkTogether) {
  start(peer('b'), peer('c'));
  EXPECT_TRUE(rig_.node.is_open(id('b')) && rig_.node.is_open(id('c')));
  EXPECT_FALSE(has_lost_data());
}

TEST_F(StoreTraces, TakesNoListFromACopyEvenAfterItHasStopped) {
  start(copy_of_b(), peer('c'));
  EXPECT_FALSE(rig_.node.is_open(id('b')));
  EXPECT_THAT(rig_.node.notices().obstacle().text, HasSubstr("another history"));
  rig_.stop('b');
  EXPECT_EQ(rig_.node.list().version, list_.version);
}

TEST_F(StoreTraces, AStoreThatHasAdmittedALossOwesNoMark) {
  Hello b = copy_of_b();
  b.list = list_;
  b.trace->is_intact = false;
  start(b, peer('c'));
  EXPECT_TRUE(rig_.node.is_open(id('b')));
}

TEST_F(StoreTraces, AMarkThatTheStoreHasForgottenProvesNothing) {
  Hello b = copy_of_b();
  b.trace->earlier.assign(kTracedProcessesMax, kUnknownMark);
  start(b, peer('c'));
  EXPECT_TRUE(rig_.node.is_open(id('b')));
}

TEST_F(StoreTraces, TwoMembersThatShareASupporterWorkTogether) {
  Hello b = supported_copy_of_b();
  b.list = list_;
  start(b, peer('c'));
  EXPECT_TRUE(rig_.node.is_open(id('b')));
}

TEST_F(StoreTraces, TwoProcessesOfOneMemberAreNoSharedSupporter) {
  Hello b = copy_of_b();
  b.list = list_;
  b.trace->supporters = {'b', kOtherProcess};
  b.trace->majority = 2;
  start(b, peer('c'));
  EXPECT_FALSE(rig_.node.is_open(id('b')));
}

TEST_F(StoreTraces, OneLaterMarkOfTheLastProcessProvesARollback) {
  start(peer('b'), peer('c', kLaterOwnMark));
  EXPECT_TRUE(has_lost_data());
}

TEST_F(StoreTraces, OneMarkOfAnUnknownProcessMayComeFromADrill) {
  start(peer('b'), peer('c', kUnknownMark));
  EXPECT_FALSE(has_lost_data());
  EXPECT_FALSE(rig_.node.is_open(id('c')));
}

TEST_F(StoreTraces, AMajorityThatHasSeenAnUnknownProcessProvesARollback) {
  start(peer('b', kUnknownMark), peer('c', kUnknownMark));
  EXPECT_TRUE(has_lost_data());
  EXPECT_TRUE(rig_.node.is_open(id('b')) && rig_.node.is_open(id('c')));
}

TEST_F(StoreTraces, AnOutvotedStoreWithAHistoryOfItsOwnKeepsItsData) {
  Hello b = copy_of_b();
  b.trace->seen.stamp = kUnknownMark;
  b.trace->supporters = {'b', 'c'};
  b.trace->majority = 2;
  start(b, peer('c', kUnknownMark));
  EXPECT_EQ(rig_.node.role(), Role::Foreign);
  EXPECT_FALSE(has_lost_data() || rig_.host.is_emptied);
}

TEST_F(StoreTraces, AChoiceEmptiesTheStoreUnlessThisNodeWasChosenToo) {
  start(copy_of_b(), peer('c'));
  Hello chosen = copy_of_b();
  chosen.trace->is_chosen = true;
  rig_.node.choose_own_history();
  rig_.call(chosen);
  rig_.run();
  EXPECT_FALSE(rig_.host.is_emptied);

  rig_.run(60'000);
  rig_.call(chosen);
  rig_.run();
  EXPECT_TRUE(rig_.host.is_emptied);
  EXPECT_EQ(rig_.node.list().version, chosen.list.version);
}

TEST_F(StoreTraces, AStoreThatAMajorityHasAcceptedIsNotRolledBackByOnePeer) {
  start(peer('b'), peer('c'));
  rig_.start("c", restarted(peer('c', kLaterOwnMark)));
  rig_.run();
  EXPECT_FALSE(has_lost_data());
}

TEST_F(StoreTraces, AStoreOwesNoMarkOfAnEarlierIncarnation) {
  Hello c = peer('c', kUnknownMark);
  c.trace->seen.incarnation = {};
  start(peer('b'), c);
  EXPECT_TRUE(rig_.node.is_open(id('c')));
}

TEST_F(StoreTraces, ASuccessorOwesNoMarkOfTheHostThatItHasReplaced) {
  list_ = with_incarnation(list_, 'b', Stamp::at(2));
  Hello b = peer('b');
  b.trace->earlier = {kUnknownMark};
  start(b, peer('c'));
  EXPECT_TRUE(rig_.node.is_open(id('b')));
}

TEST_F(StoreTraces, AReplacedHostOwesNoMarkOfItsSuccessor) {
  start(peer('b'), peer('c'));
  Hello former = copy_of_b();
  former.held_address = "former";
  EXPECT_FALSE(rig_.node.traces().refuses(former));
}

TEST_F(StoreTraces, TwoRacksHaveDisputesOnlyBetweenDifferentLists) {
  list_ = list_of("ab");
  Hello b = peer('b');
  b.trace->earlier = {kUnknownMark};
  start(b, hello_of('c'));
  EXPECT_TRUE(rig_.node.is_open(id('b')));
  EXPECT_TRUE(rig_.node.traces().refuses(copy_of_b()));
}

TEST_F(StoreTraces, TheEvidenceOfOneSideIsEnough) {
  Hello b = peer('b');
  b.trace->has_evidence = true;
  start(b, peer('c'));
  EXPECT_FALSE(rig_.node.is_open(id('b')));
}

TEST_F(StoreTraces, ARivalThatCannotBeDialedIsNotAdmitted) {
  rig_.host.incarnations[id('b')] = kIncarnation;
  start(peer('b'), peer('c'));
  rig_.stop('b');
  Claim claim{
      .node = id('b'), .process = kOtherProcess, .ring_id = kRing, .incarnation = kIncarnation};
  EXPECT_TRUE(rig_.node.admits(claim));
  Hello copy = restarted(copy_of_b());
  copy.list = list_;
  rig_.call(copy);
  EXPECT_FALSE(rig_.node.admits(claim));
}

TEST_F(StoreTraces, AMemberWithoutDataIsNoSupporter) {
  Hello c = peer('c');
  c.trace->has_data = false;
  start(supported_copy_of_b(), c);
  EXPECT_EQ(rig_.node.role(), Role::Foreign);
}

TEST_F(StoreTraces, AMemberThatHasNotComparedThisProcessIsNoSupporter) {
  Hello c = peer('c');
  c.seen_process = 0;
  start(supported_copy_of_b(), c);
  EXPECT_EQ(rig_.node.role(), Role::Foreign);
}

TEST_F(StoreTraces, AStoreKeepsItsDataIfACopiedOneHasGoneAnotherWay) {
  Hello b = peer('b', kUnknownMark);
  b.trace->is_intact = false;
  b.trace->earlier = {{.time = 50, .origin = 40}, kUnknownMark};
  start(b, peer('c', kUnknownMark));
  EXPECT_FALSE(has_lost_data());
}

TEST_F(StoreTraces, ARecoveredStoreOwesMarksOnceItsPeersHaveNoOldOnes) {
  start(peer('b'), peer('c', kLaterOwnMark));
  ASSERT_TRUE(has_lost_data());
  rig_.host.local.has_data = true;
  rig_.run();
  EXPECT_FALSE(claims_to_be_intact());
  rig_.start("c", restarted(peer('c')));
  rig_.run();
  EXPECT_TRUE(claims_to_be_intact());
}

TEST_F(StoreTraces, ANodeThatYieldsRefusesTheRestOfItsOldHistory) {
  start(copy_of_b(), peer('c'));
  Hello chosen = copy_of_b();
  chosen.trace->is_chosen = true;
  chosen.trace->chosen_marks = {{id('c'), {kIncarnation, kUnknownMark}}};
  rig_.call(chosen);
  rig_.run();
  EXPECT_TRUE(has_lost_data() && rig_.host.is_emptied);
  EXPECT_EQ(rig_.node.histories_given_up(), 1U);
  EXPECT_FALSE(rig_.node.is_open(id('c')));
}

TEST_F(StoreTraces, AChoiceEmptiesNoStoreOfTheChosenHistory) {
  start(peer('b'), peer('c'));
  Hello chosen = peer('b');
  chosen.trace->is_chosen = true;
  rig_.call(chosen);
  rig_.run();
  EXPECT_FALSE(rig_.host.is_emptied);
}

TEST_F(StoreTraces, AnOutvotedNodeYieldsToASupporterOfItsRivalAndToNoOtherMember) {
  Hello c = peer('c');
  c.seen_process = 0;
  start(supported_copy_of_b(), c);
  c.trace->is_chosen = true;
  rig_.call(restarted(c));
  rig_.run();
  EXPECT_FALSE(rig_.host.is_emptied);
  rig_.call(c);
  rig_.run();
  EXPECT_TRUE(rig_.host.is_emptied);
}

TEST_F(StoreTraces, TheFirstMarkOfAProcessIsSavedAtOnce) {
  start(peer('b'), peer('c'));
  const int saves = rig_.host.save_count;
  rig_.node.on_mark(id('b'), {kIncarnation, kUnknownMark});
  rig_.node.on_mark(id('b'), {kIncarnation, {kUnknownMark.time + 1, kUnknownMark.origin}});
  EXPECT_EQ(rig_.host.save_count, saves + 1);
}

TEST_F(StoreTraces, ANodeIsNotReplacedByItsOwnLastProcess) {
  start(seeing(peer('b'), kOwnLastMark.origin), seeing(peer('c'), kOwnLastMark.origin));
  EXPECT_EQ(rig_.node.role(), Role::Replaced);
  rig_.start("b", restarted(seeing(peer('b'), 0)));
  rig_.stop('c');
  EXPECT_EQ(rig_.node.role(), Role::Member);
}

TEST_F(StoreTraces, AClonedHostStaysOutWithItsDataWhileTheOriginalIsUnreachable) {
  start(seeing(peer('b', kLaterOwnMark), kOwnLastMark.origin), seeing(peer('c'), 0));
  rig_.start("b", restarted(seeing(peer('b', kLaterOwnMark), 0)));
  rig_.run();
  EXPECT_EQ(rig_.node.role(), Role::Replaced);
  EXPECT_FALSE(has_lost_data());  // A new incarnation would outbid the original.
}

TEST_F(StoreTraces, AStoreThatOpensAgainMustHaveTheLastSavedMark) {
  start(peer('b'), peer('c'));
  StoreMarks& marks = rig_.node.marks();
  NodeState older;
  older.trace = marks.next_trace();
  NodeState saved;
  saved.trace = marks.next_trace();
  marks.on_saved({kIncarnation, saved.trace->own.back()});
  EXPECT_TRUE(marks.is_latest(saved));
  EXPECT_FALSE(marks.is_latest(older));
}

}  // namespace
}  // namespace kvferry::convergence::members::test::traces_test
