// How a NodeKeeper follows its seed provider.
#include <algorithm>
#include <utility>

#include "ring/node/node_keeper.h"

namespace kvferry::ring {

base::Result<void> NodeKeeper::open_provider(NodePlan& plan) {
  if (plan.config.seed_provider == SeedProvider::Simple && !context_.open_provider) {
    return {};
  }
  const ProviderContext context{
      .loop = context_.loop,
      .log = context_.log,
      .on_changed = [this](const Peers& peers) { follow_provider(peers); },
      .tls_monitor = context_.tls_monitor};
  auto opened = context_.open_provider ? context_.open_provider(context, plan.config)
                                       : Provider::open(context, plan.config);
  if (!opened) {
    return std::move(opened).error();
  }
  provider_ = std::move(opened).value();
  if (!provider_->peers()) {
    plan.knows_members = false;
    plan.state = NodeState::Joining;
  }
  return {};
}

/// A node without a place would take all keys for its own. It therefore stops serving before its
/// ring shrinks, and starts only when its ring is complete.
void NodeKeeper::follow_provider(const Peers& peers) {
  if (!peers) {
    set_membership(plan_->knows_members, true);
  }
  NodeConfig told = config();
  told.seeds = peers.value_or(std::vector<Seed>());
  if (talk_ != nullptr) {
    merge_seeds(told.seeds);
  } else {
    change_places(places_of(told));
  }
  if (peers) {
    set_membership(true, talk_ != nullptr && talk_->members.has_lost_tokens());
  }
}

/// A name that is being resolved stays until a later change of the ring.
void NodeKeeper::forget_unused_names() {
  std::erase_if(names_, [this](const std::unique_ptr<Name>& name) {
    return !name->dns.is_resolving() &&
           std::ranges::count(plan_->places, name->dns.host(), &PeerPlace::host) == 0;
  });
}

}  // namespace kvferry::ring
