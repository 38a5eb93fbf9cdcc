// DatabaseEraser: erases the databases whose flush this node knows of, but has not applied.
//
// The node learns of a committed flush from its log or from a peer's status, possibly days later.
// The eraser then removes the values that are older than the flush, and stores the flush's stamp
// with that change or after it. Their records stay until the Sweeper meets them.
//
// Lifetime: The Node owns it.
// Threads:  one.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "ring/engine/repair/retry_timer.h"
#include "ring/engine/state/join.h"
#include "ring/model/flush_stamps.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

class LocalReplica;
struct NodeContext;

class DatabaseEraser {
 public:
  DatabaseEraser(NodeContext& node, LocalReplica& replica) : node_(node), replica_(replica) {}

  /// Replaces the node's stamps by those of a store that has just opened or been wiped.
  void load(std::span<const StoredHardState> hard_states);
  /// The Node calls it whenever it wakes.
  void step();

  /// Whether the store has applied every known flush.
  bool is_idle() const;
  /// Calls `done` when that is so, or the store has refused. It never runs within the call.
  void await(StepDone done);

 private:
  void erase();
  void erase_keys_from(std::uint32_t first_segment);
  void end(bool is_done);

  NodeContext& node_;
  LocalReplica& replica_;
  std::vector<StepDone> waiters_;
  RetryTimer retry_;
  // Of the running erase.
  bool is_running_ = false;
  std::uint64_t generation_ = 0;
  FlushStamps goal_;
  std::string goal_bytes_;
};

}  // namespace kvferry::convergence
