// ReadPlan: the servers of each shard that a read policy allows, in order of preference.
// Its indexes are valid only for the snapshot (version of the pool's servers) that it was built
// from.
//
// Threads: a value.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "proxy/backend/backoff.h"
#include "proxy/backend/topology_options.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::pool {

struct ReadCandidate {
  std::uint32_t server = 0;  // The index in the snapshot. A primary has that of its shard.
  std::uint32_t rank = 0;    // Higher ranks are preferred, and equal ones share the reads.
  bool is_remote = false;    // The server is known to be in another zone.
};

class ReadPlan {
 public:
  ReadPlan() = default;
  ReadPlan(const PoolSnapshot& snapshot, backend::ReadPolicy policy);

  /// Returns the candidates of `shard`, highest rank first. There may be none.
  std::span<const ReadCandidate> of_shard(std::uint32_t shard) const { return shards_[shard]; }

 private:
  std::vector<std::vector<ReadCandidate>> shards_;
};

/// Selects among the usable `candidates` of the highest rank, by the power of two choices: it draws
/// two and takes the one with less load. Returns null if none is usable.
template <typename IsUsable, typename LoadOf>
const ReadCandidate* choose_candidate(std::span<const ReadCandidate> candidates,
                                      std::uint64_t& random_state, IsUsable is_usable,
                                      LoadOf load_of) {
  const ReadCandidate* drawn[2] = {};
  std::uint64_t count = 0;
  for (const ReadCandidate& candidate : candidates) {
    if (count != 0 && candidate.rank != drawn[0]->rank) {
      break;
    }
    if (!is_usable(candidate)) {
      continue;
    }
    // This is reservoir sampling, which also leaves the two in a random order.
    const std::uint64_t place =
        count == 0 ? 0 : (backend::next_random(random_state) >> 32U) % (count + 1);
    if (count == 1) {
      drawn[1] = drawn[0];
    }
    if (place < 2) {
      drawn[place] = &candidate;
    }
    ++count;
  }
  return count > 1 && load_of(*drawn[1]) < load_of(*drawn[0]) ? drawn[1] : drawn[0];
}

}  // namespace kvferry::pool
