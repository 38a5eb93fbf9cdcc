#include "convergence/engine/requests/leader.h"

#include <utility>

#include "convergence/engine/node.h"
#include "convergence/engine/requests/batch.h"

namespace kvferry::convergence {

void Leader::submit(Submit request, Respond<SubmitReply> respond) {
  const Range* const range = node_.layout().common_range(request.keys);
  const Owner* const home = range == nullptr ? nullptr : range->find(request.home);
  if (home == nullptr || !range->is_own || !node_.state.is_ready()) {
    respond(nullptr);
    return;
  }
  Demand demand =
      demand_of(node_.layout(), request.level, range->local_datacenter(), home->datacenter);
  // A majority that included a former rack may have no replica in common with half of the others.
  demand.takes_half = demand.takes_half && (node_.anti_entropy.has_compared_datacenter() ||
                                            !node_.roster.has_lost_rack());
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
