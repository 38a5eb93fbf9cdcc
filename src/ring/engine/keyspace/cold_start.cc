#include "ring/engine/keyspace/cold_start.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/keyspace/flush_poll.h"
#include "ring/engine/ranges/founding/protocol_switch.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/repair/recovery.h"
#include "ring/engine/state/node_context.h"
#include "ring/engine/state/phases.h"

namespace kvferry::convergence {

bool ColdStart::is_blocked() const {
  if (!node_.state.is_ready() || !node_.state.get().complete.empty()) {
    return false;
  }
  if (node_.state.get().phase != Phase::Waiting) {
    return directory_.is_on() && !recovery_.is_running() && !recovery_.obstacle().empty();
  }
  // The ring does not version its keys yet. If the store had keys at startup, or a member has
  // `convergence: off`, this is an existing ring in which an operator is switching `convergence`
  // on. Such a ring must neither discard its keys nor go on without that member, so it must not
  // empty its stores in order to resume serving.
  const auto lacks_convergence = [this](NodeId id) {
    return node_.peers.at(id).link == LinkState::Incapable;
  };
  return !node_.state.opening().has_data && !directory_.layout()->ranges.empty() &&
         phases_.disagreement().empty() &&
         std::ranges::none_of(node_.roster.others(), lacks_convergence);
}

std::vector<NodeId> ColdStart::find_starters() const {
  // A ring of caches that cannot recover without an absent member resumes serving by flushing all
  // its keys. That is allowed only if the ring has a single range in a single datacenter, because
  // the flush would otherwise also erase healthy ranges and datacenters.
  if (!is_blocked() || !node_.layout().is_one_group() || node_.members.is_excluded()) {
    return {};
  }
  const Range& range = node_.layout().ranges().front();
  std::vector<NodeId> starters;
  std::vector<NodeId> absent;
  for (const Owner& owner : range.owners) {
    const bool is_present = owner.id == node_.self() || node_.peers.in_step(owner.id) != nullptr;
    (is_present ? starters : absent).push_back(owner.id);
  }
  // A member counts as absent only if every present member reports it as unreachable. A member that
  // only this node cannot reach may be serving with the others.
  const auto reaches_absent = [&](NodeId id) {
    const NodeStatus* const status = node_.peers.status(id);
    return status != nullptr && std::ranges::any_of(absent, [status](NodeId one) {
             return !status->log || std::ranges::count(status->log->unreached, one) == 0;
           });
  };
  const bool may_start = node_.peers.are_caches(range) && !absent.empty() &&
                         starters.size() > absent.size() &&
                         std::ranges::none_of(starters, reaches_absent);
  return may_start ? starters : std::vector<NodeId>();
}

void ColdStart::step() {
  const std::vector<NodeId> starters = find_starters();
  const base::SteadyTime now = node_.environment.now();
  const bool is_unversioned = node_.state.get().phase == Phase::Waiting;
  if (std::exchange(was_unversioned_, is_unversioned) && !is_unversioned && due_at_) {
    // The ring has just switched key versions on. Wait for the writes without a version that are
    // still in flight, because they must not reach a store after it has been emptied.
    due_at_ = std::max(*due_at_, now + node_.settings.switch_delay);
  }
  if (starters.empty()) {
    due_at_.reset();
    return;
  }
  due_at_ = due_at_.value_or(now + (node_.settings.status_interval * kIntervalsBeforeColdStart));
  if (now < *due_at_) {
    return;
  }
  if (is_unversioned) {
    phases_.enter(Phase::Enforced);
    protocol_.begin();
    return;
  }
  due_at_.reset();
  const auto have_all_consented = [count = starters.size()](const FlushReplies& replies) {
    return FlushCheck(replies, false).consenting.size() == count;
  };
  poll_members(node_, starters, {}, have_all_consented, [=, this](const FlushReplies& replies) {
    if (have_all_consented(replies) && starters == find_starters()) {
      start(starters);
    }
  });
}

void ColdStart::start(const std::vector<NodeId>& starters) {
  // Only a majority of the members may empty their stores and resume serving without the others. A
  // minority could serve at the same time as the other members, and both sides could then grant
  // clients the same lock.
  KVF_CHECK(2 * starters.size() > node_.layout().ranges().front().owners.size());
  node_.log(base::LogLevel::Warning,
            "the cache cannot recover without an absent member, so the ring starts empty",
            {{"reason", recovery_.obstacle()}});
  const Flush request{.epoch = node_.clock.next(), .holds_requests = false, .is_cold_start = true};
  for (const NodeId member : starters) {
    node_.messenger.call(member, request, [](const FlushReply* /*reply*/) {});
  }
}

}  // namespace kvferry::convergence
