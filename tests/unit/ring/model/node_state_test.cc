#include "ring/model/node_state.h"

#include <algorithm>
#include <fstream>
#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "ring/model/codec.h"
#include "tests/support/tests_folder.h"

namespace kvferry::convergence::node_state_test {
namespace {

using ::testing::HasSubstr;

PlaceSet places(std::initializer_list<PlaceSet::Interval> intervals) {
  PlaceSet set;
  for (const PlaceSet::Interval& interval : intervals) {
    set.append(interval);
  }
  return set;
}

/// Neighbouring fields differ, so that the fixture notices a change of their order.
NodeState fixture_state() {
  return {
      .owner = 0x0102030405060708,
      .phase = Phase::Enforced,
      .incarnation = {11, 12},
      .epoch = {13, 14},
      .synced = {15, 16},
      .horizon = {17, 18},
      .ceiling = {19, 20},
      .owned = places({{0, 99}, {200, UINT64_MAX}}),
      .complete = places({{0, 99}}),
      .outgoing = places({{100, 199}}),
      .has_adopted = true,
      .is_solo = false,
      .roster = {{"east", "rack1", {5, 6}, MemberState::Member, {21, 22}},
                 {"west", "rack2", {(std::uint64_t{2} << 32) | 7}, MemberState::Left, {23, 24}}}};
}

NodeState state_with_list() {
  NodeState state = fixture_state();
  MemberList list{.version = {.ring_id = 36, .forced = 37, .generation = 38, .stamp = {39, 40}}};
  list.members = {{.entry = state.roster[0],
                   .address = "a:1",
                   .former_addresses = {"b:2"},
                   .incarnation = {41, 42}},
                  {.entry = state.roster[1], .address = "c:3", .was_removed = true}};
  for (ListedMember& member : list.members) {
    member.id = id_of(member.entry);
  }
  std::ranges::sort(list.members, {}, &ListedMember::id);
  state.members = {.list = list,
                   .pending_id = 43,
                   .held_address = "d:4",
                   .accepted_ballot = {44, 45},
                   .accepted = list,
                   .remembers_votes = true};
  ++state.members.accepted.version.generation;
  return state;
}

std::optional<base::ErrorCode> error_of(std::string_view bytes) {
  const base::Result<NodeState> state = parse_node_state(bytes);
  return state ? std::nullopt : std::optional(state.error().code());
}

void expect_fixture(const std::string& name, const NodeState& expected) {
  const std::ifstream file(test::tests_folder() + "/data/convergence/" + name, std::ios::binary);
  std::ostringstream bytes;
  bytes << file.rdbuf();
  const base::Result<NodeState> state = parse_node_state(bytes.str());
  ASSERT_TRUE(state) << state.error().text();
  EXPECT_TRUE(*state == expected);
  EXPECT_EQ(serialize(expected), bytes.str());
}

TEST(NodeState, ReadsAndWritesTheFixtureOfFormatOne) {
  expect_fixture("node_state_format_1.bin", fixture_state());
}

TEST(NodeState, ReadsAndWritesTheFixtureOfFormatTwo) {
  NodeState state = fixture_state();
  const LogConfig config{
      .ballot = {25, 26}, .shape = 27, .voters = {28, 29}, .heirs = {29}, .is_merged = true};
  state.log = {.phase = LogPhase::On,
               .replicas = {{.config = config,
                             .places = places({{0, 99}}),
                             .slot = 30,
                             .hard_state = "marks"}},
               .promises = {{.ballot = {31, 32}, .places = places({{0, 199}})}}};
  state.ordering = {.generation = 33,
                    .stamp = {34, 35},
                    .stage = Ordering::Stage::Moved,
                    .datacenter = "west",
                    .abandoned = {"east"}};
  state.ordering_in_file = "north";
  state.syncs_writes = true;
  expect_fixture("node_state_format_2.bin", state);
}

TEST(NodeState, ReadsAndWritesTheFixtureOfFormatThree) {
  expect_fixture("node_state_format_3.bin", state_with_list());
}

TEST(NodeState, ReadsAndWritesTheFixtureOfFormatFour) {
  NodeState state = state_with_list();
  state.trace = StoreTrace{.own = {{46, 47}, {48, 49}}, .seen = {{50, {{51, 52}, {53, 54}}}}};
  state.doubts = {.own = {.stage = Doubt::Stage::Needed, .reason = DoubtReason::Damage},
                  .clock_lead_ms = 60'000,
                  .bypassers = {7, 8}};
  expect_fixture("node_state_format_4.bin", state);
}

TEST(NodeState, KeepsAnEarlierFormatUntilTheRingDrawsItsId) {
  NodeState state = fixture_state();
  EXPECT_EQ(serialize(state).front(), 1);
  state.members.pending_id = 7;
  EXPECT_EQ(serialize(state).front(), 3);
  EXPECT_TRUE(parse_node_state(serialize(state)).value() == state);
}

TEST(NodeState, RejectsAMalformedListDespiteAGoodChecksum) {
  std::vector<NodeState> states(2, state_with_list());
  ++states[0].members.list.members.front().id;
  states[1].members.accepted.members.clear();
  for (const NodeState& state : states) {
    EXPECT_EQ(error_of(serialize(state)), base::ErrorCode::InvalidInput);
  }
}

TEST(NodeState, ReadsBackWhatItWrote) {
  for (const NodeState& state : {NodeState{}, fixture_state()}) {
    EXPECT_TRUE(parse_node_state(serialize(state)).value() == state);
  }
}

TEST(NodeState, EveryTruncationAndExtensionIsDamage) {
  const std::string bytes = serialize(fixture_state());
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_EQ(error_of(bytes.substr(0, size)), base::ErrorCode::InvalidInput) << size;
  }
  EXPECT_EQ(error_of(bytes + '\0'), base::ErrorCode::InvalidInput);
}

TEST(NodeState, EveryFlippedBitAfterTheFormatIsDamage) {
  const std::string sound = serialize(fixture_state());
  for (std::size_t bit = 8; bit < 8 * sound.size(); ++bit) {
    std::string bytes = sound;
    bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << (bit % 8)));
    EXPECT_EQ(error_of(bytes), base::ErrorCode::InvalidInput) << bit;
  }
}

