#include "ring/engine/paxos/proposer.h"

#include <utility>

#include "ring/engine/node.h"
#include "ring/engine/paxos/batch.h"
#include "ring/engine/ranges/pending_batch.h"

namespace kvferry::convergence {
namespace {

/// Whether the update has left the log only because its coordinator reaches too few voters, whereas
/// this node reaches enough. Beside a working log it could replace an acknowledged write.
bool belongs_in_log(const Node& node, const Submit& request, const Range& range) {
  if (!node.logs.is_on() || request.level != ring::Consistency::DcOne || request.is_overwrite ||
      request.commands.size() != 1 || request.home == node.self()) {
    return false;
  }
  const ring::BucketType* const bucket = node.buckets.find(plain_key_of(request.keys.front()));
  const std::vector<NodeId>& voters = node.logs.layout()->ranges[range.index].voters;
  return (bucket == nullptr || !node.dispatcher.is_unlogged(*bucket)) && voters.size() > 1 &&
         node.dispatcher.has_majority(voters);
}

void pass_to_log(Node& node, const Submit& request, Respond<SubmitReply> respond) {
  const LogRequest update{.kind = LogRequest::Kind::Update,
                          .keys = {request.keys.begin(), request.keys.end()},
                          .command = request.commands.front()};
  serve_forward(node, {.level = request.level, .requests = encode(update)},
                [respond = std::move(respond)](ForwardReply* reply) mutable {
                  respond(reply == nullptr ? nullptr : &reply->results.front());
                });
}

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

void Proposer::submit(Submit request, Respond<SubmitReply> respond) {
  const Range* const range = node_.layout().common_range(request.keys);
  const Owner* const home = range == nullptr ? nullptr : range->find(request.home);
  if (home == nullptr || !range->is_own || !node_.state.is_ready()) {
    respond(nullptr);
    return;
  }
  if (belongs_in_log(node_, request, *range)) {
    pass_to_log(node_, request, std::move(respond));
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
