// How a NodeKeeper follows its seed provider.
#include <algorithm>
#include <utility>

#include "ring/node/node_keeper.h"

namespace kvferry::app {

base::Result<void> NodeKeeper::open_provider(cluster::NodePlan& plan) {
  if (plan.config.seed_provider == cluster::SeedProvider::Simple) {
    return {};
  }
  auto opened = discovery::Provider::open(
      {.loop = context_.loop,
       .log = context_.log,
       .on_changed = [this](const discovery::Peers& peers) { follow_provider(peers); },
       .tls_monitor = context_.tls_monitor},
      plan.config);
  if (!opened) {
    return std::move(opened).error();
  }
  provider_ = std::move(opened).value();
  if (!provider_->peers()) {
    plan.state = cluster::NodeState::Joining;
  }
  return {};
}

/// A node without a place is JOINING and knows nobody, so it refuses all keys instead of taking
/// them all for its own. A state that an operator has chosen stays.
void NodeKeeper::follow_provider(const discovery::Peers& peers) {
  if (!peers && plan_->state == cluster::NodeState::Normal) {
    set_state(cluster::NodeState::Joining);
  }
  cluster::NodeConfig told = config();
  told.seeds = peers.value_or(std::vector<cluster::Seed>());
  if (talk_ != nullptr) {
    merge_seeds(told.seeds);
  } else {
    change_places(places_of(told));
  }
  if (peers && plan_->state == cluster::NodeState::Joining) {
    set_state(cluster::NodeState::Normal);
  }
}

/// A name that is being resolved stays until a later change of the ring.
void NodeKeeper::forget_unused_names() {
  std::erase_if(names_, [this](const std::unique_ptr<Name>& name) {
    return !name->dns.is_resolving() &&
           std::ranges::count(plan_->places, name->dns.host(), &cluster::PeerPlace::host) == 0;
  });
}

void NodeKeeper::collect_seeds(admin::MetricsModel& model) const {
  if (provider_ == nullptr) {
    return;
  }
  const discovery::ProviderFigures& figures = provider_->figures();
  const discovery::Peers& peers = provider_->peers();
  model.seed_events = {{"answers", figures.answers},
                       {"failures", figures.failures},
                       {"changes", figures.changes},
                       {"leases", figures.leases},
                       {"claim_races", figures.claim_races}};
  model.seed_state = {{"up", figures.is_up ? 1U : 0U},
                      {"joined", peers ? 1U : 0U},
                      {"peers", peers ? peers->size() : 0},
                      {"bad_claims", figures.bad_claims}};
}

}  // namespace kvferry::app
