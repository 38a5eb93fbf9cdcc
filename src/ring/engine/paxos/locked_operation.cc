#include "ring/engine/paxos/locked_operation.h"

#include <utility>

#include "ring/engine/repair/local_replica.h"
#include "ring/engine/state/node_context.h"
#include "ring/engine/state/validation.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {

LockedOperation::LockedOperation(NodeContext& node, LocalReplica& replica, Acceptor& acceptor)
    : node_(node), replica_(replica), acceptor_(acceptor), generation_(node.state.generation()) {}

void LockedOperation::start(std::span<const std::string> keys, Detail detail, Admission least) {
  KVF_AUDIT(are_distinct_keys(keys));
  keys_ = keys;
  acceptor_.admit(keys, [this, self = shared_from_this(), detail, least](Admission admission) {
    admission_ = admission;
    if (admission < least) {
      abstain();
    } else {
      replica_.locks().acquire(keys_, [this, self, detail] { on_locked(detail); });
    }
  });
}

void LockedOperation::inspect(Detail detail) {
  KVF_AUDIT(replica_.locks().are_locked(keys_));
  detail_ = detail;
  node_.store.inspect(keys_, detail, [this, self = shared_from_this()](Inspection&& found) {
    KVF_AUDIT(found.outcome != StoreOutcome::Done || found.keys.size() == keys_.size());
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
  replica_.locks().release(keys_);
}

Vote LockedOperation::vote(bool is_granted, const Stamp& bound) const {
  return acceptor_.vote(keys_, admission_, generation_, is_granted, bound);
}

Stamp LockedOperation::bound() const {
  return acceptor_.bound(keys_, states_);
}

bool LockedOperation::is_current() const {
  return node_.state.is_current(generation_);
}

}  // namespace kvferry::convergence
