#include "ring/engine/paxos/poll.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {

Poll::Poll(NodeContext& node, const Range& range, const Demand& demand,
           std::vector<StragglerWait> straggler_wait, StepDone done)
    : node_(node),
      range_(range),
      tally_(range, demand, node.settings.has(Safeguard::EqualViews)),
      straggler_wait_(std::move(straggler_wait)),
      done_(std::move(done)) {
  KVF_CHECK(straggler_wait_.size() == range.owners.size());
  straggler_wait_.front() = StragglerWait::Required;
}

void Poll::record(std::size_t owner, const Vote& vote) {
  node_.clock.observe(vote.bound);
  if (is_over()) {
    return;
  }
  tally_.record(owner, vote);
  const bool is_vetoed = owner == 0 ? !vote.is_granted()
                                    : straggler_wait_[owner] == StragglerWait::Required &&
                                          vote.kind == Vote::Kind::Refuses;
  if (is_vetoed || !tally_.is_possible()) {
    end(false);
    return;
  }
  if (!tally_.has_quorum()) {
    return;
  }
  const StragglerWait wait = longest_wait();
  if (wait == StragglerWait::None) {
    end(true);
  } else if (wait == StragglerWait::Grace && !std::exchange(is_in_grace_, true)) {
    node_.environment.after(node_.settings.own_rack_grace, [weak = weak_from_this()] {
      if (const auto self = weak.lock(); self != nullptr && !self->is_over()) {
        self->end(true);
      }
    });
  }
}

Poll::StragglerWait Poll::longest_wait() const {
  StragglerWait longest = StragglerWait::None;
  for (std::size_t owner = 0; owner < straggler_wait_.size(); ++owner) {
    if (straggler_wait_[owner] > longest && tally_.is_pending(owner) &&
        (owner == 0 || node_.peers.is_responsive(range_.owners[owner].id))) {
      longest = straggler_wait_[owner];
    }
  }
  return longest;
}

void Poll::end(bool has_quorum) {
  if (!has_quorum && tally_.has_view_mismatch()) {
    node_.announce();
  }
  std::exchange(done_, {})(has_quorum);
}

}  // namespace kvferry::convergence
