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

// This is the first status of a node of release 0.3.0, without its envelope. Those of the previous
// release are in ../engine/ranges/recorded_messages_test.cc.
constexpr std::string_view kStarting =
    "1400000000000000d5877de8315772caa2010000e5850e64b0cbd6c579f4d4a95b7799fb993b1bca6329dd7b0001"
    "0100000000000000000007f4bf9158816faa000500000000000000d5877de8000000000000000000000000000000"
    "000000000000000000000000000000000000000000000000000000000000000000010000000000000000ffffffff"
    "00000000000000000002b6a6ec1019c3539a0500000000000000d5877de801020000000000000000000000000000"
    "000000000000";

Status decode_hex(std::string_view hex) {
  std::string bytes;
  for (std::size_t i = 0; i < hex.size(); i += 2) {
    bytes += static_cast<char>((base::hex_value(hex[i]) * 16) + base::hex_value(hex[i + 1]));
  }
  Status wire;
  EXPECT_TRUE(decode(bytes, wire));
  return wire;
}

TEST(NodeStatus, ShowsWhichReleasesCanShareARing) {
  EXPECT_TRUE(from_wire(decode_hex(kStarting)).is_outdated());
  const NodeStatus previous = from_wire(to_wire({.store_format = format_number("")}));
  EXPECT_TRUE(previous.is_previous_release() && !previous.is_outdated());
  EXPECT_FALSE(from_wire(to_wire({.protocol = kPeerProtocol})).is_previous_release());
}

TEST(NodeStatus, CarriesTheSummaryOfTheSettingsAmongTheIncarnations) {
  EXPECT_EQ(from_wire(to_wire({})).settings, std::nullopt);
  for (const SettingsSummary summary : {SettingsSummary{0, false}, SettingsSummary{0xFFFF, true}}) {
    const NodeStatus status = from_wire(to_wire({.settings = summary}));
    EXPECT_EQ(status.settings, summary);
    EXPECT_TRUE(status.incarnations.empty());
  }
}

TEST(NodeStatus, SendsTheRingIdInPlaceOfTheOwnerOnceThereIsOne) {
  EXPECT_EQ(to_wire({.state = {.owner = 7}}).state.owner, 7U);
  EXPECT_EQ(to_wire({.ring_id = 8, .state = {.owner = 7}}).state.owner, 8U);
}

TEST(NodeStatus, CarriesTheSaveTimeAmongTheIncarnations) {
  const Status wire = to_wire({.save_time_ms = 520});
  EXPECT_EQ(wire.incarnations.size(), to_wire({}).incarnations.size() + 1);
  EXPECT_EQ(from_wire(wire).save_time_ms, 520U);
  EXPECT_TRUE(from_wire(wire).incarnations.empty());
  EXPECT_EQ(from_wire(to_wire({})).save_time_ms, 0U);
}

TEST(NodeStatus, TakesAnUnknownLogPhaseForTheLastOne) {
  const Status wire{.incarnations = {{.node = 2, .stamp = {.time = 300}}}};
  EXPECT_EQ(from_wire(wire).log_phase, LogPhase::On);
}

}  // namespace
}  // namespace kvferry::convergence::node_status_test
