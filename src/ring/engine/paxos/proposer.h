// Proposer: orders the updates of a key with per-key Paxos, one batch at a time. Its node is then
// called the key's leader.
// A batch is the commands that run together, and a ballot is the Paxos proposal number.
//
//   prepare --> pull the highest version --> execute locally --> accept --> acknowledge
//      ^---------------------------- refused --------------------/
//
// The prepare is skipped while the leader still holds the key's ballot. There is no election: two
// leaders of one key are safe, only slower.
//
// Threads: one.
// Lifetime: PaxosParts owns it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>

#include "ring/engine/paxos/recent_keys.h"
#include "ring/engine/state/key_locks.h"
#include "ring/engine/state/messenger.h"
#include "ring/engine/state/quorum_tally.h"

namespace kvferry::convergence {

struct PaxosParts;
struct SharedState;

/// A ballot is used for this long. It must be less than kPromiseAgeMax.
inline constexpr base::Millis kBallotAgeMax{5'000};

/// What the leader remembers of a key after an acknowledged batch.
struct HeldBallot {
  Version version{};
  Demand demand{};  // Whose promises it has.
  View view = 0;
  std::uint64_t generation = 0;
  base::SteadyTime prepared_at{};
};

class Batch;

class Proposer {
 public:
  explicit Proposer(PaxosParts& parts);

  /// Queues an update, whose keys must not be empty. `respond` runs once, possibly before this
  /// returns. It receives null if this node does not own the keys or its store is not ready.
  void submit(Submit request, Respond<SubmitReply> respond);
  void tick() { ballots_.age(); }
  bool is_idle() const noexcept { return turns_.empty(); }

 private:
  PaxosParts& parts_;
  SharedState& node_;
  KeyLocks turns_;
  /// For each key, a batch that waits for its turn and can take more commands.
  std::unordered_map<std::string, std::shared_ptr<Batch>> open_;
  RecentKeys<HeldBallot> ballots_;
};

}  // namespace kvferry::convergence
