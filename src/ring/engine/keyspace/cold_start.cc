#include "ring/engine/keyspace/cold_start.h"

#include <algorithm>

#include "ring/engine/keyspace/flush_poll.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/repair/recovery.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {

std::vector<NodeId> ColdStart::find_starters() const {
  const bool is_blocked = node_.state.is_ready() && node_.state.get().complete.empty() &&
                          !recovery_.is_running() && !recovery_.obstacle().empty();
  // An epoch covers the whole ring, so it would also erase ranges and datacenters that are healthy.
  if (!is_blocked || !directory_.is_on() || !node_.layout().is_one_group() ||
      node_.members.is_excluded() || node_.peers.lacks_flush_protocol()) {
    return {};
  }
  const Range& range = node_.layout().ranges().front();
  std::vector<NodeId> starters;
  std::vector<NodeId> absent;
  for (const Owner& owner : range.owners) {
    const bool is_present = owner.id == node_.self() || node_.peers.in_step(owner.id) != nullptr;
    (is_present ? starters : absent).push_back(owner.id);
  }
  // A member that only this node cannot reach may be serving with the others.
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
  if (starters.empty()) {
    blocked_since_.reset();
    return;
  }
  blocked_since_ = blocked_since_.value_or(now);
  if (now - *blocked_since_ < node_.settings.status_interval * kIntervalsBeforeColdStart) {
    return;
  }
  blocked_since_.reset();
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
  node_.log(base::LogLevel::Warning,
            "the cache cannot recover without an absent member, so the ring starts empty",
            {{"reason", recovery_.obstacle()}});
  const Flush request{.epoch = node_.clock.next(), .holds_requests = false, .is_cold_start = true};
  for (const NodeId member : starters) {
    node_.messenger.call(member, request, [](const FlushReply* /*reply*/) {});
  }
}

}  // namespace kvferry::convergence
