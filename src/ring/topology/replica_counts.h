// Counts the replicas that a ring's keys have left in each datacenter.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace kvferry::ring {

class Ring;

enum class ReplicaHealth : std::uint8_t { Missing, ReadOnly, Working };

/// The minimum and the maximum are taken over all keys.
struct ReplicaCount {
  std::string datacenter{};
  std::uint32_t racks = 0;
  std::uint32_t readable_min = 0;
  std::uint32_t readable_max = 0;
  std::uint32_t writable_min = 0;
};

/// `health` has one entry for each of Ring::nodes(). The result has the order of
/// Ring::datacenters().
std::vector<ReplicaCount> count_replicas(const Ring& ring, std::span<const ReplicaHealth> health);

}  // namespace kvferry::ring
