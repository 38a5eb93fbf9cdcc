// Changes of the members by a correct operator, and what `status` says about an incorrect one.
#include <algorithm>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "ring/members/messages.h"
#include "ring/model/codec.h"
#include "tests/sim/convergence/member_scenarios.h"
#include "tests/sim/convergence/mistakes.h"

namespace kvferry::convergence::sim::members_test {
namespace {

using base::Millis;
using base::Seconds;
using ::testing::HasSubstr;
using ::testing::Not;

using ListOfMembers = ::testing::TestWithParam<std::uint64_t>;

std::string finish(MemberStage& stage) {
  stage.finish();
  check_lists(stage.run, stage.cluster);
  return stage.run.violation();
}

std::string refusal_of(const base::Result<void>& result) {
  return result ? "" : result.error().text();
}

void kill_and_wait(MemberStage& stage, MemberIndex seat) {
  stage.cluster.kill(stage.node(seat));
  stage.node(seat).may_start = false;
  stage.run_for(Seconds(1));
}

TEST_P(ListOfMembers, ARingOfTwoReplacesItsDeadMember) {
  MemberStage stage(GetParam(), 2);
  kill_and_wait(stage, 1);
  Machine& successor = stage.start_newcomer(&stage.node(1));
  EXPECT_EQ(refusal_of(stage.add(0, successor)), "");
  stage.count_as_member(successor, &stage.node(1));
  EXPECT_EQ(finish(stage), "");
  EXPECT_TRUE(stage.acknowledges(successor));
}

TEST_P(ListOfMembers, ARingOfOneGetsItsIdWithItsSecondMember) {
  MemberStage stage(GetParam(), 1);
  EXPECT_EQ(stage.report(0).ring_id, "");
  Machine& second = stage.start_newcomer();
  EXPECT_EQ(refusal_of(stage.add(0, second)), "");
  stage.count_as_member(second);
  EXPECT_EQ(finish(stage), "");
}

TEST_P(ListOfMembers, ATypoDoesNotStopARingOfOne) {
  MemberStage stage(GetParam(), 1);
  stage.node(0).seeds = {{.datacenter = "dc0", .rack = "typo", .tokens = {{}}, .name = "nowhere"}};
  stage.cluster.announce(stage.node(0));
  stage.run_for(Seconds(1));
  EXPECT_TRUE(stage.acknowledges(stage.node(0)));
  stage.cluster.kill(stage.node(0));
  stage.cluster.start(stage.node(0));
  stage.run_for(Seconds(3));
  EXPECT_TRUE(stage.acknowledges(stage.node(0)));
}

TEST_P(ListOfMembers, ALostMajorityIsReplacedOnlyByForceOrByNewSeeds) {
  for (const bool is_commanded : {true, false}) {
    MemberStage stage(GetParam());
    kill_and_wait(stage, 1);
    kill_and_wait(stage, 2);
    for (const MemberIndex seat : {1U, 2U}) {
      Machine& successor = stage.start_newcomer(&stage.node(seat));
      stage.count_as_member(successor, &stage.node(seat));
      stage.node(seat).is_listed = false;
      successor.is_listed = true;
      if (is_commanded) {
        EXPECT_THAT(refusal_of(stage.add(0, successor)), HasSubstr("--force"));
        EXPECT_EQ(refusal_of(stage.add(0, successor, true)), "");
      } else {
        stage.cluster.announce(stage.node(0));
      }
      stage.run_for(Seconds(1));
    }
    EXPECT_EQ(finish(stage), "") << is_commanded;
  }
}

TEST_P(ListOfMembers, AllStoresCanMoveToNewAddressesAtOnce) {
  MemberStage stage(GetParam());
  stage.simulation.stop_all();
  for (Machine* const machine : stage.cluster.members()) {
    machine->node.name = "moved-" + machine->node.name;
    machine->server.image.is_intact = false;
  }
  stage.cluster.has_restarted_majority = true;
  stage.simulation.start_all();
  stage.run_for(Seconds(5));
  EXPECT_EQ(finish(stage), "");
}

TEST_P(ListOfMembers, AStoreFromBeforeTheIdIsKnownByItsIncarnation) {
  LogStage stage(GetParam(), real_layout());
  stage.simulation.stop_all();
  for (Machine* const machine : stage.cluster.members()) {
    machine->server.image.use_earlier_format(false);
  }
  const StoreImage before = stage.node(2).server.image;
  ASSERT_EQ(stage.finish(), "");
  for (const bool restarts_node : {false, true}) {
    if (restarts_node) {
      stage.cluster.kill(stage.node(2));
    }
    stage.cluster.restart_store(stage.node(2), before);
    EXPECT_EQ(stage.finish(), "");
  }
  EXPECT_EQ(stage.statistics["snapshots refused as foreign"], 0U);
}

TEST_P(ListOfMembers, AReplacedHostGetsItsPlaceBackOnlyByJoining) {
  MemberStage stage(GetParam());
  Machine& original = stage.node(2);
  kill_and_wait(stage, 2);
  Machine& successor = stage.start_newcomer(&original);
  ASSERT_TRUE(stage.add(0, successor));
  stage.count_as_member(successor, &original);
  ASSERT_EQ(finish(stage), "");

  original.may_start = true;
  stage.cluster.start(original);
  stage.run_for(Seconds(3));
  const auto join = [&] {
    return refusal_of(original.engine()->command({OperatorCommand::Kind::Join}));
  };
  EXPECT_EQ(stage.report(2).condition, Condition::Replaced);
  EXPECT_TRUE(MemberStage::has_notice(stage.node(0), Notice::Kind::Replaced));
  EXPECT_TRUE(MemberStage::has_notice(stage.node(0), Notice::Kind::StaleSeeds));
  EXPECT_EQ(stage.report(0).blocked_by, "");
  EXPECT_FALSE(stage.acknowledges(original, ring::Consistency::DcOne));
  EXPECT_THAT(join(), HasSubstr("stop it first"));

  stage.cluster.kill(successor);
  stage.run_for(Seconds(5));
  EXPECT_EQ(stage.report(2).condition, Condition::Replaced);
  EXPECT_EQ(join(), "");
  stage.count_as_member(original, &successor);
  EXPECT_EQ(finish(stage), "");
}

TEST_P(ListOfMembers, AHostWhoseAddressLeadsToAnotherOneStepsAside) {
  MemberStage stage(GetParam());
  Machine& original = stage.node(2);
  stage.set_cut(original, stage.node(0), true);
  stage.set_cut(original, stage.node(1), true);
  Machine& successor =
      stage.cluster.add_machine(0, original.node.rack, original.node.tokens.front().magnitude);
  successor.node.name = original.node.name;
  original.is_listed = false;
  stage.count_as_member(successor, &original);
  ASSERT_EQ(finish(stage), "");
  stage.set_cut(original, stage.node(0), false);
  stage.set_cut(original, stage.node(1), false);
  stage.run_for(Seconds(3));
  EXPECT_EQ(stage.report(2).condition, Condition::Replaced);
  EXPECT_EQ(successor.engine()->report().counters.store_resets, 0U);
  EXPECT_EQ(finish(stage), "");
}

TEST_P(ListOfMembers, EveryMemberNamesAForeignStoreAndAdvisesNoForce) {
  MemberStage stage(GetParam());
  const std::vector<StoreImage> images = make_foreign_stores(stage.run, stage.simulation, {});
  stage.cluster.kill(stage.node(2));
  stage.node(2).server.image = images.at(stage.node(2).address.machine);
  stage.cluster.start(stage.node(2));
  stage.cluster.restart_store(stage.node(1), {});
  stage.run_for(Seconds(3));
  EXPECT_EQ(stage.report(2).condition, Condition::Foreign);
  for (MemberIndex seat = 0; seat < 3; ++seat) {
    EXPECT_THAT(stage.report(seat).blocked_by,
                HasSubstr(stage.node(2).node.name + " has the store of another ring"));
    EXPECT_THAT(stage.report(seat).blocked_by, Not(HasSubstr("force")));
  }
}

TEST_P(ListOfMembers, ARemovalThatFailedDoesNotTakeEffectLater) {
  MemberStage stage(GetParam(), 5);
  kill_and_wait(stage, 4);
  bool has_accepted = false;
  stage.hook = [&](Transmission& message) {
    has_accepted = has_accepted || stage.node(0).saved_state()->members.accepted.exists();
    const bool is_large = message.payload.size() > 200;
    message.is_dropped |= message.type == MessageType::Proposal && !message.is_reply && is_large;
  };
  ASSERT_TRUE(stage.remove(0, stage.node(4)));
  stage.await("the first vote", [&] { return has_accepted; });
  stage.cluster.kill(stage.node(0));
  stage.node(4).may_start = true;
  stage.hook = {};
  stage.simulation.start_all();
  stage.run_for(Seconds(10));
  EXPECT_FALSE(stage.node(0).saved_state()->members.accepted.exists());
  EXPECT_EQ(finish(stage), "");
}

TEST_P(ListOfMembers, AMalformedHelloOrListChangesNothing) {
  MemberStage stage(GetParam());
  const NodeState before = *stage.node(0).saved_state();
  members::Hello hello{
      .clock = {1, 1}, .entry = before.roster.front(), .list = before.members.list};
  ++hello.list.version.generation;
  const members::Proposal proposal{.base = before.members.list.version,
                                   .ballot = {1, 1},
                                   .list = {.version = hello.list.version}};
  hello.list.members.front().address.clear();
  const std::string envelope = encode(Envelope{.epoch = members::kHelloEpoch});
  const auto refuses = [&](MessageType type, const std::string& payload) {
    std::string reply = "none";
    stage.node(0).engine()->on_request(type, payload,
                                       [&](std::string_view bytes) { reply = bytes; });
    return reply.empty();
  };
  EXPECT_TRUE(refuses(MessageType::Submit, envelope));
  EXPECT_TRUE(refuses(MessageType::Submit, envelope + encode(hello)));
  EXPECT_TRUE(refuses(MessageType::Proposal,
                      encode(Envelope{stage.node(1).id, before.epoch}) + encode(proposal)));
  stage.run_for(Seconds(3));
  EXPECT_EQ(stage.report(0).counters.malformed_messages, 3U);
  EXPECT_EQ(stage.node(0).saved_state()->members, before.members);
}

/// Returns the payload of a Status as a release without peer protocol 7 would have sent it.
std::string without_protocol_7(std::string_view payload) {
  Decoder decoder(payload);
  Envelope envelope;
  Status wire;
  if (!decoder.get(envelope) || !decode(decoder.rest(), wire)) {
    return std::string(payload);
  }
  NodeStatus status = from_wire(std::move(wire));
  status.store_format = 0;
  return encode(envelope) + encode(to_wire(std::move(status)));
}

TEST_P(ListOfMembers, AnOutdatedMemberCountsAsDownUntilItIsUpgraded) {
  LogStage stage(GetParam(), real_layout());
  const std::size_t outdated = stage.node(2).address.machine;
  stage.cluster.kill(stage.node(2));
  stage.run_for(Seconds(1));
  stage.hook = [outdated](Transmission& message) {
    if (message.from == outdated && message.type == MessageType::Status) {
      message.payload = without_protocol_7(message.payload);
    }
  };
  stage.cluster.start(stage.node(2));
  stage.run_for(Seconds(3));
  stage.ask(0, Command::Kind::Set);
  stage.run_for(Seconds(3));
  EXPECT_FALSE(stage.stored(2).is_present());
  const Report report = stage.report(0);
  EXPECT_THAT(report.blocked_by, ::testing::HasSubstr("a release before 0.8.0; upgrade it"));
  EXPECT_EQ(std::ranges::count(report.members, Condition::Down, &MemberReport::condition), 1);
  EXPECT_FALSE(report.is_contacting);
  EXPECT_EQ(stage.finish(), "");
  EXPECT_TRUE(stage.stored(2).is_present());
}

TEST_P(ListOfMembers, AnIdleRingSendsNoHelloAndNoProposal) {
  LogStage stage(GetParam(), real_layout());
  stage.run_for(Seconds(3));
  stage.hook = [](const Transmission& message) { EXPECT_LT(message.type, MessageType::Proposal); };
  stage.run_for(Seconds(30));
}

INSTANTIATE_TEST_SUITE_P(Seeds, ListOfMembers, ::testing::Values(1U, 2U, 3U));

}  // namespace
}  // namespace kvferry::convergence::sim::members_test
