#include "ring/engine/repair/bypass_watch.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {

bool BypassWatch::must_be_told(NodeId partner) const {
  const Peer* const peer = node_.peers.find(partner);
  if (peer != nullptr && peer->link == LinkState::Incapable) {
    return true;
  }
  const std::vector<NodeId>& bypassers = node_.state.get().doubts.bypassers;
  if (std::ranges::count(bypassers, partner) == 0) {
    return false;
  }
  // `partner` has run without `convergence: on`, and must be told so until it acknowledges the
  // report.
  const NodeStatus* const status = node_.peers.status(partner);
  return status == nullptr || !status->integrity || !status->integrity->knows_of_bypass;
}

bool BypassWatch::is_named_by(NodeId partner) const {
  const NodeStatus* const status = node_.peers.status(partner);
  return status != nullptr && status->integrity &&
         std::ranges::count(status->integrity->bypassers, node_.self()) != 0;
}

void BypassWatch::step() {
  // A member that runs without `convergence: on` writes keys without versions. That is legitimate,
  // and is not reported, until all members have switched the setting on.
  const NodeState& state = node_.state.get();
  if (!node_.state.is_ready() || state.phase < Phase::Enforced || state.is_solo) {
    return;
  }
  std::vector<NodeId> bypassers;
  bool is_named = false;
  for (const NodeId partner : node_.layout().partners()) {
    is_named = is_named || is_named_by(partner);
    if (must_be_told(partner)) {
      bypassers.push_back(partner);
    }
  }
  if (bypassers != state.doubts.bypassers) {
    node_.state.edit().doubts.bypassers = std::move(bypassers);
  }
  if (is_named && !std::exchange(knows_of_bypass_, true)) {
    if (node_.state.opening().has_data || node_.state.opening().has_records) {
      node_.state.raise_doubt(DoubtReason::Bypass);
    }
    node_.announce();
  }
}

void BypassWatch::extend(IntegrityStatus& integrity) const {
  integrity.bypassers = node_.state.get().doubts.bypassers;
  integrity.knows_of_bypass = knows_of_bypass_;
}

}  // namespace kvferry::convergence
