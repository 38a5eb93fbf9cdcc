#include "ring/node/sentinel/primary_advertiser.h"

#include <algorithm>
#include <fmt/format.h>
#include <string_view>

#include "core/base/check.h"
#include "ring/model/version.h"

namespace kvferry::ring {
namespace {

std::string run_id_of(std::string_view member_name) {
  return fmt::format("{:040x}", convergence::hash_bytes(member_name));
}

/// Returns whether the ring's first range, whose leader is advertised as the primary, has no leader
/// or a leader that this node cannot reach.
bool awaits_leader(const convergence::Report& report) {
  if (report.ranges.empty()) {
    return false;
  }
  const auto leader = std::ranges::find(report.members, report.ranges.front().leader,
                                        &convergence::MemberReport::name);
  return leader == report.members.end() || leader->condition == convergence::Condition::Down;
}

/// Returns the node to advertise to Sentinel clients as the primary: the leader of the ring's first
/// key range, if `view` lists that leader as serving, and otherwise the first serving node of
/// `view`. All nodes sort the members alike, so they pick the same node.
std::optional<SentinelView::Node> preferred_primary(const SentinelView& view,
                                                    const convergence::Report& report) {
  const std::string leader = report.ranges.empty() ? "" : run_id_of(report.ranges.front().leader);
  std::optional<SentinelView::Node> preferred;
  for (const SentinelView::Node& node : view.nodes) {
    if (node.is_serving && (node.id == leader || !preferred)) {
      preferred = node;
    }
  }
  return preferred;
}

}  // namespace

PrimaryAdvertiser::Admission PrimaryAdvertiser::review(const convergence::Report& report,
                                                       const Availability& availability,
                                                       base::SteadyTime now) {
  // A node that refuses clients must also report itself unready. Otherwise a load balancer would
  // keep sending clients to the node. During an ordered start no other node could serve them.
  KVF_CHECK(!availability.serves_nothing || !availability.why_unready.empty());
  const State before = state_;
  follow_quorum(availability.has_quorum, now);
  list_nodes(report);
  view_.has_quorum_for_all_keys = availability.has_quorum_for_all_keys;
  // Only a node with a quorum changes the primary that it advertises. To a node that is cut off,
  // all other nodes look dead. If it advertised another primary, clients that obey the latest
  // message of any Sentinel would leave the healthy primary.
  if (state_ == State::InQuorum) {
    choose_primary(report, now);
  } else {
    electing_since_.reset();
  }
  if (state_ == State::Isolated) {
    view_.primary.reset();
  }

  const bool refused = refuses_new_clients_;
  refuses_new_clients_ = state_ == State::Isolated && availability.serves_nothing;
  // When the node loses its quorum, close all client connections once, even if the node could still
  // serve them at DC_ONE. Clients that use Sentinel then move to the majority's side, and other
  // clients simply reconnect.
  const bool has_lost_quorum = before == State::Doubting && state_ == State::Isolated;
  return {.closes_present_clients = has_lost_quorum || (refuses_new_clients_ && !refused),
          .refuses_new_clients = refuses_new_clients_};
}

void PrimaryAdvertiser::follow_quorum(bool has_quorum, base::SteadyTime now) {
  if (has_quorum) {
    state_ = State::InQuorum;
    without_quorum_since_.reset();
    return;
  }
  // Measure the time without a quorum from the first check that found none, not from the last check
  // that found one. A process that was itself paused between those checks needs some time to
  // receive its peers' messages again.
  without_quorum_since_ = without_quorum_since_.value_or(now);
  if (now - *without_quorum_since_ >= kTimeWithoutQuorumMax) {
    state_ = State::Isolated;
  } else if (state_ == State::InQuorum) {
    state_ = State::Doubting;
  }
}

void PrimaryAdvertiser::list_nodes(const convergence::Report& report) {
  using convergence::Condition;
  view_.own_id = run_id_of(report.name);
  view_.nodes.clear();
  for (const convergence::MemberReport& member : report.members) {
    if (!member.is_local || member.client_ports.sentinel.port == 0 ||
        member.condition == Condition::Left) {
      continue;
    }
    view_.nodes.push_back({.id = run_id_of(member.name),
                           .ports = member.client_ports,
                           .is_self = member.is_self,
                           .is_serving = member.condition == Condition::Serving ||
                                         member.condition == Condition::Adopting});
  }
}

void PrimaryAdvertiser::choose_primary(const convergence::Report& report, base::SteadyTime now) {
  if (awaits_leader(report)) {
    electing_since_ = electing_since_.value_or(now);
  } else {
    electing_since_.reset();
  }
  // During a leader election, this node cannot know yet whether the old leader has failed or this
  // node is cut off. So the primary that Sentinel clients are given is provisional: no
  // +switch-master is published, and the primary is replaced only if it has stopped serving.
  view_.is_provisional = electing_since_ && now - *electing_since_ < kElectionTimeMax;
  if (electing_since_ && !view_.is_provisional) {
    // This node has been without a reachable leader for longer than an election takes. If the peers
    // still follow a leader, only this node's connection to the leader has failed, so count that
    // leader as serving.
    const std::string leader = run_id_of(report.ranges.front().leader);
    for (SentinelView::Node& node : view_.nodes) {
      node.is_serving = node.is_serving || node.id == leader;
    }
  }
  const auto is_serving_primary = [this](const SentinelView::Node& node) {
    return node.is_serving && view_.primary && node.id == view_.primary->id;
  };
  if (!view_.is_provisional || std::ranges::none_of(view_.nodes, is_serving_primary)) {
    view_.primary = preferred_primary(view_, report);
  }
}

}  // namespace kvferry::ring
