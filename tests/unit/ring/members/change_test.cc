#include "ring/members/change.h"

#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/members/lists.h"

namespace kvferry::convergence::members::change_test {
namespace {

using test::entry;
using test::id;
using test::list_of;
using ::testing::ElementsAre;
using Kind = Change::Kind;

constexpr Stamp kNow = Stamp::at(5);

MemberList after(const MemberList& list, Kind kind, char rack, const std::string& address = {}) {
  const Change change{.kind = kind, .entry = entry(rack), .address = address};
  EXPECT_FALSE(is_applied(list, change));
  MemberList next = apply(list, {&change, 1}, kNow);
  EXPECT_TRUE(is_applied(next, change));
  EXPECT_TRUE(is_well_formed(next));
  EXPECT_EQ(next.version.generation, list.version.generation + 1);
  return next;
}

TEST(MemberChange, AReplacementKeepsTheNameAndOutdatesTheOldIncarnation) {
  const MemberList next = after(list_of("abc"), Kind::Add, 'c', "new");
  EXPECT_EQ(next.entries(), list_of("abc").entries());
  EXPECT_EQ(next.find(id('c'))->incarnation, kNow);
  EXPECT_THAT(next.find(id('c'))->former_addresses, ElementsAre("c"));
  EXPECT_THAT(after(next, Kind::Add, 'c', "c").find(id('c'))->former_addresses, ElementsAre("new"));
}

TEST(MemberChange, AMoveKeepsTheIncarnation) {
  const MemberList next = after(list_of("abc"), Kind::Move, 'c', "new");
  EXPECT_TRUE(next.find(id('c'))->incarnation.is_zero());
  EXPECT_TRUE(next.find(id('c'))->former_addresses.empty());
}

TEST(MemberChange, OnlyTheLatestFormerAddressesAreKept) {
  MemberList list = list_of("ab");
  for (std::size_t host = 0; host <= kFormerAddressesMax; ++host) {
    list = after(list, Kind::Add, 'a', std::to_string(host));
  }
  EXPECT_EQ(list.find(id('a'))->former_addresses.size(), kFormerAddressesMax);
  EXPECT_EQ(list.find(id('a'))->former_addresses.front(), "0");
}

TEST(MemberChange, ARemovedMemberCountsAsAnOldVoterUnlessItWasForcedOut) {
  const MemberList removed = after(list_of("abc"), Kind::Remove, 'c');
  EXPECT_TRUE(removed.find(id('c'))->was_removed);
  EXPECT_EQ(removed.find_present(id('c')), nullptr);
  const Change forced{.kind = Kind::Remove, .entry = entry('c'), .is_forced = true};
  EXPECT_FALSE(apply(list_of("abc"), {&forced, 1}, kNow).find(id('c'))->was_removed);

  const MemberList back = after(removed, Kind::Add, 'c', "c");
  EXPECT_FALSE(back.find(id('c'))->was_removed);
  EXPECT_EQ(back.find(id('c'))->entry.joined, kNow);
  EXPECT_TRUE(back.find(id('c'))->incarnation.is_zero());
}

TEST(MemberChange, AMemberThatStaysDoesNotDepart) {
  const MemberList leaving = after(list_of("abc"), Kind::Leave, 'c');
  EXPECT_TRUE(after(leaving, Kind::Depart, 'c').find(id('c'))->has_left());
  EXPECT_TRUE(
      is_applied(after(leaving, Kind::Stay, 'c'), {.kind = Kind::Depart, .entry = entry('c')}));
}

TEST(MemberChange, OnlyAReplacementDoesWithHalfOfTheVotes) {
  const MemberList base = list_of("abcd");
  EXPECT_EQ(votes_needed(base, after(base, Kind::Add, 'd', "new"), 4), 2U);
  EXPECT_EQ(votes_needed(base, after(base, Kind::Add, 'd', "new"), 3), 2U);
  EXPECT_EQ(votes_needed(base, after(base, Kind::Add, 'e', "new"), 4), 3U);
  EXPECT_EQ(votes_needed(base, after(base, Kind::Move, 'd', "new"), 4), 3U);
  EXPECT_EQ(votes_needed(base, after(base, Kind::Remove, 'd'), 4), 3U);
  EXPECT_EQ(votes_needed(base, apply(base, {}, kNow), 4), 3U);
  EXPECT_EQ(votes_needed({}, base, 4), 4U);
}

}  // namespace
}  // namespace kvferry::convergence::members::change_test
