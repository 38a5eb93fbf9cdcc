#include "ring/engine/ranges/replica/log_report.h"

#include <algorithm>
#include <fmt/format.h>

#include "ring/engine/ranges/founding/protocol_switch.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/ranges/replica/range_logs.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {

namespace {

std::string slots_text(const PlaceSet& places) {
  std::string text;
  for (const auto& [first, last] : slots_of(places)) {
    text += fmt::format("{}{}-{}", text.empty() ? "" : ", ", first, last);
  }
  return text;
}

const RangeReplica* own_replica(const NodeContext& node, const LogDirectory& directory,
                                const RangeLogs& logs, const LogRange& range) {
  const RangeStatus* const status = directory.status_of(node.self(), range);
  return status == nullptr ? nullptr : logs.find(status->config.ballot);
}

RangeReport report_range(const NodeContext& node, const LogDirectory& directory,
                         const RangeLogs& logs, const LogRange& range) {
  using Role = RangeReplicaReport::Role;
  const RangeStatus* const led = directory.leader_status_of(range);
  RangeReport report{.name = name_of(range.range->places), .is_own = range.range->is_own};
  if (node.layout().ring().options().hash == ring::KeyHash::ClusterSlot) {
    report.slots = slots_text(range.range->places);
  }
  const RangeReplica* const own_copy = own_replica(node, directory, logs, range);
  if (const auto cause = own_copy == nullptr ? std::nullopt : own_copy->log().copy_cause()) {
    report.copy_cause = text_of(*cause).name;
  }
  std::vector<std::uint64_t> lags;
  if (led != nullptr) {
    const RangeReplica* const own = logs.find(led->config.ballot);
    report.own_entries = own == nullptr ? 0 : own->log().hard_state().position.sequence.value;
    lags = own != nullptr && led->leader == node.self() ? own->log().lags() : led->lags;
    report.term = led->term;
  }
  for (std::size_t member = 0; member < range.group.members.size(); ++member) {
    const NodeId id = range.group.members[member].id;
    const RangeStatus* const status = directory.status_of(id, range);
    RangeReplicaReport replica{.name = node.roster.find(id)->name,
                               .is_voter = range.group.is_voter(member)};
    if (led != nullptr && led->leader == id) {
      replica.role = Role::Leader;
      report.leader = replica.name;
    } else if (status != nullptr) {
      const bool follows =
          led == nullptr || (status->config.ballot == led->config.ballot && status->leader != 0);
      replica.role = status->is_current && follows ? Role::Follower : Role::Copying;
    }
    if (member < lags.size()) {
      replica.behind_entries = lags[member];
    }
    report.replicas.push_back(std::move(replica));
  }
  std::ranges::sort(report.replicas, {}, &RangeReplicaReport::name);
  return report;
}

std::string pending_handover(const NodeContext& node, const LogDirectory& directory,
                             const RangeLogs& logs) {
  for (const LogRange& range : directory.layout()->ranges) {
    const RangeReplica* const own = own_replica(node, directory, logs, range);
    if (own != nullptr && own->log().expects_leadership_transfer()) {
      return range_text(node.layout(), name_of(range.range->places)) +
             " is about to return to its preferred leader; wait a few seconds";
    }
  }
  return {};
}

void raise_lag(std::vector<SiteLag>& lags, const SiteLag& lag) {
  const auto known = std::ranges::find(lags, lag.datacenter, &SiteLag::datacenter);
  if (known == lags.end()) {
    lags.push_back(lag);
  } else {
    known->lag_ms = std::max(known->lag_ms, lag.lag_ms);
  }
}

/// Returns advice for the operator that names the first other member whose process runs, but whose
/// store is closed or refuses writes. Returns an empty string if there is no such member.
std::string advise_on_failing_store(const NodeContext& node) {
  for (const NodeId id : node.roster.others()) {
    const NodeStatus* const status = node.peers.status(id);
    if (status != nullptr && (status->condition == Condition::StoreDown || status->is_full)) {
      return "mend the store of " + node.name(id) + ", where `kvferry ring status` names the fault";
    }
  }
  return {};
}

}  // namespace

std::vector<RangeReport> report_ranges(const NodeContext& node, const LogDirectory& directory,
                                       const RangeLogs& logs) {
  std::vector<RangeReport> reports;
  for (std::size_t i = 0; directory.is_on() && i < directory.layout()->ranges.size(); ++i) {
    reports.push_back(report_range(node, directory, logs, directory.layout()->ranges[i]));
  }
  return reports;
}

std::vector<SiteLag> own_site_lags(const NodeContext& node, const LogDirectory& directory,
                                   const RangeLogs& logs) {
  std::vector<SiteLag> lags;
  for (const RangeStatus& status : directory.own_statuses()) {
    const RangeReplica* const replica = logs.find(status.config.ballot);
    if (replica == nullptr) {
      continue;
    }
    for (const log::SiteFeed& site : replica->log().sites()) {
      if (const Roster::Member* const member = node.roster.find(site.relay())) {
        raise_lag(lags, {member->entry.datacenter,
                         static_cast<std::uint64_t>(site.lag() / base::Millis(1))});
      }
    }
  }
  return lags;
}

