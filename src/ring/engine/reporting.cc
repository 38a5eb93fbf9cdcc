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
  return std::max(0.0, static_cast<double>(node.clock.unix_ms() - stamp.unix_ms())) /
         kMillisPerSecond;
}

Condition shown_condition_of(const Node& node) {
  switch (node.members.role()) {
    case members::Role::Foreign:
      return Condition::Foreign;
    case members::Role::Replaced:
      return Condition::Replaced;
    case members::Role::Unconfirmed:
      return node.membership.is_overdue() ? Condition::Proposed : Condition::Starting;
    case members::Role::Outside:
      return node.members.is_listed() ? condition_of(node) : Condition::Proposed;
    case members::Role::Member:
      break;
  }
  return condition_of(node);
}

MemberReport report_member(const Node& node, NodeId id, const Roster::Member& member) {
  MemberReport report{.name = member.name,
                      .address = member.address,
                      .is_self = id == node.self(),
                      .hint_bytes = node.hints.bytes(member.name),
                      .refuses_writes = node.peers.refuses_writes(id)};
  const Peer* const peer = node.peers.find(id);
  if (report.is_self) {
    report.condition = shown_condition_of(node);
    report.behind_seconds = age_seconds(node, node.state.get().synced);
    report.records = node.records.count();
    return report;
  }
  if (const Status* const status = node.peers.status(id)) {
    report.condition = status->condition;
    report.records = status->records;
  } else if (peer != nullptr && peer->link == LinkState::Incapable) {
    report.condition = Condition::Off;
  } else if (!node.members.is_excluded()) {
    report.condition = node.members.notices().condition_at(id);
  }
  if (member.entry.standing == Standing::Left) {
    report.condition = Condition::Left;
  } else if (peer != nullptr) {
    report.behind_seconds = age_seconds(node, peer->last_synced);
    if (report.behind_seconds && node.status_schedule.is_distant(id) && node.peers.is_up(id)) {
      // A member is not behind merely because this node has not asked it lately.
      const std::chrono::duration<double> unasked = node.environment.now() - peer->heard_at;
      report.behind_seconds = std::max(0.0, *report.behind_seconds - unasked.count());
    }
    const std::int64_t own = node.clock.base_of(node.environment.unix_ms());
    report.clock_offset_seconds =
        static_cast<double>(peer->clock_base_ms.value_or(own) - own) / kMillisPerSecond;
  }
  if (std::ranges::count(node.layout().partners(), id) != 0) {
    const std::chrono::duration<double> age =
        node.environment.now() - node.anti_entropy.synced_at(id);
    report.synced_age_seconds = age.count();
  }
  return report;
}

ring::ReplicaHealth health_of(const Node& node, NodeId id, std::uint32_t rack_count) {
  const bool is_self = id == node.self();
  const Status* const status = node.peers.in_step(id);
  if (is_self ? !node.state.is_ready() : status == nullptr || !node.peers.is_responsive(id)) {
    return ring::ReplicaHealth::Missing;
  }
  const NodeState& state = is_self ? node.state.get() : status->state;
  if ((state.complete != state.owned || is_copying(node, id)) &&
      rack_count > kPullBeforeUseRacksMax) {
    return ring::ReplicaHealth::Missing;
  }
  return node.peers.refuses_writes(id) ? ring::ReplicaHealth::ReadOnly
                                       : ring::ReplicaHealth::Working;
}

std::vector<ring::ReplicaCount> replicas_of(const Node& node) {
  if (node.state.get().phase < Phase::Switched) {
    return {};
  }
  const ring::Ring& members = node.layout().ring();
  std::vector<ring::ReplicaHealth> health;
  for (std::uint32_t i = 0; i < members.nodes().size(); ++i) {
    const std::uint32_t datacenter = members.racks()[members.rack_of(i)].datacenter;
    health.push_back(
        health_of(node, id_of(members.nodes()[i]), node.layout().rack_count(datacenter)));
  }
  return ring::count_replicas(members, health);
}

/// Names a member that reports that it serves, but that the ring cannot count on.
std::string peer_obstacle(const Node& node) {
  for (const NodeId id : node.roster.others()) {
    const Status* const status = node.peers.status(id);
    if (status == nullptr || status->condition != Condition::Serving) {
      continue;
    }
    if (!node.peers.is_responsive(id)) {
      return node.name(id) + " has stopped answering; check its machine and the network";
    }
    if (status->is_stopping) {
      return node.name(id) + " is starting or stopping; wait for it";
    }
    if (node.peers.in_step(id) == nullptr) {
      return node.name(id) + " has not caught up with a flush or a change of members; wait for it";
    }
  }
  return {};
}

