// UpdateSender: the coordinator's side of an update. It finds the key's leader and hands it over.
// The coordinator is the node that received the request, and the leader is the replica that orders
// the key's updates.
//
// One submission per key is in flight at a time, which keeps a client's updates in order. Those
// that arrive meanwhile travel together in the next one. A submission that a leader may have
// received is never sent again.
//
// Threads: one.
// Lifetime: The Node owns it.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>

#include "ring/engine/paxos/recent_keys.h"
#include "ring/engine/state/key_locks.h"
#include "ring/engine/state/layout.h"
#include "ring/engine/state/operation.h"

namespace kvferry::convergence {

class LogFacts;
class StatusExchange;
struct NodeContext;

/// A batch takes no more commands once it has reached either limit.
inline constexpr std::size_t kBatchCommandsMax = 256;
inline constexpr std::size_t kBatchBytesMax = std::size_t{1} << 20;

/// The level of an update without a command. Its new version must not replace a write that only
/// another datacenter has acknowledged.
inline constexpr ring::Consistency kReconcileLevel = ring::Consistency::DcEachSafeQuorum;

class UpdateSender {
 public:
  UpdateSender(NodeContext& node, const StatusExchange& status_exchange, LogFacts& logs);

  /// An update without a command makes the replicas' content equal. `abandoned` is the stamp under
  /// which an overwrite has already reached some replicas.
  /// `operation` must have a key. `done` runs once, possibly before this returns.
  void submit(Operation operation, const Stamp& abandoned, OperationHandler done);

  /// Overwrites of a contended key go through its leader for the next second or two.
  bool is_contended(const std::string& key) const { return contended_.find(key) != nullptr; }
  void mark_contended(const std::string& key) { contended_.put(key, true); }
  /// Marks the key if its updates and this node's overwrites have the same leader.
  void note_leader_activity(const Range& range, const std::string& key);
  void tick() { contended_.age(); }

  /// Returns the datacenter that orders the key's updates, or nothing if it has no member.
  std::optional<std::uint32_t> ordering_datacenter(const Range& range,
                                                   const std::string& key) const;

 private:
  class Submission;

  NodeContext& node_;
  const StatusExchange& status_exchange_;
  LogFacts& logs_;
  KeyLocks turns_;
  /// For each key, the last submission in its queue, as long as that can take more commands.
  std::unordered_map<std::string, std::shared_ptr<Submission>> open_;
  RecentKeys<bool> contended_;
};

}  // namespace kvferry::convergence
