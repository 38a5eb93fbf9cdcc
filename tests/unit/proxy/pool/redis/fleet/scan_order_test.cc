#include "proxy/pool/redis/fleet/scan_order.h"

#include <memory>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "proxy/topology/layout.h"

namespace kvferry::pool::scan_order_test {
namespace {

using Shards = std::vector<std::uint32_t>;

PoolSnapshot two_shards(backend::TopologyKind kind) {
  PoolSnapshot snapshot;
  snapshot.options.topology.kind = kind;
  snapshot.options.servers.emplace_back().label = "10.0.0.1:6379";
  snapshot.options.servers.emplace_back().label = "10.0.0.2:6379";
  snapshot.shards = {{.name = "second", .replicas = {}}, {.name = "first", .replicas = {}}};
  return snapshot;
}

void give_slots(PoolSnapshot& snapshot, std::vector<placement::SlotRange> first,
                std::vector<placement::SlotRange> second) {
  auto layout = std::make_shared<topology::Layout>();
  layout->shards.emplace_back().slots = std::move(first);
  layout->shards.emplace_back().slots = std::move(second);
  snapshot.layout = layout;
}

TEST(ScanOrder, AFailoverChangesOnlyTheTagOfItsShard) {
  const PoolSnapshot before = two_shards(backend::TopologyKind::Sentinel);
  PoolSnapshot after = before;
  after.options.servers[0].label = "10.0.0.9:6379";
  EXPECT_EQ(scan_order(after).shards, (Shards{1, 0}));
  EXPECT_EQ(scan_order(after).fingerprint, scan_order(before).fingerprint);
  EXPECT_NE(server_tag(after, 0), server_tag(before, 0));
  EXPECT_EQ(server_tag(after, 1), server_tag(before, 1));
}

TEST(ScanOrder, SmallMigrationsChangeTheFingerprintButNotTheOrder) {
  PoolSnapshot snapshot = two_shards(backend::TopologyKind::Cluster);
  give_slots(snapshot, {{0, 8191}}, {{8192, 16383}});
  const ScanOrder before = scan_order(snapshot);
  EXPECT_EQ(before.shards, (Shards{0, 1}));
  int noticed = 0;
  for (std::uint16_t last = 0; last < 100; ++last) {
    const auto next = static_cast<std::uint16_t>(last + 1);
    give_slots(snapshot, {{next, 8191}}, {{0, last}, {8192, 16383}});
    EXPECT_EQ(scan_order(snapshot).shards, before.shards);
    noticed += scan_order(snapshot).fingerprint != before.fingerprint ? 1 : 0;
  }
  EXPECT_GE(noticed, 90) << "a fingerprint has only 31 values";
}

}  // namespace
}  // namespace kvferry::pool::scan_order_test
