#include "ring/engine/reporting.h"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>

#include "ring/engine/keyspace/ring_walk.h"
#include "ring/engine/node.h"
#include "ring/engine/ranges/log_report.h"

namespace kvferry::convergence {
namespace {

constexpr double kMillisPerSecond = 1e3;

std::optional<double> age_seconds(const Node& node, const Stamp& stamp) {
  if (stamp.is_zero()) {
    return std::nullopt;
  }
  return std::max(0.0, static_cast<double>(node.shared.clock.unix_ms() - stamp.unix_ms())) /
         kMillisPerSecond;
}

Condition shown_condition_of(const Node& node) {
  switch (node.shared.members.role()) {
    case members::Role::Foreign:
      return Condition::Foreign;
    case members::Role::Replaced:
      return Condition::Replaced;
    case members::Role::Unconfirmed:
      return node.shared.status_exchange.is_overdue() ? Condition::Proposed : Condition::Starting;
    case members::Role::Outside:
      return node.shared.members.is_listed() ? condition_of(node) : Condition::Proposed;
    case members::Role::Member:
      break;
  }
  // The node holds its clients' requests until it has verified its place.
  const Condition condition = condition_of(node);
  return condition == Condition::Serving && node.shared.members.is_verifying() ? Condition::Starting
                                                                               : condition;
}

MemberReport report_member(const Node& node, NodeId id, const Roster::Member& member) {
  MemberReport report{
      .name = member.name,
      .address = member.address,
      .is_self = id == node.shared.self(),
      .hint_bytes = node.shared.hints.bytes(member.name),
      .refuses_writes = node.shared.peers.refuses_writes(id),
      .is_local = member.entry.datacenter == node.shared.roster.own().entry.datacenter,
      .client_ports = node.shared.members.client_ports_of(id)};
  const Peer* const peer = node.shared.peers.find(id);
  if (report.is_self) {
    report.condition = shown_condition_of(node);
    report.behind_seconds = age_seconds(node, node.shared.state.get().synced);
    report.records = node.shared.records.count();
    return report;
  }
  if (const Status* const status = node.shared.peers.status(id)) {
    report.condition = status->condition;
    report.records = status->records;
  } else if (peer != nullptr && peer->link == LinkState::Incapable) {
    report.condition = Condition::Off;
  } else if (!node.shared.members.is_excluded()) {
    report.condition = node.shared.members.notices().condition_at(id);
  }
  if (member.entry.standing == Standing::Left) {
    report.condition = Condition::Left;
  } else if (peer != nullptr) {
    report.behind_seconds = age_seconds(node, peer->last_synced);
    if (report.behind_seconds && node.shared.status_schedule.is_distant(id) &&
        node.shared.peers.is_up(id)) {
      // A member is not behind merely because this node has not asked it lately.
      const std::chrono::duration<double> unasked = node.shared.environment.now() - peer->heard_at;
      report.behind_seconds = std::max(0.0, *report.behind_seconds - unasked.count());
    }
    const std::int64_t own = node.shared.clock.base_of(node.shared.environment.unix_ms());
    report.clock_offset_seconds =
        static_cast<double>(peer->clock_base_ms.value_or(own) - own) / kMillisPerSecond;
  }
  if (std::ranges::count(node.shared.layout().partners(), id) != 0) {
    const std::chrono::duration<double> age =
        node.shared.environment.now() - node.repair.anti_entropy.synced_at(id);
    report.synced_age_seconds = age.count();
  }
  return report;
}

/// Whether the peers answer this node, but can no longer send it anything. The messages of a log
/// travel on their sender's connections, so no request of this node gets an answer then. A node
/// that was never reachable forwards its requests instead.
bool has_become_unreachable(const Node& node) {
  if (!node.ranges.logs.is_on() || !node.ranges.transport.is_reachable()) {
    return false;
  }
  // In a large ring, peers also pass on that some other member cannot reach this node.
  for (const LogRange& range : node.ranges.logs.layout()->ranges) {
    const RangeStatus* const own =
        range.range->is_own ? node.ranges.logs.status_of(node.shared.self(), range) : nullptr;
    if (own != nullptr && own->leader != 0) {
      return false;
    }
  }
  bool is_reported = false;
  for (const NodeId id : node.shared.roster.others()) {
    const Status* const status = node.shared.peers.status(id);
    if (status == nullptr || !status->log || !node.shared.peers.is_responsive(id)) {
      continue;
    }
    if (std::ranges::count(status->log->unreached, node.shared.self()) == 0) {
      return false;  // That peer relays the messages of the others.
    }
    is_reported = true;
  }
  return is_reported;
}

ring::ReplicaHealth health_of(const Node& node, NodeId id, std::uint32_t rack_count) {
  const bool is_self = id == node.shared.self();
  const Status* const status = node.shared.peers.in_step(id);
  if (is_self ? !node.shared.state.is_ready()
              : status == nullptr || !node.shared.peers.is_responsive(id)) {
    return ring::ReplicaHealth::Missing;
  }
  const NodeState& state = is_self ? node.shared.state.get() : status->state;
  if ((state.complete != state.owned || is_copying(node.ranges, id)) &&
      rack_count > kPullBeforeUseRacksMax) {
    return ring::ReplicaHealth::Missing;
  }
  return node.shared.peers.refuses_writes(id) ? ring::ReplicaHealth::ReadOnly
                                              : ring::ReplicaHealth::Working;
}

std::vector<ring::ReplicaCount> replicas_of(const Node& node) {
  if (node.shared.state.get().phase < Phase::Switched) {
    return {};
  }
  const ring::Ring& members = node.shared.layout().ring();
  const bool is_unreachable = has_become_unreachable(node);
  std::vector<ring::ReplicaHealth> health;
  for (std::uint32_t i = 0; i < members.nodes().size(); ++i) {
    const std::uint32_t datacenter = members.racks()[members.rack_of(i)].datacenter;
    const NodeId id = id_of(members.nodes()[i]);
    health.push_back(is_unreachable && id != node.shared.self()
                         ? ring::ReplicaHealth::Missing
                         : health_of(node, id, node.shared.layout().rack_count(datacenter)));
  }
  return ring::count_replicas(members, health);
}

/// Names a member that reports that it serves, but that the ring cannot count on.
std::string peer_obstacle(const Node& node) {
  for (const NodeId id : node.shared.roster.others()) {
    const Status* const status = node.shared.peers.status(id);
    if (status == nullptr || status->condition != Condition::Serving) {
      continue;
    }
    if (!node.shared.peers.is_responsive(id)) {
      return node.shared.name(id) + " has stopped answering; check its machine and the network";
    }
    if (status->is_stopping) {
      return node.shared.name(id) + " is starting or stopping; wait for it";
    }
    if (node.shared.peers.in_step(id) == nullptr) {
      return node.shared.name(id) +
             " has not caught up with a flush or a change of members; wait for it";
    }
  }
  return {};
}

std::string ordering_obstacle(const Node& node) {
  const std::string& name = node.ranges.failover.ordering().datacenter;
  const auto datacenters = node.shared.layout().datacenters();
  if (name.empty() && datacenters.size() > 1) {
    return "updates fail because the ring has several datacenters; set ordering_datacenter on all "
           "nodes";
  }
  std::vector<std::string> names = {name};
  for (const ring::BucketType& bucket : node.shared.buckets.all()) {
    names.push_back(bucket.ordering_datacenter);
  }
  for (const std::string& one : names) {
    if (!one.empty() && one != ring::kLocalOrdering &&
        std::ranges::count(datacenters, one, &ring::Ring::Datacenter::name) == 0) {
      return "updates fail because the ordering_datacenter " + one + " has no member";
    }
  }
  return node.ranges.failover.obstacle();
}

OrderingReport report_ordering(const Node& node) {
  const Ordering& ordering = node.ranges.failover.ordering();
  OrderingReport report{.datacenter = ordering.datacenter,
                        .in_file = node.shared.settings.options.ordering_datacenter,
                        .failovers = ordering.generation,
                        .is_moving = ordering.stage == Ordering::Stage::Moving,
                        .is_fenced = node.ranges.fence.is_fenced()};
  if (ordering.stage != Ordering::Stage::Complete) {
    report.without = ordering.abandoned;
  }
  return report;
}

std::string obstacle_of(const Node& node, Condition condition) {
  // It goes first, because the advice to use `force` is wrong for a member that only needs repair.
  if (std::string cause = node.shared.members.notices().obstacle();
      !cause.empty() && condition != Condition::Starting && condition != Condition::StoreDown) {
    return cause;
  }
  if (condition == Condition::StoreDown) {
    return "the store cannot be used: " + node.shared.state.closed_reason();
  }
  if (has_become_unreachable(node)) {
    return "no other node can connect to this one; check that its firewall admits them to "
           "dyn_listen";
  }
  // The advice to use `force` is wrong for a node that its peers do not know.
  const bool is_held_up =
      node.shared.phases.is_undecided() ||
      (condition == Condition::Recovering && !node.repair.recovery.obstacle().empty());
  if (is_held_up && !node.shared.phases.disagreement().empty()) {
    return node.shared.phases.disagreement();
  }
  if (node.shared.phases.is_undecided()) {
    return node.shared.phases.obstacle() +
           "; start it, because requests fail until this node has reached a serving member or all "
           "members";
  }
  if (node.shared.state.get().phase < Phase::Enforced) {
    return node.shared.phases.obstacle();
  }
  if (condition == Condition::Recovering && !node.repair.recovery.obstacle().empty()) {
    return node.repair.recovery.obstacle() +
           "; bring it back, or accept the loss of what only it has with `kvferry ring force`";
  }
  const std::string& scan_refusal = node.shared.state.figures().scan_refusal;
  const bool needs_scan =
      condition == Condition::Adopting
          ? node.repair.recovery.may_have_unversioned_keys()
          : condition == Condition::Recovering && node.repair.recovery.has_failed_scan();
  if (needs_scan && !scan_refusal.empty()) {
    return "the node must look for keys without a version, but " + scan_refusal;
  }
  if (node.repair.puller.unrepairable_count() != 0) {
    return "some keys cannot be copied to this node; its log names them";
  }
  if (condition == Condition::Left) {
    return {};
  }
  if (node.shared.roster.has_left()) {
    return "the keys are handed over, but some member has not yet learned that this node has left";
  }
  if (!node.repair.handover.obstacle().empty()) {
    return node.repair.handover.obstacle();
  }
  std::string cause =
      node.ranges.fence.is_fenced() ? node.ranges.fence.obstacle() : ordering_obstacle(node);
  if (cause.empty() && condition == Condition::Serving && node.shared.members.list().exists()) {
    cause = node.shared.phases.disagreement();
  }
  if (!cause.empty() || condition != Condition::Serving) {
    return cause;
  }
  cause = peer_obstacle(node);
  return cause.empty() ? log_obstacle(node.ranges) : cause;
}

}  // namespace

Condition condition_of(const Node& node) {
  const NodeState& state = node.shared.state.get();
  const Standing standing = node.shared.roster.own().entry.standing;
  if (node.shared.state.is_closed()) {
    return Condition::StoreDown;
  }
  const bool is_starting = state.phase == Phase::Starting && !node.shared.phases.is_undecided();
  if (is_starting || node.shared.state.is_unknown()) {
    return Condition::Starting;
  }
  if (state.phase < Phase::Enforced) {
    return Condition::Waiting;
  }
  if (standing != Standing::Member) {
    const bool has_left =
        standing == Standing::Left && node.shared.status_exchange.is_departure_known();
    return has_left ? Condition::Left : Condition::Leaving;
  }
  if (state.complete != state.owned ||
      (node.ranges.logs.is_on() && node.ranges.logs.is_catching_up())) {
    return Condition::Recovering;
  }
  return state.has_adopted ? Condition::Serving : Condition::Adopting;
}

Routing routing_of(const Node& node) {
  // Rounding keeps the jitter of each measurement from counting as a change.
  constexpr std::int64_t kCorrectionStepMs = 100;
  Routing routing{
      // Even a request at DC_ONE must not touch a store that the first answers show to be foreign.
      .phase = node.shared.members.is_verifying() ? Phase::Starting : node.shared.state.get().phase,
      .refuses_requests = node.shared.phases.is_undecided(),
      .directory = node.shared.members.directory(),
      .is_excluded = node.shared.members.role() >= members::Role::Replaced,
      .is_store_ready = node.shared.state.is_ready() && !node.shared.members.is_excluded(),
      .is_up_to_date = node.shared.state.is_whole() && !node.shared.members.is_excluded() &&
                       node.ranges.logs.is_on() && node.ranges.logs.is_up_to_date(),
      .has_member_list = node.shared.members.list().exists(),
      .clock_correction_ms =
          node.shared.clock.correction_ms() / kCorrectionStepMs * kCorrectionStepMs};
  for (const auto& [id, member] : node.shared.roster.all()) {
    const Status* const status = node.shared.peers.in_step(id);
    const bool is_whole = id == node.shared.self()
                              ? node.shared.state.is_whole() && !node.shared.members.is_excluded()
                              : status != nullptr && status->state.complete == status->state.owned;
    if (!is_whole || is_copying(node.ranges, id) || node.shared.peers.refuses_writes(id) ||
        member.entry.standing != Standing::Member) {
      routing.incomplete.push_back(id);
    }
    if (member.entry.standing != Standing::Left) {
      routing.members_sum += id;
    }
  }
  routing.databases = common_databases(node.ranges);
  if (node.ranges.logs.is_on()) {
    const std::uint32_t datacenter = node.ranges.logs.layout()->datacenter;
    routing.log_datacenter = node.shared.layout().datacenters()[datacenter].name;
    routing.is_in_log_datacenter = node.ranges.logs.layout()->is_local;
    for (const ring::BucketType& bucket : node.shared.buckets.all()) {
      if (node.ranges.dispatcher.is_unlogged(bucket)) {
        routing.unlogged_buckets.push_back(bucket.name);
      }
    }
  }
  return routing;
}

std::vector<MemberReport> report_members(const Node& node) {
  const MemberList& list = node.shared.members.list();
  std::vector<MemberReport> members;
  for (const auto& [id, member] : node.shared.roster.all()) {
    if (!list.exists() || list.find(id) != nullptr || id == node.shared.self()) {
      members.push_back(report_member(node, id, member));
    }
  }
  std::ranges::sort(members, {}, &MemberReport::name);
  return members;
}

Report report_of(const Node& node) {
  const Condition condition = shown_condition_of(node);
  const ListVersion& version = node.shared.members.list().version;
  Report report{.name = node.shared.roster.own().name,
                .condition = condition,
                .blocked_by = obstacle_of(node, condition),
                .members = report_members(node),
                .ring_id = version.ring_id == 0 ? "" : fmt::format("{:016x}", version.ring_id),
                .generation = version.generation,
                .notices = node.shared.members.notices().all(),
                .records = node.shared.records.count(),
                .tombstones = node.repair.sweeper.tombstone_count(),
                .unrepairable_keys = node.repair.puller.unrepairable_count(),
                .horizon_age_seconds = age_seconds(node, node.shared.state.get().horizon),
                .repairs_reads = node.repair.hint_sender.repairs_reads(),
                .repair = node.repair.anti_entropy.progress(),
                .recovery = node.repair.recovery.progress(),
                .scrub = node.paxos.scrubber.progress(),
                .handover = node.repair.handover.progress(),
                .counters = node.shared.counters,
                .hints = node.shared.hints.counters(),
                .store = node.shared.state.figures(),
                .ordering = report_ordering(node)};
  if (node.shared.state.is_full() && report.store.write_refusal.empty()) {
    report.store.write_refusal = "it has just rejected a write; check its memory and size limits";
  }
  report.refuses_requests = node.shared.phases.is_undecided() || node.shared.members.is_excluded();
  report.replicas = replicas_of(node);
  report.protocol = node.ranges.logs.is_on() ? kLogProtocol : 1;
  report.ranges = report_ranges(node.ranges);
  return report;
}

}  // namespace kvferry::convergence
