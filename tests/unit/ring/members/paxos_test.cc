#include "ring/members/paxos.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ring/members/paxos_rig.h"

namespace kvferry::convergence::members::paxos_test {
namespace {

using test::addition;
using test::changed;
using test::id;
using test::list_of;
using test::PaxosRig;
using test::removal;
using ::testing::UnorderedElementsAre;

/// Returns the successor of the list of `racks` that adds `rack`.
MemberList adding(char rack, std::string_view racks = "abc") {
  return changed(list_of(racks), addition(rack, "new"));
}

bool is_granted(const std::optional<ProposalReply>& reply) {
  return reply && reply->is_granted;
}

TEST(ListAcceptor, PromisesOnlyAHigherBallot) {
  PaxosRig rig("abc");
  EXPECT_TRUE(is_granted(rig.ask('a', 2)));
  EXPECT_FALSE(is_granted(rig.ask('a', 1)));
  EXPECT_TRUE(is_granted(rig.ask('a', 3)));
}

TEST(ListAcceptor, AcceptsNothingBelowItsPromise) {
  PaxosRig rig("abc");
  rig.ask('a', 1);
  rig.ask('a', 2);
  EXPECT_FALSE(is_granted(rig.ask('a', 1, adding('x'))));
  EXPECT_TRUE(is_granted(rig.ask('a', 2, adding('y'))));
}

TEST(ListAcceptor, AcceptsAfterARestartOnlyWhatItHasPromisedSince) {
  PaxosRig rig("abc");
  rig.ask('a', 1);
  rig.ask('a', 2);
  rig.voter('a').restart();
  EXPECT_FALSE(is_granted(rig.ask('a', 1, adding('x'))));
}

TEST(ListAcceptor, PromisesAfterARestartOnlyAboveTheBallotThatItHasAccepted) {
  PaxosRig rig("abc");
  rig.accept("a", 2, adding('x'));
  rig.voter('a').restart();
  EXPECT_FALSE(is_granted(rig.ask('a', 1)));
  EXPECT_EQ(rig.ask('a', 3).value_or(ProposalReply{}).accepted, adding('x'));
}

TEST(ListAcceptor, VotesOnlyOnceTheListIsStored) {
  for (const bool is_saved : {true, false}) {
    PaxosRig rig("abc");
    rig.ask('a', 1);
    bool has_voted = false;
    rig.voter('a').acceptor->serve(
        {.base = list_of("abc").version, .ballot = Stamp::at(1), .list = adding('x')},
        [&has_voted](ProposalReply* reply) { has_voted = reply != nullptr; });
    EXPECT_FALSE(has_voted);

    rig.voter('a').host.finish_saves(is_saved);
    EXPECT_EQ(has_voted, is_saved);
  }
}

TEST(ListAcceptor, VotesOnlyOnTheSuccessorOfItsOwnList) {
  PaxosRig rig("abc");
  EXPECT_FALSE(rig.deliver(id('a'), {.base = adding('x').version, .ballot = Stamp::at(1)}));
}

TEST(ListAcceptor, VotesOnlyAsAMemberThatCanUseItsStore) {
  PaxosRig rig("abc");
  rig.voter('a').context.role = Role::Replaced;
  EXPECT_FALSE(rig.ask('a', 1));
  rig.voter('b').context.facts.is_store_ready = false;
  EXPECT_FALSE(rig.ask('b', 1));
}

TEST(ListAcceptor, AcceptsAFirstListOnlyWithTheMembersOfItsRoster) {
  PaxosRig rig("abc");
  rig.forget_list();
  rig.ask('a', 1);
  EXPECT_FALSE(rig.ask('a', 1, list_of("ab")));
  EXPECT_TRUE(is_granted(rig.ask('a', 1, list_of("abc"))));
}

TEST(ListAcceptor, BindsItsStoreToTheIdOfAFirstListThatItAccepts) {
  PaxosRig rig("abc");
  rig.forget_list();
  rig.accept("a", 1, list_of("abc"));
  EXPECT_EQ(rig.voter('a').context.state.ring_id(), test::kRing);
}

TEST(ListProposer, AsksNoVoterToAcceptWithoutAMajorityOfPromises) {
  PaxosRig rig("abcd");
  rig.isolate("cd");
  EXPECT_FALSE(rig.propose('a', adding('x', "abcd")));
  EXPECT_FALSE(rig.voter('a').context.state.accepted.exists());

  rig.isolate("d");
  EXPECT_EQ(rig.propose('a', adding('x', "abcd")), adding('x', "abcd"));
}

TEST(ListProposer, DecidesOnlyWhatAMajorityHasAccepted) {
  PaxosRig rig("abc");
  rig.drops = [](NodeId to, const Proposal& sent) { return sent.list.exists() && to != id('a'); };
  EXPECT_FALSE(rig.propose('a', adding('x')));
}

TEST(ListProposer, CountsNoRefusal) {
  PaxosRig rig("abc");
  rig.ask('b', PaxosRig::kProposerBallot + 1);
  rig.ask('c', PaxosRig::kProposerBallot + 1);
  EXPECT_FALSE(rig.propose('a', adding('x')));
  EXPECT_EQ(rig.propose('a', adding('x')), adding('x')) << "the next ballot is higher";
}

TEST(ListProposer, AsksOnlyTheVotersWhosePromisesItHasCounted) {
  PaxosRig rig("abc");
  // The third voter promises, but its reply is lost.
  rig.drops = [&rig](NodeId to, const Proposal& sent) {
    return to == id('c') && !sent.list.exists() && rig.deliver(to, sent).has_value();
  };
  EXPECT_TRUE(rig.propose('a', adding('x')));
  EXPECT_FALSE(rig.voter('c').context.state.accepted.exists());
}

TEST(ListProposer, CompletesAListThatMayHaveBeenDecided) {
  PaxosRig rig("abc");
  rig.accept("bc", 1, adding('x'));
  rig.isolate("c");
  EXPECT_EQ(rig.propose('a', adding('y')), adding('x'));
}

TEST(ListProposer, CompletesTheListWithTheHighestBallot) {
  PaxosRig rig("abc");
  rig.accept("a", 1, adding('x'));
  rig.accept("bc", 2, adding('y'));
  rig.isolate("c");
  EXPECT_EQ(rig.propose('a', adding('z')), adding('y'));
}

TEST(ListProposer, DropsAFailedRemovalThatCannotHaveBeenDecided) {
  PaxosRig rig("abc");
  rig.accept("b", 1, changed(list_of("abc"), removal('c')));
  EXPECT_EQ(rig.propose('a', adding('x')), adding('x'));
}

TEST(ListProposer, KeepsAListThatAVoterMayHaveLostWithItsStore) {
  PaxosRig rig("abc");
  rig.accept("bc", 1, adding('x'));
  rig.voter('c').lose_store();
  EXPECT_EQ(rig.propose('a', adding('y')), adding('x'));
}

TEST(ListProposer, NeedsPromisesFromEnoughVotersThatRememberTheirVotes) {
  PaxosRig rig("abc");
  rig.accept("bc", 1, adding('x'));
  rig.voter('b').lose_store();
  rig.isolate("c");
  EXPECT_FALSE(rig.propose('a', adding('y')));
}

TEST(ListProposer, CountsNoPromiseThatReportsAListOfAnotherGeneration) {
  PaxosRig rig("abc");
  rig.accept("b", 1, changed(adding('x'), removal('c')));
  rig.isolate("c");
  EXPECT_FALSE(rig.propose('a', adding('y')));
}

TEST(ListProposer, KeepsTheIdOfAFirstListThatMayHaveBeenDecided) {
  PaxosRig rig("abc");
  rig.forget_list();
  rig.accept("abc", 1, list_of("abc"));
  EXPECT_EQ(rig.propose('a', list_of("abc", test::kOtherRing)), list_of("abc"));
}

TEST(ListVoters, AreThePresentMembersOutsideAbandonedDatacenters) {
  PaxosRig rig("a", changed(list_of("abc"), removal('c')));
  test::Voter& voter = rig.voter('a');
  voter.host.entries.push_back({.datacenter = "far", .rack = "d", .tokens = {0}});
  voter.host.abandoned = "far";
  EXPECT_THAT(voters_of(voter.context), UnorderedElementsAre(id('a'), id('b')));
}

}  // namespace
}  // namespace kvferry::convergence::members::paxos_test