TEST(NodeState, ALaterFormatIsNotMistakenForDamage) {
  const base::Result<NodeState> state = parse_node_state("\5anything");
  ASSERT_FALSE(state);
  EXPECT_EQ(state.error().code(), base::ErrorCode::Unsupported);
  EXPECT_THAT(state.error().text(), HasSubstr("format 5, which needs a later release"));
}

TEST(NodeState, FormatZeroIsDamage) {
  const std::string body = '\0' + encode(fixture_state());
  EXPECT_EQ(error_of(body + encode(hash_bytes(body))), base::ErrorCode::InvalidInput);
}

TEST(NodeState, RejectsImpossibleContentDespiteAGoodChecksum) {
  PlaceSet reversed;
  reversed.append({2, 1});
  std::vector<NodeState> states(8, fixture_state());
  ASSERT_TRUE(decode("\x7f", states[0].phase));
  ASSERT_TRUE(decode("\x7f", states[1].roster[0].member_state));
  states[2].owned = reversed;
  states[3].complete = reversed;
  states[4].outgoing = reversed;
  states[5].roster[0].tokens = {};
  states[6].roster[0].tokens = {2, 1};
  states[7].roster[1].tokens = {std::uint64_t{3} << 32};
  for (std::size_t i = 0; i < states.size(); ++i) {
    EXPECT_EQ(error_of(serialize(states[i])), base::ErrorCode::InvalidInput) << i;
  }
}

}  // namespace
}  // namespace kvferry::convergence::node_state_test
