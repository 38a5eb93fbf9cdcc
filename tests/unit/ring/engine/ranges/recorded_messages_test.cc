// The messages of the previous release must keep their bytes, so that it can share a ring with this
// one. tests/data/convergence/README.md describes the recordings.
#include <cstddef>
#include <fstream>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "core/base/number_text.h"
#include "ring/engine/ranges/log_transport.h"
#include "ring/members/messages.h"
#include "ring/model/codec.h"
#include "ring/model/node_status.h"
#include "tests/support/tests_folder.h"

namespace kvferry::convergence::recorded_messages_test {
namespace {

std::string recorded(std::string_view wanted) {
  std::ifstream file(test::tests_folder() + "/data/convergence/messages_0.8.0.txt");
  std::string bytes;
  for (std::string name, hex; file >> name >> hex;) {
    for (std::size_t i = 0; name == wanted && i < hex.size(); i += 2) {
      bytes += static_cast<char>((base::hex_value(hex[i]) * 16) + base::hex_value(hex[i + 1]));
    }
  }
  EXPECT_FALSE(bytes.empty()) << wanted;
  return bytes;
}

template <typename Message>
Message decoded(std::string_view name) {
  Message message;
  EXPECT_TRUE(decode(recorded(name), message)) << name;
  EXPECT_EQ(encode(message), recorded(name)) << name;
  return message;
}

NodeStatus status_of(std::string_view name) {
  NodeStatus status = from_wire(decoded<Status>(name));
  EXPECT_EQ(encode(to_wire(status)), recorded(name)) << name;
  return status;
}

members::Hello hello_of(std::string_view name) {
  members::Hello hello = members::parse_hello(recorded(name)).value();
  EXPECT_EQ(encode(hello), recorded(name)) << name;
  return hello;
}

LogFrame frame_of(std::string_view name) {
  LogFrame frame = parse_log_frame(recorded(name)).value_or(LogFrame());
  std::string bytes = encode(frame.header);
  log::append_message(bytes, frame.message);
  EXPECT_EQ(bytes, recorded(name)) << name;
  return frame;
}

TEST(RecordedMessages, AFirstStatusLacksTheOptionalParts) {
  const NodeStatus status = status_of("first_status");
  EXPECT_EQ(status.log_phase, LogPhase::Off);
  EXPECT_EQ(status.rules_hash, 104U);
  EXPECT_EQ(status.ring_id, 105U);
  EXPECT_EQ(status.item_bytes_max, 1U << 20U);
  EXPECT_EQ(status.settings, (SettingsSummary{109, true}));
  EXPECT_TRUE(status.is_previous_release() && !status.is_outdated());
  EXPECT_EQ(status.incarnations.size(), 1U);
  EXPECT_FALSE(status.log || status.integrity || status.placement);
}

TEST(RecordedMessages, ALaterStatusHasAllPartsAndFlipsABitOfItsRules) {
  EXPECT_EQ(decoded<Status>("status").rules_hash, 105U);
  const NodeStatus status = status_of("status");
  EXPECT_EQ(status.log_phase, LogPhase::On);
  EXPECT_EQ(status.rules_hash, 104U);
  EXPECT_EQ(status.log.value_or(LogStatus()).incarnations_hash, 133U);
  EXPECT_EQ(status.integrity.value_or(IntegrityStatus()).bypassers, std::vector<NodeId>{145});
  EXPECT_EQ(status.placement.value_or(PlacementStatus()).room_bytes, 150U);
  EXPECT_EQ(status.load.value_or(LoadStatus()).load.clients, 152U);
}

TEST(RecordedMessages, OnlyALaterHelloHasAProfile) {
  EXPECT_FALSE(hello_of("first_hello").profile.has_value());
  const members::Hello hello = hello_of("hello");
  EXPECT_EQ(hello.seen_process, 109U);
  EXPECT_EQ(hello.trace.value_or(members::HelloTrace()).decisions.failovers, 114U);
  EXPECT_EQ(hello.profile.value_or(members::Profile()).buckets_hash, 119U);
  EXPECT_EQ(hello.client_ports.cluster.port, 8105);
}

TEST(RecordedMessages, AFetchAndAFlushKeepTheirFlags) {
  const auto fetch = decoded<Fetch>("fetch");
  EXPECT_EQ(fetch.leader.value_or(LeaderTerm()).term, 106U);
  EXPECT_EQ(fetch.takes_streams, true);
  EXPECT_EQ(decoded<Flush>("flush").is_cold_start, true);
  EXPECT_TRUE(decoded<FlushReply>("flush_reply").health.value_or(FlushHealth()).is_indexed);
}

TEST(RecordedMessages, LogMessagesKeepTheirExtraFields) {
  const LogFrame frame = frame_of("append");
  EXPECT_EQ(frame.header.more_receivers, std::vector<NodeId>{105});
  EXPECT_EQ(std::get<log::Append>(frame.message).entries.at(0).flush_scope, 4U);
  EXPECT_EQ(std::get<log::Append>(frame.message).synced, log::Sequence(109));
  EXPECT_EQ(std::get<log::Heartbeat>(frame_of("heartbeat").message).stream, 112U);
}

}  // namespace
}  // namespace kvferry::convergence::recorded_messages_test
