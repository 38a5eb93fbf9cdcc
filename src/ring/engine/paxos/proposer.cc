#include "ring/engine/paxos/proposer.h"

#include <utility>

#include "ring/engine/paxos/batch.h"
#include "ring/engine/paxos/paxos_parts.h"

namespace kvferry::convergence {
namespace {

/// Whether every half of the racks has all the data that the promises cover.
bool is_half_safe(const PaxosParts& parts, const Range& range) {
  // The horizon moves once adoption has ended. Until then, a replica that has recovered may lack
  // keys without a version.
  const bool has_adopted = !parts.node.state.get().horizon.is_zero();
  // A majority that included a former rack may have no replica in common with half of the others.
  // A comparison leaves out the versions that a log has given, so those need the range's new log.
  const bool has_all_writes =
      parts.repair.anti_entropy.has_compared_datacenter() && !parts.host.lags_behind_log(range);
  return has_adopted && (has_all_writes || !parts.node.roster.has_lost_rack());
}

}  // namespace

Proposer::Proposer(PaxosParts& parts) : parts_(parts), node_(parts.node) {}

void Proposer::submit(Submit request, Respond<SubmitReply> respond) {
  const Range* const range = node_.layout().common_range(request.keys);
  const Owner* const home = range == nullptr ? nullptr : range->find(request.home);
  if (home == nullptr || !range->is_own || !node_.state.is_ready()) {
    respond(nullptr);
    return;
  }
  if (parts_.host.belongs_in_log(request, *range)) {
    parts_.host.pass_to_log(request, std::move(respond));
    return;
  }
  Demand demand =
      demand_of(node_.layout(), request.level, range->local_datacenter(), home->datacenter);
  demand.takes_half = demand.takes_half && is_half_safe(parts_, *range);
  const auto open = open_.find(request.keys.front());
  if (open != open_.end() && open->second->can_take(request, demand)) {
    open->second->take(std::move(request), std::move(respond));
    return;
  }
  const auto batch = std::make_shared<Batch>(parts_, ballots_, request, demand);
  batch->take(std::move(request), std::move(respond));
  turns_.acquire(batch->keys(), [this, batch] {
    const auto waiting = open_.find(batch->keys().front());
    if (waiting != open_.end() && waiting->second == batch) {
      open_.erase(waiting);
    }
    batch->start([this, keys = batch->keys()] { turns_.release(keys); });
  });
  if (!batch->is_started()) {
    open_.insert_or_assign(batch->keys().front(), batch);
  }
}

}  // namespace kvferry::convergence
