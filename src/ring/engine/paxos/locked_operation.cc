#include "ring/engine/paxos/locked_operation.h"

#include <utility>

#include "ring/engine/paxos/paxos_parts.h"

namespace kvferry::convergence {

LockedOperation::LockedOperation(PaxosParts& parts)
    : parts_(parts), node_(parts.node), generation_(parts.node.state.generation()) {}

void LockedOperation::start(std::span<const std::string> keys, Detail detail, Admission least) {
  keys_ = keys;
  parts_.acceptor.admit(
      keys, [this, self = shared_from_this(), detail, least](Admission admission) {
        admission_ = admission;
        if (admission < least) {
          abstain();
        } else {
          parts_.repair.replica.locks().acquire(keys_, [this, self, detail] { on_locked(detail); });
        }
      });
}

void LockedOperation::inspect(Detail detail) {
  detail_ = detail;
  node_.store.inspect(keys_, detail, [this, self = shared_from_this()](Inspection&& found) {
    if (found.outcome == StoreOutcome::Done && is_current()) {
      states_ = std::move(found.keys);
      proceed();
    } else {
      unlock();
      abstain();
    }
  });
}

void LockedOperation::unlock() {
  parts_.repair.replica.locks().release(keys_);
}

Vote LockedOperation::vote(bool is_granted, const Stamp& bound) const {
  return parts_.acceptor.vote(keys_, admission_, generation_, is_granted, bound);
}

Stamp LockedOperation::bound() const {
  return parts_.acceptor.bound(keys_, states_);
}

bool LockedOperation::is_current() const {
  return node_.state.is_current(generation_);
}

}  // namespace kvferry::convergence
