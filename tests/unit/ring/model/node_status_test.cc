#include "ring/model/node_status.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "core/base/number_text.h"
#include "ring/model/codec.h"

namespace kvferry::convergence::node_status_test {
namespace {

// These statuses were recorded, without their envelopes, on the connection between the two nodes of
// a new ring with embedded stores. The first two are from release 0.3.0.
constexpr std::string_view kStarting =
    "1400000000000000d5877de8315772caa2010000e5850e64b0cbd6c579f4d4a95b7799fb993b1bca6329dd7b0001"
    "0100000000000000000007f4bf9158816faa000500000000000000d5877de8000000000000000000000000000000"
    "000000000000000000000000000000000000000000000000000000000000000000010000000000000000ffffffff"
    "00000000000000000002b6a6ec1019c3539a0500000000000000d5877de801020000000000000000000000000000"
    "000000000000";
constexpr std::string_view kServing =
    "0100c06672caa201d5877de8c06672caa2010000e4850e64b0cbd6c50295fb3556b5cc72993b1bca6329dd7b0501"
    "00000000000000000000717486123326a3da030500000000000000d5877de8000000000000000000000000090031"
    "5772caa201d5877de80000d16c71caa20100000000000000000000000000000000010000000000000000ffffffff"
    "00000000010000000000000000ffffffff000000000001000003b6a6ec1019c3539a0500000000000000d5877de8"
    "010e73372d99fd813205000000000000006bf08de601020000000000000002000000000000000000000000010000"
    "000000000000000106004a5772caa2016bf08de6dae76aa575313030020e73372d99fd8132b6a6ec1019c3539a01"
    "0e73372d99fd81320106004a5772caa2016bf08de60e73372d99fd8132010000000100000100000000512b8a1378"
    "9f628c00000000000000000000000000000000020000000000000000000000000100";
// This one is from the first version that announces its item size limit.
constexpr std::string_view kServingWithLimit =
    "0100f76572caa201c3617fedf76572caa2010000e4850e64b0cbd6c5046d2c1dd77ab7c9993b1bca6329dd7b0501"
    "00000000000000000000073e53c4893739bb030500000000000000c3617fed000000000000000000000000000068"
    "5672caa201c3617fed0000086c71caa20100000000000000000000000000000000010000000000000000ffffffff"
    "00000000010000000000000000ffffffff0000000000010000040300000000000000000010000000000000000000"
    "00b6a6ec1019c3539a0500000000000000c3617fed010e73372d99fd81320500000000000000a962703f01020000"
    "00000000000200000000000000000000000001000000000000000000010000795672caa201a962703fdae76aa575"
    "313030020e73372d99fd8132b6a6ec1019c3539a010e73372d99fd8132010000795672caa201a962703f0e73372d"
    "99fd81320100000001000001000000004a6de02206b210a600000000000000000000000000000000020000000000"
    "000000000000000100";

constexpr std::uint64_t kRulesHash = 0xc5d6'cbb0'640e'85e5;

Status decode_hex(std::string_view hex) {
  std::string bytes;
  for (std::size_t i = 0; i < hex.size(); i += 2) {
    bytes += static_cast<char>((base::hex_value(hex[i]) * 16) + base::hex_value(hex[i + 1]));
  }
  Status wire;
  EXPECT_TRUE(decode(bytes, wire));
  return wire;
}

TEST(NodeStatus, ReproducesTheBytesOfRecordedStatuses) {
  for (const std::string_view hex : {kStarting, kServing, kServingWithLimit}) {
    EXPECT_EQ(base::to_hex(encode(to_wire(from_wire(decode_hex(hex))))), hex);
  }
}

TEST(NodeStatus, FindsTheOfferOfProtocol2AmongTheIncarnations) {
  const NodeStatus status = from_wire(decode_hex(kStarting));
  EXPECT_EQ(status.log_phase, LogPhase::Off);
  EXPECT_EQ(status.rules_hash, kRulesHash);
  EXPECT_EQ(status.item_bytes_max, std::nullopt);
  EXPECT_EQ(status.incarnations.size(), 1U);
}

TEST(NodeStatus, ShowsTheSameRulesAfterTheSwitchButNotToProtocol1) {
  EXPECT_NE(decode_hex(kServing).rules_hash, kRulesHash);
  const NodeStatus status = from_wire(decode_hex(kServing));
  EXPECT_EQ(status.log_phase, LogPhase::On);
  EXPECT_EQ(status.rules_hash, kRulesHash);
  EXPECT_EQ(status.ring_id, 0xdaa3'2633'1286'7471U);
  EXPECT_EQ(status.members_hash, 0x72cc'b556'35fb'9502U);
}

TEST(NodeStatus, FindsTheItemSizeLimitAmongTheIncarnations) {
  const NodeStatus status = from_wire(decode_hex(kServingWithLimit));
  EXPECT_EQ(status.item_bytes_max, std::uint64_t{1} << 20);
  EXPECT_EQ(status.incarnations.size(), 2U);
}

TEST(NodeStatus, CarriesTheSummaryOfTheSettingsAmongTheIncarnations) {
  EXPECT_EQ(from_wire(decode_hex(kServing)).settings, std::nullopt);
  for (const SettingsSummary summary : {SettingsSummary{0, false}, SettingsSummary{0xFFFF, true}}) {
    const NodeStatus status = from_wire(to_wire({.settings = summary}));
    EXPECT_EQ(status.settings, summary);
    EXPECT_TRUE(status.incarnations.empty());
  }
}

TEST(NodeStatus, AddsNothingToAStatusOfProtocol1) {
  const Status wire{
      .rules_hash = kRulesHash, .state = {.owner = 7}, .incarnations = {{.node = 99}}};
  const NodeStatus status = from_wire(wire);
  EXPECT_EQ(status.log_phase, std::nullopt);
  EXPECT_EQ(status.rules_hash, kRulesHash);
  EXPECT_EQ(encode(to_wire(status)), encode(wire));
}

TEST(NodeStatus, SendsTheRingIdInPlaceOfTheOwnerOnceThereIsOne) {
  EXPECT_EQ(to_wire({.state = {.owner = 7}}).state.owner, 7U);
  EXPECT_EQ(to_wire({.ring_id = 8, .state = {.owner = 7}}).state.owner, 8U);
}

TEST(NodeStatus, CarriesTheSaveTimeWhereEarlierReleasesIgnoreIt) {
  const Status wire = to_wire({.save_time_ms = 520});
  EXPECT_EQ(wire.incarnations.size(), 1U);
  EXPECT_EQ(from_wire(wire).save_time_ms, 520U);
  EXPECT_TRUE(from_wire(wire).incarnations.empty());
  EXPECT_EQ(from_wire(decode_hex(kServing)).save_time_ms, 0U);
}

TEST(NodeStatus, TakesAnUnknownLogPhaseForTheLastOne) {
  const Status wire{.incarnations = {{.node = 2, .stamp = {.time = 300}}}};
  EXPECT_EQ(from_wire(wire).log_phase, LogPhase::On);
}

}  // namespace
}  // namespace kvferry::convergence::node_status_test
