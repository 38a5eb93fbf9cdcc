#include "convergence/engine/requests/execution.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "convergence/engine/node.h"
#include "convergence/engine/requests/locked_operation.h"

namespace kvferry::convergence {
namespace {

class ExecuteOperation final : public LockedOperation {
 public:
  ExecuteOperation(Node& node, const Execution& execution, base::Callback<void(Executed&&)> done)
      : LockedOperation(node), execution_(execution), done_(std::move(done)) {}

  void run() { start(execution_.keys, Detail::WithExpiry, Admission::Pulled); }

 private:
  void proceed() override {
    const Vote own = vote(node_.replica.permits_ballot(execution_.version.stamp, bound()));
    const bool is_expected = std::ranges::equal(states_, execution_.expected, {},
                                                &KeyState::version, &KeyState::version);
    if (!own.is_granted() || !is_expected) {
      unlock();
      done_({.vote = own});
      return;
    }
    node_.replica.write(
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
    // A key may have expired between the inspection and the commands.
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

void execute_locally(Node& node, const Execution& execution,
                     base::Callback<void(Executed&&)> done) {
  std::make_shared<ExecuteOperation>(node, execution, std::move(done))->run();
}

}  // namespace kvferry::convergence
