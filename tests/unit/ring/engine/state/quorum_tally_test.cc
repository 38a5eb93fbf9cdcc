#include "ring/engine/state/quorum_tally.h"

#include <initializer_list>

#include <gtest/gtest.h>

namespace kvferry::convergence::quorum_tally_test {
namespace {

constexpr Demand kFirstDatacenter{.datacenters = only_datacenter(0)};

Range range_of(std::initializer_list<std::uint32_t> datacenters) {
  Range range;
  for (const std::uint32_t datacenter : datacenters) {
    range.owners.push_back({.id = range.owners.size(), .datacenter = datacenter});
  }
  return range;
}

Vote grant(View racks, View incarnations = 0) {
  return {.kind = Vote::Kind::Grants, .view = (incarnations * (kViewOwnersMask + 1)) + racks};
}

TEST(QuorumTally, AMajorityIsAQuorum) {
  const Range range = range_of({0, 0, 0});
  QuorumTally tally(range, kFirstDatacenter);
  tally.record(0, grant(3));
  tally.record(1, {.kind = Vote::Kind::Refuses});
  EXPECT_FALSE(tally.has_quorum());
  EXPECT_TRUE(tally.is_possible());
  tally.record(2, grant(3));
  EXPECT_TRUE(tally.has_quorum());
  EXPECT_TRUE(tally.has_refusal());
}

TEST(QuorumTally, GivesUpAsSoonAsNoMajorityIsLeft) {
  const Range range = range_of({0, 0, 0});
  QuorumTally tally(range, kFirstDatacenter);
  tally.record(0, {});
  tally.record(1, {});
  EXPECT_FALSE(tally.is_possible());
  EXPECT_FALSE(tally.is_complete());
}

TEST(QuorumTally, VotesWithDifferentViewsDoNotAddUp) {
  const Range range = range_of({0, 0, 0});
  QuorumTally tally(range, kFirstDatacenter);
  tally.record(0, grant(3, 1));
  tally.record(1, grant(3, 2));
  EXPECT_FALSE(tally.has_quorum());
  EXPECT_TRUE(tally.has_view_mismatch());
  tally.record(2, grant(3, 2));
  EXPECT_TRUE(tally.has_quorum());
}

TEST(QuorumTally, VotersThatKnowMoreRacksNeedALargerMajority) {
  const Range range = range_of({0, 0, 0});
  QuorumTally tally(range, kFirstDatacenter);
  tally.record(0, grant(4));
  tally.record(1, grant(4));
  EXPECT_FALSE(tally.has_quorum());
  tally.record(2, grant(4));
  EXPECT_TRUE(tally.has_quorum());
}

TEST(QuorumTally, EachDemandedDatacenterNeedsItsOwnMajority) {
  const Range range = range_of({1, 1, 1, 0});
  QuorumTally both(range, {.datacenters = only_datacenter(0) | only_datacenter(1)});
  QuorumTally one(range, {.datacenters = only_datacenter(1)});
  for (std::size_t owner = 0; owner < 3; ++owner) {
    both.record(owner, grant(3));
    one.record(owner, grant(3));
  }
  EXPECT_TRUE(one.has_quorum());
  EXPECT_FALSE(both.has_quorum());
  both.record(3, grant(1));
  EXPECT_TRUE(both.has_quorum());
  EXPECT_FALSE(both.has_view_mismatch());
}

TEST(Demand, HalfDiffersFromAMajorityOnlyForAnEvenNumberOfRacks) {
  const Demand half{.datacenters = only_datacenter(0), .takes_half = true};
  EXPECT_EQ(half.votes_needed(4), 2U);
  EXPECT_EQ(kFirstDatacenter.votes_needed(4), 3U);
  EXPECT_EQ(half.votes_needed(5), kFirstDatacenter.votes_needed(5));
  EXPECT_TRUE(kFirstDatacenter.covers(half));
  EXPECT_FALSE(half.covers(kFirstDatacenter));
  EXPECT_FALSE(kFirstDatacenter.covers({.datacenters = only_datacenter(1)}));
}

}  // namespace
}  // namespace kvferry::convergence::quorum_tally_test
