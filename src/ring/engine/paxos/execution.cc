#include "ring/engine/paxos/execution.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "ring/engine/paxos/acceptor.h"
#include "ring/engine/paxos/locked_operation.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/state/node_context.h"
#include "ring/model/audit.h"

namespace kvferry::convergence {
namespace {

/// Whether a key is in the expected state. It compares content digests as well as versions, because
/// copying a key from a peer may replace its content without changing its version, especially for a
/// key that has no version.
bool is_as_expected(const KeyState& found, const KeyState& expected) {
  const bool needs_digest = found.is_present() && (expected.digest != 0 || found.version.is_zero());
  return found.version == expected.version &&
         (!needs_digest || (expected.digest != 0 && found.digest == expected.digest));
}

class ExecuteOperation final : public LockedOperation {
 public:
  ExecuteOperation(NodeContext& node, LocalReplica& replica, Acceptor& acceptor,
                   const Execution& execution, base::Callback<void(Executed&&)> done)
      : LockedOperation(node, replica, acceptor), execution_(execution), done_(std::move(done)) {}

  void run() {
    KVF_AUDIT(execution_.expected.size() == execution_.keys.size());
    const bool has_digest = std::ranges::any_of(
        execution_.expected, [](const KeyState& state) { return state.digest != 0; });
    start(execution_.keys, has_digest ? Detail::WithDigest : Detail::WithExpiry, Admission::Pulled);
  }

 private:
  void proceed() override {
    const Vote own = vote(acceptor_.permits_ballot(execution_.version.stamp, bound()));
    // This node distrusts its stored values, so another replica must lead and run the commands.
    if (node_.peers.defers(keys_.front())) {
      unlock();
      abstain();
      return;
    }
    if (!own.is_granted() || !std::ranges::equal(states_, execution_.expected, is_as_expected)) {
      unlock();
      done_({.vote = own});
      return;
    }
    replica_.write(
        {.keys = keys_,
         .version = execution_.version,
         .commands = execution_.commands,
         .is_overwrite = execution_.is_overwrite,
         .before = states_},
        [this, self = shared_from_this()](Written&& written) { finish(std::move(written)); });
  }

  void finish(Written written) {
    Executed result{.outcome = Executed::Outcome::Unknown, .vote = vote(true)};
    if (written.outcome == StoreOutcome::Done && is_current()) {
      result.outcome = Executed::Outcome::Done;
    } else if (written.outcome == StoreOutcome::Rejected) {
      result.outcome = Executed::Outcome::Rejected;
    }
    // Record which keys existed when the commands ran, because a key may have expired since its
    // state was read.
    for (std::size_t i = 0; i < written.was_present.size(); ++i) {
      states_[i].expiry = written.was_present[i] ? kPersistent : kAbsent;
    }
    result.before = std::move(states_);
    result.written = std::move(written);
    unlock();
    done_(std::move(result));
  }

  void abstain() override { done_({}); }

  Execution execution_;
  base::Callback<void(Executed&&)> done_;
};

}  // namespace

void execute_locally(NodeContext& node, LocalReplica& replica, Acceptor& acceptor,
                     const Execution& execution, base::Callback<void(Executed&&)> done) {
  std::make_shared<ExecuteOperation>(node, replica, acceptor, execution, std::move(done))->run();
}

}  // namespace kvferry::convergence