std::string ordering_obstacle(const Node& node) {
  const std::string& name = node.failover.ordering().datacenter;
  const auto datacenters = node.layout().datacenters();
  if (name.empty() && datacenters.size() > 1) {
    return "updates fail because the ring has several datacenters; set ordering_datacenter on all "
           "nodes";
  }
  std::vector<std::string> names = {name};
  for (const ring::BucketType& bucket : node.buckets.all()) {
    names.push_back(bucket.ordering_datacenter);
  }
  for (const std::string& one : names) {
    if (!one.empty() && one != ring::kLocalOrdering &&
        std::ranges::count(datacenters, one, &ring::Ring::Datacenter::name) == 0) {
      return "updates fail because the ordering_datacenter " + one + " has no member";
    }
  }
  return node.failover.obstacle();
}

OrderingReport report_ordering(const Node& node) {
  const Ordering& ordering = node.failover.ordering();
  OrderingReport report{.datacenter = ordering.datacenter,
                        .in_file = node.settings.options.ordering_datacenter,
                        .failovers = ordering.generation,
                        .is_moving = ordering.stage == Ordering::Stage::Moving,
                        .is_fenced = node.fence.is_fenced()};
  if (ordering.stage != Ordering::Stage::Complete) {
    report.without = ordering.abandoned;
  }
  return report;
}

std::string obstacle_of(const Node& node, Condition condition) {
  // It goes first, because the advice to use `force` is wrong for a member that only needs repair.
  if (std::string cause = node.members.notices().obstacle();
      !cause.empty() && condition != Condition::Starting && condition != Condition::StoreDown) {
    return cause;
  }
  if (condition == Condition::StoreDown) {
    return "the store cannot be used: " + node.state.closed_reason();
  }
  // The advice to use `force` is wrong for a node that its peers do not know.
  const bool is_held_up = node.membership.is_undecided() ||
                          (condition == Condition::Recovering && !node.recovery.obstacle().empty());
  if (is_held_up && !node.membership.disagreement().empty()) {
    return node.membership.disagreement();
  }
  if (node.membership.is_undecided()) {
    return node.membership.obstacle() +
           "; requests fail meanwhile, unless you declare the ring new with `kvferry ring force`, "
           "which can lose writes if a missing member has data";
  }
  if (node.state.get().phase < Phase::Enforced) {
    return node.membership.obstacle();
  }
  if (condition == Condition::Recovering && !node.recovery.obstacle().empty()) {
    return node.recovery.obstacle() +
           "; bring it back, or accept the loss of what only it has with `kvferry ring force`";
  }
  const std::string& scan_refusal = node.state.figures().scan_refusal;
  const bool needs_scan =
      condition == Condition::Adopting
          ? node.recovery.may_have_unversioned_keys()
          : condition == Condition::Recovering && node.recovery.has_failed_scan();
  if (needs_scan && !scan_refusal.empty()) {
    return "the node must look for keys without a version, but " + scan_refusal;
  }
  if (node.puller.unrepairable_count() != 0) {
    return "some keys cannot be copied to this node; its log names them";
  }
  if (condition == Condition::Left) {
    return {};
  }
  if (node.roster.has_left()) {
    return "the keys are handed over, but some member has not yet learned that this node has left";
  }
  if (!node.handover.obstacle().empty()) {
    return node.handover.obstacle();
  }
  std::string cause = node.fence.is_fenced() ? node.fence.obstacle() : ordering_obstacle(node);
  if (cause.empty() && condition == Condition::Serving && node.members.list().exists()) {
    cause = node.membership.disagreement();
  }
  for (const auto find : {peer_obstacle, log_obstacle}) {
    cause = cause.empty() && condition == Condition::Serving ? find(node) : cause;
  }
  return cause;
}

}  // namespace