std::vector<SiteReport> report_sites(const NodeContext& node, const LogDirectory& directory,
                                     const RangeLogs& logs) {
  std::vector<SiteLag> lags = own_site_lags(node, directory, logs);
  for (const NodeId id : node.roster.others()) {
    const NodeStatus* const status = node.peers.status(id);
    if (status != nullptr && status->placement && node.peers.is_responsive(id)) {
      std::ranges::for_each(status->placement->site_lags,
                            [&](const SiteLag& lag) { raise_lag(lags, lag); });
    }
  }
  std::vector<SiteReport> sites;
  for (const ring::Ring::Datacenter& datacenter : node.layout().datacenters()) {
    const auto lag = std::ranges::find(lags, datacenter.name, &SiteLag::datacenter);
    if (lag != lags.end()) {
      sites.push_back({datacenter.name, static_cast<double>(lag->lag_ms) / std::milli::den});
    }
  }
  return sites;
}

TransferStatus own_transfer_status(const NodeContext& node, const RangeLogs& logs) {
  constexpr std::size_t kReportedTransfersMax = 4;
  TransferStatus leader_status{.obstacle = std::string(node.transfers.obstacle())};
  for (const auto& [id, transfer] : node.transfers.all()) {
    const Roster::Member* const source = node.roster.find(transfer.source);
    if (source != nullptr && leader_status.transfers.size() < kReportedTransfersMax) {
      leader_status.transfers.push_back({node.roster.own().name, source->name,
                                         shown_key(transfer.key), transfer.value_bytes,
                                         transfer.per_mille});
    }
  }
  if (leader_status.obstacle.empty() && logs.has_follower_that(&log::Follower::is_outrun)) {
    leader_status.obstacle =
        node.name(node.self()) +
        " cannot catch up, because the writes during its copy exceed the quarter of "
        "memory_limit that a leader keeps for it; raise memory_limit on all nodes, or "
        "reduce the writes";
  }
  if (leader_status.obstacle.empty() && logs.has_follower_that(&log::Follower::is_far_behind)) {
    leader_status.obstacle = node.name(node.self()) +
                             " is far behind its leader; wait for it, and reduce the writes or "
                             "give it a faster disk if it does not catch up";
  }
  return leader_status;
}

std::string fork_obstacle(const NodeContext& node, const RangeLogs& logs) {
  const std::vector<RangeLogs::Dispute> disputes = logs.disputes();
  if (disputes.empty()) {
    return {};
  }
  const RangeLogs::Dispute& first = disputes.front();
  return fmt::format(
      "{} has two histories, one on {} and one on {}, as after a volume was put "
      "back; each may have acknowledged writes that the other lacks, and both keep their "
      "data. Run `kvferry ring force` on the node whose history should stay, which discards "
      "the writes that only the other history has",
      range_text(node.layout(), name_of(first.range->range->places)), node.name(first.node),
      node.name(first.rival));
}

std::string log_obstacle(const NodeContext& node, const LogDirectory& directory,
                         const RangeLogs& logs, const ProtocolSwitch& protocol) {
  if (!directory.is_on()) {
    const bool is_due = !directory.layout()->ranges.empty() && protocol.is_due();
    return is_due ? "the ring switches to logs once all members have compared their keys and "
                    "take writes"
                  : "";
  }
  const std::string store_advice = advise_on_failing_store(node);
  if (const std::string cause = logs.obstacle(); !cause.empty()) {
    // If some member's store is closed or refuses writes, advise the operator to fix that store
    // instead of running `kvferry ring force`. Fixing it loses no data, and `kvferry ring force`
    // could not finish without that store either.
    return cause + "; bring it back, or " +
           (store_advice.empty() ? "accept the loss of what only it has with `kvferry ring force`"
                                 : store_advice);
  }
  if (directory.ordering().stage == Ordering::Stage::Moving) {
    return {};  // A datacenter failover is under way, which the status reports elsewhere.
  }
  for (const RangeReport& range : report_ranges(node, directory, logs)) {
    if (range.leader.empty()) {
      return range_text(node.layout(), range.name) +
             " has no leader; it gets one when a majority of its replicas is up";
    }
    for (const RangeReplicaReport& replica : range.replicas) {
      if (replica.role == RangeReplicaReport::Role::Copying) {
        return replica.name + " is catching up with the leader of " +
               range_text(node.layout(), range.name) + "; " +
               (store_advice.empty() ? "wait for it" : store_advice);
      }
    }
  }
  return pending_handover(node, directory, logs);
}

}  // namespace kvferry::convergence
