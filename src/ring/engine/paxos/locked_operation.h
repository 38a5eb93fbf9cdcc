// LockedOperation: the base of everything that a replica does to some keys under their locks.
// Admission decides whether the replica may vote on the keys, and inspection reads their versions.
//
//   start() --> admission --> locks --> inspection --> proceed() ... finish()
//                   \------------------------\--------> abstain()
//
// Lifetime: the callbacks in flight own the operation.
// Threads:  one.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "ring/engine/paxos/acceptor.h"

namespace kvferry::convergence {

class LocalReplica;
struct NodeContext;

class LockedOperation : public std::enable_shared_from_this<LockedOperation> {
 public:
  virtual ~LockedOperation() = default;

 protected:
  /// A shared_ptr must own the operation before start(). `node` must be valid whenever it runs.
  LockedOperation(NodeContext& node, LocalReplica& replica, Acceptor& acceptor);

  /// `keys` belong to the operation. It abstains if its admission is lower than `least`.
  void start(std::span<const std::string> keys, Detail detail, Admission least);
  /// Runs once the locks are held. By default it calls inspect().
  virtual void on_locked(Detail detail) { inspect(detail); }
  /// Reads `states_` again, and then calls proceed() or abstain().
  void inspect(Detail detail);
  /// Runs with the locks held and `states_` filled. It must lead to unlock().
  virtual void proceed() = 0;
  /// Replies without a vote. The locks are not held.
  virtual void abstain() = 0;
  void unlock();

  /// Returns the replica's vote as of now.
  Vote vote(bool is_granted) const { return vote(is_granted, bound()); }
  Vote vote(bool is_granted, const Stamp& bound) const;
  Stamp bound() const;
  /// Whether the store is ready, and what the operation has read from it still holds.
  bool is_current() const;

  NodeContext& node_;
  LocalReplica& replica_;
  Acceptor& acceptor_;
  std::span<const std::string> keys_;
  std::vector<KeyState> states_;
  Detail detail_ = Detail::VersionOnly;

 private:
  Admission admission_ = Admission::None;
  std::uint64_t generation_;
};

}  // namespace kvferry::convergence