Condition condition_of(const Node& node) {
  const NodeState& state = node.state.get();
  const Standing standing = node.roster.own().entry.standing;
  if (node.state.is_closed()) {
    return Condition::StoreDown;
  }
  const bool is_starting = state.phase == Phase::Starting && !node.membership.is_undecided();
  if (is_starting || node.state.is_unknown()) {
    return Condition::Starting;
  }
  if (state.phase < Phase::Enforced) {
    return Condition::Waiting;
  }
  if (standing != Standing::Member) {
    const bool has_left = standing == Standing::Left && node.membership.is_departure_known();
    return has_left ? Condition::Left : Condition::Leaving;
  }
  if (state.complete != state.owned || (node.logs.is_on() && node.logs.is_catching_up())) {
    return Condition::Recovering;
  }
  return state.has_adopted ? Condition::Serving : Condition::Adopting;
}

Routing routing_of(const Node& node) {
  // Rounding keeps the jitter of each measurement from counting as a change.
  constexpr std::int64_t kCorrectionStepMs = 100;
  Routing routing{
      // Even a request at DC_ONE must not touch a store that the first answers show to be foreign.
      .phase = node.members.is_verifying() ? Phase::Starting : node.state.get().phase,
      .refuses_requests = node.membership.is_undecided(),
      .directory = node.members.directory(),
      .is_excluded = node.members.role() >= members::Role::Replaced,
      .is_store_ready = node.state.is_ready() && !node.members.is_excluded(),
      .clock_correction_ms = node.clock.correction_ms() / kCorrectionStepMs * kCorrectionStepMs};
  for (const auto& [id, member] : node.roster.all()) {
    const Status* const status = node.peers.in_step(id);
    const bool is_whole = id == node.self()
                              ? node.state.is_whole() && !node.members.is_excluded()
                              : status != nullptr && status->state.complete == status->state.owned;
    if (!is_whole || is_copying(node, id) || node.peers.refuses_writes(id) ||
        member.entry.standing != Standing::Member) {
      routing.incomplete.push_back(id);
    }
    if (member.entry.standing != Standing::Left) {
      routing.members_sum += id;
    }
  }
  routing.databases = common_databases(node);
  if (node.logs.is_on()) {
    const std::uint32_t datacenter = node.logs.layout()->datacenter;
    routing.log_datacenter = node.layout().datacenters()[datacenter].name;
    routing.is_in_log_datacenter = node.logs.layout()->is_local;
    for (const ring::BucketType& bucket : node.buckets.all()) {
      if (node.dispatcher.is_unlogged(bucket)) {
        routing.unlogged_buckets.push_back(bucket.name);
      }
    }
  }
  return routing;
}

std::vector<MemberReport> report_members(const Node& node) {
  const MemberList& list = node.members.list();
  std::vector<MemberReport> members;
  for (const auto& [id, member] : node.roster.all()) {
    if (!list.exists() || list.find(id) != nullptr || id == node.self()) {
      members.push_back(report_member(node, id, member));
    }
  }
  std::ranges::sort(members, {}, &MemberReport::name);
  return members;
}

Report report_of(const Node& node) {
  const Condition condition = shown_condition_of(node);
  const ListVersion& version = node.members.list().version;
  Report report{.name = node.roster.own().name,
                .condition = condition,
                .blocked_by = obstacle_of(node, condition),
                .members = report_members(node),
                .ring_id = version.ring_id == 0 ? "" : fmt::format("{:016x}", version.ring_id),
                .generation = version.generation,
                .notices = node.members.notices().all(),
                .records = node.records.count(),
                .tombstones = node.sweeper.tombstone_count(),
                .unrepairable_keys = node.puller.unrepairable_count(),
                .horizon_age_seconds = age_seconds(node, node.state.get().horizon),
                .repairs_reads = node.hint_sender.repairs_reads(),
                .repair = node.anti_entropy.progress(),
                .recovery = node.recovery.progress(),
                .scrub = node.scrubber.progress(),
                .handover = node.handover.progress(),
                .counters = node.counters,
                .hints = node.hints.counters(),
                .store = node.state.figures(),
                .ordering = report_ordering(node)};
  if (node.replica.is_full() && report.store.write_refusal.empty()) {
    report.store.write_refusal = "it has just rejected a write; check its memory and size limits";
  }
  report.refuses_requests = node.membership.is_undecided() || node.members.is_excluded();
  report.replicas = replicas_of(node);
  report.protocol = node.logs.is_on() ? kLogProtocol : 1;
  report.ranges = report_ranges(node);
  return report;
}

}  // namespace kvferry::convergence
