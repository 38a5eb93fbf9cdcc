#include "ring/engine/paxos/poll.h"

#include <algorithm>
#include <utility>

#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {

Poll::Poll(NodeContext& node, const Range& range, const Demand& demand,
           std::vector<Patience> patience, StepDone done)
    : node_(node),
      range_(range),
      tally_(range, demand, node.settings.has(Safeguard::EqualViews)),
      patience_(std::move(patience)),
      done_(std::move(done)) {
  patience_.front() = Patience::Required;
}

void Poll::record(std::size_t owner, const Vote& vote) {
  node_.clock.observe(vote.bound);
  if (is_over()) {
    return;
  }
  tally_.record(owner, vote);
  const bool is_vetoed =
      owner == 0 ? !vote.is_granted()
                 : patience_[owner] == Patience::Required && vote.kind == Vote::Kind::Refuses;
  if (is_vetoed || !tally_.is_possible()) {
    end(false);
    return;
  }
  if (!tally_.has_quorum()) {
    return;
  }
  const Patience wait = longest_wait();
  if (wait == Patience::None) {
    end(true);
  } else if (wait == Patience::Grace && !std::exchange(is_in_grace_, true)) {
    node_.environment.after(node_.settings.own_rack_grace, [weak = weak_from_this()] {
      if (const auto self = weak.lock(); self != nullptr && !self->is_over()) {
        self->end(true);
      }
    });
  }
}

Poll::Patience Poll::longest_wait() const {
  Patience longest = Patience::None;
  for (std::size_t owner = 0; owner < patience_.size(); ++owner) {
    if (patience_[owner] > longest && tally_.is_pending(owner) &&
        (owner == 0 || node_.peers.is_responsive(range_.owners[owner].id))) {
      longest = patience_[owner];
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
