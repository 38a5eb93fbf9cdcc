#include "ring/engine/readiness_report.h"

#include <algorithm>
#include <vector>

#include "ring/engine/node.h"
#include "ring/engine/state/readiness.h"

namespace kvferry::convergence {
namespace {

CatchUp own_catch_up(const Node& node) {
  if (!node.directory.is_on()) {
    return CatchUp::Done;
  }
  if (node.logs.can_catch_up()) {
    return CatchUp::UnderWay;
  }
  return node.logs.are_up_to_date() ? CatchUp::Done : CatchUp::Impossible;
}

CatchUp catch_up_in(const NodeStatus& status) {
  const auto follows = [](const RangeStatus& range) {
    return range.is_current && range.leader != 0;
  };
  const bool has_caught_up = status.condition >= Condition::Adopting &&
                             (!status.log || std::ranges::all_of(status.log->ranges, follows));
  return has_caught_up ? CatchUp::Done : CatchUp::UnderWay;
}

MemberFacts facts_of(const NodeContext& node, NodeId id, const Roster::Member& member) {
  const Peer* const peer = node.peers.find(id);
  MemberFacts facts{.id = id,
                    .name = member.name,
                    .is_local = member.entry.datacenter == node.roster.own().entry.datacenter,
                    .is_partner = std::ranges::contains(node.layout().partners(), id),
                    .is_untried = !member.address.empty() &&
                                  (peer == nullptr || peer->link == LinkState::Untried)};
  const NodeStatus* const status = node.peers.status(id);
  if (status == nullptr) {
    return facts;
  }
  facts.is_up = true;
  facts.has_connected = peer->has_connected;
  facts.catch_up = catch_up_in(*status);
  if (status->log) {
    facts.unreached = status->log->unreached;
  }
  return facts;
}

}  // namespace

Readiness readiness_of(const Node& node) {
  const NodeContext& context = node.context;
  if (context.roster.has_left()) {
    return {};
  }
  std::vector<MemberFacts> others;
  for (const NodeId id : context.roster.others()) {
    others.push_back(facts_of(context, id, *context.roster.find(id)));
  }
  return judge_readiness(
      {.id = context.self(), .name = context.roster.own().name, .catch_up = own_catch_up(node)},
      others);
}

}  // namespace kvferry::convergence
