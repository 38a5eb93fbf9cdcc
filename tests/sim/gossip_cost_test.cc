// What gossip costs a node, and how fast it is, by the size of the ring
// (docs/reference/ring.md).
#include <cstdio>
#include <vector>

#include <gtest/gtest.h>

#include "tests/sim/gossip_ring.h"
#include "tests/sim/seed_runs.h"

namespace kvferry::sim::gossip_cost_test {
namespace {

struct Cost {
  double bytes = 0;    // That a node sends in a round.
  double records = 0;  // That it merges.
  int rounds = 0;      // Until all know of a change.
};

std::uint64_t records_merged(GossipRing& ring) {
  std::uint64_t records = 0;
  for (std::size_t i = 0; i < ring.size(); ++i) {
    records += ring.machine(i).members->counts().records;
  }
  return records;
}

bool all_know_of_standby(GossipRing& ring) {
  for (std::size_t i = 0; i < ring.size(); ++i) {
    const auto records = ring.machine(i).members->all_records(ring.now_at(i));
    if (std::ranges::count(records, ring::NodeState::Standby, &dnode::GossipRecord::state) == 0) {
      return false;
    }
  }
  return true;
}

/// Spares the rounds in which nodes that have just started hear of each other.
void introduce_all(GossipRing& ring) {
  std::vector<dnode::GossipRecord> records;
  for (std::size_t i = 0; i < ring.size(); ++i) {
    ring.machine(i).members->set_state(ring::NodeState::Normal, ring.now_at(i));
    records.push_back(ring.machine(i).members->own_records().front());
  }
  for (std::size_t i = 0; i < ring.size(); ++i) {
    ring.machine(i).members->merge(records, ring.now_at(i));
  }
}

/// In a settled ring of `size` nodes one changes its state.
Cost measure(std::size_t size) {
  World world(size);
  GossipRing ring(world, size);
  for (std::size_t i = 0; i < size; ++i) {
    ring.place(i, i % 2, i % 3);
    ring.start(i);
  }
  introduce_all(ring);
  const std::uint64_t before = records_merged(ring);
  ring.machine(0).members->set_state(ring::NodeState::Standby, ring.now_at(0));
  int rounds = 0;
  for (; !all_know_of_standby(ring) && rounds <= ring::gossip_rounds_max(size); ++rounds) {
    world.run_for(kInterval);
  }
  const double turns = static_cast<double>(size) * rounds;
  return {.bytes = static_cast<double>(ring.bytes_sent()) / turns,
          .records = static_cast<double>(records_merged(ring) - before) / turns,
          .rounds = rounds};
}

TEST(GossipCost, OfANodeGrowsNoFasterThanTheRing) {
  constexpr double kRecordBytesMax = 40;  // With the names that machines have here.
  const std::size_t largest = kIsSanitized ? 100 : 1000;
  std::printf("| nodes | bytes sent | records merged | rounds until all know | stated |\n");
  for (const std::size_t size : {10U, 30U, 60U, 100U, 300U, 1000U}) {
    if (size > largest) {
      break;
    }
    const Cost cost = measure(size);
    std::printf("| %zu | %.0f | %.0f | %d | %d |\n", size, cost.bytes, cost.records, cost.rounds,
                ring::gossip_rounds_max(size));
    EXPECT_LE(cost.bytes, kRecordBytesMax * static_cast<double>(size));
    EXPECT_LE(cost.records, static_cast<double>(size));
    EXPECT_LE(cost.rounds, ring::gossip_rounds_max(size));
  }
}

}  // namespace
}  // namespace kvferry::sim::gossip_cost_test
