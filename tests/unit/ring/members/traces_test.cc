#include "ring/members/traces.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/members/rig.h"

namespace kvferry::convergence::members::test::traces_test {
namespace {

using ::testing::HasSubstr;

constexpr Stamp kIncarnation = Stamp::at(1);
constexpr Stamp kOwnLastMark{.time = 100, .origin = 50};
constexpr Stamp kLastMarkOfB{.time = 100, .origin = 51};
constexpr Stamp kUnknownMark{.time = 200, .origin = 52};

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
  void start(const Hello& b, const Hello& c) {
    rig_.start("b", b);
    rig_.start("c", c);
    NodeState stored = store_of(list_);
    stored.complete.append({0, 99});
    stored.tail.emplace().trace = {.own = {kOwnLastMark},
                                   .seen = {{id('b'), {kIncarnation, kLastMarkOfB}}}};
    rig_.host.local.has_data = true;
    rig_.open(stored);
  }
  bool has_lost_data() const { return !rig_.host.local.has_data; }

  const MemberList list_ = list_of("abc");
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
  EXPECT_THAT(rig_.node.notices().obstacle(), HasSubstr("another history"));
  rig_.stop('b');
  EXPECT_EQ(rig_.node.list().version, list_.version);
}

TEST_F(StoreTraces, AStoreThatHasAdmittedALossOwesNoMark) {
  Hello b = copy_of_b();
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
  Hello b = copy_of_b();
  b.trace->supporters = {'b', 'c'};
  b.trace->majority = 2;
  start(b, peer('c'));
  EXPECT_TRUE(rig_.node.is_open(id('b')));
}

TEST_F(StoreTraces, TwoProcessesOfOneMemberAreNoSharedSupporter) {
  Hello b = copy_of_b();
  b.trace->supporters = {'b', kOtherProcess};
  b.trace->majority = 2;
  start(b, peer('c'));
  EXPECT_FALSE(rig_.node.is_open(id('b')));
}

TEST_F(StoreTraces, OneLaterMarkOfTheLastProcessProvesARollback) {
  start(peer('b'), peer('c', {.time = kOwnLastMark.time + 1, .origin = kOwnLastMark.origin}));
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

TEST_F(StoreTraces, AStoreThatOpensAgainMustHaveTheLastSavedMark) {
  start(peer('b'), peer('c'));
  Traces& traces = rig_.node.traces();
  NodeState older;
  older.tail.emplace().trace = traces.next_trace();
  NodeState saved;
  saved.tail.emplace().trace = traces.next_trace();
  traces.on_saved({kIncarnation, saved.tail->trace.own.back()});
  EXPECT_TRUE(traces.is_latest(saved));
  EXPECT_FALSE(traces.is_latest(older));
}

}  // namespace
}  // namespace kvferry::convergence::members::test::traces_test
