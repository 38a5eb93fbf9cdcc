#include "ring/engine/ranges/log_report.h"

#include <algorithm>

#include "ring/engine/ranges/range_parts.h"

namespace kvferry::convergence {

namespace {

/// Returns the status of the owner that leads the latest term of the latest log, or null.
const RangeStatus* find_leader_status(const RangeParts& parts, const LogRange& range) {
  const RangeStatus* found = nullptr;
  std::pair<Stamp, log::Term> latest;
  for (const NodeId voter : range.voters) {
    const RangeStatus* const status = parts.logs.status_of(voter, range);
    if (status != nullptr && status->leader != 0 && parts.node.peers.is_responsive(voter)) {
      const std::pair rank(status->charter.ballot, status->term);
      found = rank > latest || (rank == latest && status->leader == voter) ? status : found;
      latest = std::max(latest, rank);
    }
  }
  return found;
}

RangeReport report_range(const RangeParts& parts, const LogRange& range) {
  using Role = RangeReplicaReport::Role;
  const RangeStatus* const led = find_leader_status(parts, range);
  RangeReport report{.name = name_of(range.range->places), .is_own = range.range->is_own};
  std::vector<std::uint64_t> lags;
  if (led != nullptr) {
    const RangeReplica* const own = parts.logs.find(led->charter.ballot);
    lags = own != nullptr && led->leader == parts.node.self() ? own->log().lags() : led->lags;
    report.term = led->term;
  }
  for (std::size_t seat = 0; seat < range.group.members.size(); ++seat) {
    const NodeId id = range.group.members[seat].id;
    const RangeStatus* const status = parts.logs.status_of(id, range);
    RangeReplicaReport replica{.name = parts.node.roster.find(id)->name,
                               .is_voter = range.group.is_voter(seat)};
    if (led != nullptr && led->leader == id) {
      replica.role = Role::Leader;
      report.leader = replica.name;
    } else if (status != nullptr) {
      const bool follows =
          led == nullptr || (status->charter.ballot == led->charter.ballot && status->leader != 0);
      replica.role = status->is_current && follows ? Role::Follower : Role::Copying;
    }
    if (seat < lags.size()) {
      replica.behind_entries = lags[seat];
    }
    report.replicas.push_back(std::move(replica));
  }
  std::ranges::sort(report.replicas, {}, &RangeReplicaReport::name);
  return report;
}

std::string pending_handover(const RangeParts& parts) {
  for (const LogRange& range : parts.logs.layout()->ranges) {
    const RangeStatus* const status = parts.logs.status_of(parts.node.self(), range);
    const RangeReplica* const own =
        status == nullptr ? nullptr : parts.logs.find(status->charter.ballot);
    if (own != nullptr && own->log().expects_handover()) {
      return "the range " + name_of(range.range->places) +
             " is about to return to its preferred leader; wait a few seconds";
    }
  }
  return {};
}

}  // namespace

std::vector<RangeReport> report_ranges(const RangeParts& parts) {
  std::vector<RangeReport> reports;
  for (std::size_t i = 0; parts.logs.is_on() && i < parts.logs.layout()->ranges.size(); ++i) {
    reports.push_back(report_range(parts, parts.logs.layout()->ranges[i]));
  }
  return reports;
}

bool has_all_leaders(const RangeParts& parts) {
  return std::ranges::all_of(parts.logs.layout()->ranges, [&](const LogRange& range) {
    return find_leader_status(parts, range) != nullptr;
  });
}

bool is_copying(const RangeParts& parts, NodeId id) {
  // This spares a search of all ranges for each member.
  const Status* const peer = parts.node.peers.status(id);
  if (id != parts.node.self() &&
      (peer == nullptr || !peer->log ||
       std::ranges::all_of(peer->log->ranges, &RangeStatus::is_current))) {
    return false;
  }
  return parts.logs.is_on() &&
         std::ranges::any_of(parts.logs.layout()->ranges, [&](const LogRange& range) {
           const RangeStatus* const status =
               range.range->find(id) == nullptr ? nullptr : parts.logs.status_of(id, range);
           return status != nullptr && !status->is_current && status->leader != 0;
         });
}

std::string log_obstacle(const RangeParts& parts) {
  if (!parts.logs.is_on()) {
    const bool is_due = !parts.logs.layout()->ranges.empty() && parts.protocol.is_offered_by_all();
    return is_due ? "the ring switches to protocol 2 once all members have compared their keys and "
                    "take writes"
                  : "";
  }
  if (const std::string cause = parts.logs.obstacle(); !cause.empty()) {
    return cause + "; bring it back, or accept the loss of what only it has with `force`";
  }
  if (parts.failover.ordering().stage == Ordering::Stage::Moving) {
    return {};  // The report names the failover instead.
  }
  for (const RangeReport& range : report_ranges(parts)) {
    if (range.leader.empty()) {
      return "the range " + range.name +
             " has no leader; it gets one when a majority of its replicas is up";
    }
    for (const RangeReplicaReport& replica : range.replicas) {
      if (replica.role == RangeReplicaReport::Role::Copying) {
        return replica.name + " is catching up with the leader of the range " + range.name +
               "; wait for it";
      }
    }
  }
  return pending_handover(parts);
}

}  // namespace kvferry::convergence
