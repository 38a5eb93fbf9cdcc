#include "convergence/engine/requests/leader.h"

#include <utility>

#include "convergence/engine/node.h"
#include "convergence/engine/requests/batch.h"

namespace kvferry::convergence {
namespace {

/// Whether every half of the racks has all the data that the promises cover.
bool is_half_safe(const Node& node) {
  // The horizon moves once adoption has ended. Until then, a replica that has recovered may lack
  // keys without a version.
  const bool has_adopted = !node.state.get().horizon.is_zero();
  // A majority that included a former rack may have no replica in common with half of the others.
  return has_adopted &&
         (node.anti_entropy.has_compared_datacenter() || !node.roster.has_lost_rack());
}

}  // namespace

void Leader::submit(Submit request, Respond<SubmitReply> respond) {
  const Range* const range = node_.layout().common_range(request.keys);
  const Owner* const home = range == nullptr ? nullptr : range->find(request.home);
  if (home == nullptr || !range->is_own || !node_.state.is_ready()) {
    respond(nullptr);
    return;
  }
  Demand demand =
      demand_of(node_.layout(), request.level, range->local_datacenter(), home->datacenter);
  demand.takes_half = demand.takes_half && is_half_safe(node_);
  const auto open = open_.find(request.keys.front());
  if (open != open_.end() && open->second->can_take(request, demand)) {
    open->second->take(std::move(request), std::move(respond));
    return;
  }
  const auto batch = std::make_shared<Batch>(node_, ballots_, request, demand);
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
