#include "ring/engine/reporting.h"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>

#include "ring/engine/force.h"
#include "ring/engine/keyspace/cluster_primaries.h"
#include "ring/engine/node.h"
#include "ring/engine/quorum_advice.h"
#include "ring/engine/ranges/replica/log_report.h"
#include "ring/engine/readiness_report.h"
#include "ring/engine/setting_notices.h"

namespace kvferry::convergence {
namespace {

constexpr double kMillisPerSecond = 1e3;

std::optional<double> age_seconds(const Node& node, const Stamp& stamp) {
  if (stamp.is_zero()) {
    return std::nullopt;
  }
  return std::max(0.0, static_cast<double>(node.context.clock.unix_ms() - stamp.unix_ms())) /
         kMillisPerSecond;
}

Condition shown_condition_of(const Node& node) {
  switch (node.context.members.role()) {
    case members::Role::Foreign:
      return Condition::Foreign;
    case members::Role::Replaced:
      return Condition::Replaced;
    case members::Role::Unconfirmed:
      return node.context.is_overdue() ? Condition::Proposed : Condition::Starting;
    case members::Role::Outside:
      return node.context.members.is_listed() ? node.condition() : Condition::Proposed;
    case members::Role::Member:
      break;
  }
  const Condition condition = node.condition();
  if (condition == Condition::Serving && node.departure.id() != 0) {
    return Condition::Leaving;
  }
  // Report Starting while the node holds its clients' requests. It does so until the peers' first
  // answers show that it belongs to this ring and has not been replaced.
  return condition == Condition::Serving && node.context.members.is_verifying()
             ? Condition::Starting
             : condition;
}

std::string_view exclusion_of(const Node& node) {
  switch (shown_condition_of(node)) {
    case Condition::Foreign:
      return "its store and its seeds belong to different rings";
    case Condition::Replaced:
      return "another host has replaced it";
    default:
      break;
  }
  if (node.context.members.role() != members::Role::Unconfirmed) {
    return {};
  }
  if (!node.context.members.list().exists()) {
    return "its seeds name no other member";
  }
  // Give the members some time, because they normally connect to a node soon after its start.
  return node.context.is_overdue() ? "the members have not reached it at its listed address" : "";
}

MemberReport report_member(const Node& node, NodeId id, const Roster::Member& member) {
  MemberReport report{
      .name = member.name,
      .address = member.address,
      .is_self = id == node.context.self(),
      .hint_bytes = node.context.hints.bytes(member.name),
      .refuses_writes = node.context.peers.refuses_writes(id),
      .tokens = tokens_of(member.entry),
      .is_local = member.entry.datacenter == node.context.roster.own().entry.datacenter,
      .client_ports = node.context.members.client_ports_of(id)};
  const Peer* const peer = node.context.peers.find(id);
  if (report.is_self) {
    report.condition = shown_condition_of(node);
    report.behind_seconds = age_seconds(node, node.context.state.get().synced);
    report.records = node.context.records.count();
    report.load = node.loads.own();
    report.avoids_clients = node.status_exchange.avoids_leading();
    return report;
  }
  if (const NodeStatus* const status = node.context.peers.status(id)) {
    const bool plans_to_leave = status->condition == Condition::Serving && status->placement &&
                                status->placement->departure != 0;
    report.condition = plans_to_leave ? Condition::Leaving : status->condition;
    report.records = status->records;
    report.load = status->load ? std::optional(status->load->load) : std::nullopt;
    report.avoids_clients = status->is_stopping;
  } else if (peer != nullptr && peer->link == LinkState::Incapable) {
    report.condition = Condition::Off;
  } else if (has_other_settings(node.context, id)) {
    report.condition = Condition::Mismatched;
  } else if (!node.context.members.is_excluded()) {
    report.condition = node.context.members.notices().condition_at(id);
  }
  if (member.entry.member_state == MemberState::Left) {
    report.condition = Condition::Left;
  } else if (peer != nullptr) {
    report.behind_seconds = age_seconds(node, peer->last_synced);
    if (report.behind_seconds && node.context.status_schedule.is_distant(id) &&
        node.context.peers.is_up(id)) {
      // `behind_seconds` is the time since the member last completed a repair, as far as its last
      // status message shows. In a large ring this node polls the member only rarely, so subtract
      // the age of that message, or the member would look further behind than it is.
      const std::chrono::duration<double> unasked = node.context.environment.now() - peer->heard_at;
      report.behind_seconds = std::max(0.0, *report.behind_seconds - unasked.count());
    }
    const std::int64_t own = node.context.clock.base_of(node.context.environment.unix_ms());
    report.clock_offset_seconds =
        static_cast<double>(peer->clock_base_ms.value_or(own) - own) / kMillisPerSecond;
  }
  if (std::ranges::count(node.context.layout().partners(), id) != 0) {
    const std::chrono::duration<double> age =
        node.context.environment.now() - node.anti_entropy.synced_at(id);
    report.synced_age_seconds = age.count();
  }
  return report;
}

/// Whether the peers answer this node's requests, but have lost the ability to connect to it. The
/// messages of a log travel on their sender's connections, so this node then receives no reply from
/// any leader. A node that the peers could never reach does not count, because it forwards its
/// requests instead.
bool has_become_unreachable(const Node& node) {
  if (!node.directory.is_on() || !node.transport.is_reachable()) {
    return false;
  }
  // If this node knows the leader of one of its ranges, that leader can connect to it. Trust that
  // over the lists of unreachable nodes in the peers' status messages, because in a large ring a
  // peer also lists this node if only some third member cannot reach it.
  for (const LogRange& range : node.directory.layout()->ranges) {
    const RangeStatus* const own =
        range.range->is_own ? node.directory.status_of(node.context.self(), range) : nullptr;
    if (own != nullptr && own->leader != 0) {
      return false;
    }
  }
  bool is_reported = false;
  for (const NodeId id : node.context.roster.others()) {
    const NodeStatus* const status = node.context.peers.status(id);
    if (status == nullptr || !status->log || !node.context.peers.is_responsive(id)) {
      continue;
    }
    if (std::ranges::count(status->log->unreached, node.context.self()) == 0) {
      // This peer can reach this node, and relays the messages of the other peers.
      return false;
    }
    is_reported = true;
  }
  return is_reported;
}

ring::ReplicaHealth health_of(const Node& node, NodeId id, std::uint32_t rack_count) {
  const bool is_self = id == node.context.self();
  const NodeStatus* const status = node.context.peers.in_step(id);
  if (is_self ? !node.context.state.is_ready()
              : status == nullptr || !node.context.peers.is_responsive(id)) {
    return ring::ReplicaHealth::Missing;
  }
  const NodeState& state = is_self ? node.context.state.get() : status->state;
  const bool is_whole = is_self ? node.context.state.is_whole() : state.complete == state.owned;
  const bool is_mixture = node.directory.is_copying(id) && !node.directory.is_only_behind(id);
  if ((!is_whole || is_mixture) && rack_count > kPullBeforeUseRacksMax) {
    return ring::ReplicaHealth::Missing;
  }
  return node.context.peers.refuses_writes(id) ? ring::ReplicaHealth::ReadOnly
                                               : ring::ReplicaHealth::Working;
}

std::vector<ring::ReplicaCount> replicas_of(const Node& node) {
  if (node.context.state.get().phase < Phase::Switched) {
    return {};
  }
  const ring::Ring& members = node.context.layout().ring();
  const bool is_unreachable = has_become_unreachable(node);
  std::vector<ring::ReplicaHealth> health;
  for (std::uint32_t i = 0; i < members.nodes().size(); ++i) {
    const std::uint32_t datacenter = members.racks()[members.rack_of(i)].datacenter;
    const NodeId id = id_of(members.nodes()[i]);
    health.push_back(is_unreachable && id != node.context.self()
                         ? ring::ReplicaHealth::Missing
                         : health_of(node, id, node.context.layout().rack_count(datacenter)));
  }
  return ring::count_replicas(members, health);
}

/// Returns a text about a member whose last status message said that it was serving, but which has
/// since stopped answering, is starting or stopping, or has missed a flush or a change of members.
/// Returns an empty string if there is no such member.
std::string peer_obstacle(const Node& node) {
  for (const NodeId id : node.context.roster.others()) {
    const NodeStatus* const status = node.context.peers.status(id);
    if (status == nullptr || status->condition != Condition::Serving) {
      continue;
    }
    if (!node.context.peers.is_responsive(id)) {
      return node.context.name(id) + " has stopped answering; check its machine and the network";
    }
    if (status->is_stopping && !status->doubt().exists()) {
      return node.context.name(id) + " is starting or stopping; wait for it";
    }
    if (node.context.peers.in_step(id) == nullptr) {
      return node.context.name(id) +
             " has not caught up with a flush or a change of members; wait for it";
    }
  }
  return {};
}

std::string ordering_obstacle(const Node& node) {
  const std::string& name = node.directory.ordering().datacenter;
  const auto datacenters = node.context.layout().datacenters();
  if (name.empty() && datacenters.size() > 1) {
    return "updates fail because the ring has several datacenters; set ordering_datacenter on all "
           "nodes";
  }
  std::vector<std::string> names = {name};
  for (const ring::BucketType& bucket : node.context.buckets.all()) {
    names.push_back(bucket.ordering_datacenter);
  }
  for (const std::string& one : names) {
    if (!one.empty() && one != ring::kLocalOrdering &&
        std::ranges::count(datacenters, one, &ring::Ring::Datacenter::name) == 0) {
      return "updates fail because the ordering_datacenter " + one +
             " has no member; correct it in all files, and restart the nodes";
    }
  }
  return node.failover.obstacle();
}

OrderingReport report_ordering(const Node& node) {
  const Ordering& ordering = node.directory.ordering();
  OrderingReport report{.datacenter = ordering.datacenter,
                        .in_file = node.context.settings.options.ordering_datacenter,
                        .failovers = ordering.generation,
                        .is_moving = ordering.stage == Ordering::Stage::Moving,
                        .is_fenced = node.fence.is_fenced(),
                        .followers = report_sites(node.context, node.directory, node.logs)};
  if (ordering.stage != Ordering::Stage::Complete) {
    report.without = ordering.abandoned;
  }
  return report;
}

bool needs_scan(const Node& node, Condition condition) {
  if (condition == Condition::Adopting) {
    return node.recovery.may_have_unversioned_keys();
  }
  return condition == Condition::Recovering && node.recovery.has_failed_scan();
}

/// Returns the TransferStatus of each peer that is copying large values, or that reports a value
/// that it cannot copy.
std::vector<const TransferStatus*> transfer_status_of_peers(const Node& node) {
  std::vector<const TransferStatus*> all;
  for (const NodeId id : node.context.roster.others()) {
    const NodeStatus* const status = node.context.peers.status(id);
    if (status != nullptr && status->transfer_status && node.context.peers.is_responsive(id)) {
      all.push_back(&*status->transfer_status);
    }
  }
  return all;
}

/// Explains why the ring does not serve well, although nothing is wrong with this node.
Obstacle ring_obstacle(const Node& node, Condition condition) {
  std::string cause = node.fence.is_fenced() ? node.fence.obstacle() : ordering_obstacle(node);
  if (cause.empty() && condition == Condition::Serving && node.context.members.list().exists()) {
    cause = node.phases.disagreement();
  }
  if (cause.empty() && node.context.state.is_whole()) {
    cause = advise_on_lost_majority(node);
    cause = cause.empty() ? advise_on_blocked_peer(node) : cause;
  }
  if (!cause.empty() || condition != Condition::Serving) {
    return {cause, node.directory.ordering().stage == Ordering::Stage::Moving};
  }
  for (const TransferStatus* const transfer_status : transfer_status_of_peers(node)) {
    if (!transfer_status->obstacle.empty()) {
      return {transfer_status->obstacle};
    }
  }
  cause = peer_obstacle(node);
  if (!cause.empty()) {
    const auto is_silent = [&](NodeId id) {
      return node.context.peers.is_up(id) && !node.context.peers.is_responsive(id);
    };
    return {cause, std::ranges::none_of(node.context.roster.others(), is_silent)};
  }
  return {log_obstacle(node.context, node.directory, node.logs, node.protocol),
          node.logs.obstacle().empty()};
}

/// Returns a text about a problem of this node that needs an operator, or an empty string.
std::string own_obstacle(const Node& node, Condition condition) {
  if (std::string cause = fork_obstacle(node.context, node.logs); !cause.empty()) {
    return cause;
  }
  if (has_become_unreachable(node)) {
    return "no other node can connect to this one; check that its firewall admits them to "
           "dyn_listen";
  }
  // If the nodes disagree about who the members are, report that first. The checks below would
  // advise the operator to run `kvferry ring force`, which goes on without the missing members.
  // That advice is wrong if the real cause is that the peers do not know this node.
  const bool is_held_up = node.phases.is_undecided() ||
                          (condition == Condition::Recovering && !node.recovery.obstacle().empty());
  if (is_held_up && !node.phases.disagreement().empty()) {
    return node.phases.disagreement();
  }
  if (node.phases.is_undecided()) {
    return node.phases.obstacle() +
           "; start it, because requests fail until this node has reached a serving member or all "
           "members";
  }
  if (node.context.state.get().phase < Phase::Enforced) {
    return node.phases.obstacle();
  }
  if (condition == Condition::Recovering && !node.recovery.obstacle().empty()) {
    return node.recovery.obstacle() +
           "; bring it back, or accept the loss of what only it has with `kvferry ring force`";
  }
  const std::string& scan_refusal = node.context.state.figures().scan_refusal;
  if (needs_scan(node, condition) && !scan_refusal.empty()) {
    return "the node must look for keys without a version, but " + scan_refusal;
  }
  if (std::string cause = own_transfer_status(node.context, node.logs).obstacle; !cause.empty()) {
    return cause;
  }
  if (node.unrepairable.count() != 0) {
    return "some keys cannot be copied to this node; its log names them";
  }
  return {};
}

void mark_as_blocking(const Notice& cause, std::vector<Notice>& notices) {
  const auto found = std::ranges::find_if(notices, [&cause](const Notice& one) {
    return one.kind == cause.kind && one.node == cause.node && one.address == cause.address;
  });
  if (found != notices.end()) {
    found->is_blocking = true;
  }
}

Obstacle obstacle_of(const Node& node, Condition condition) {
  if (condition == Condition::StoreDown ||
      (condition == Condition::Proposed && node.context.state.is_closed())) {
    return {"the store cannot be used: " + node.context.state.closed_reason()};
  }
  // Report membership problems before own_obstacle(), whose advice to run `ring force` is wrong for
  // a member that only needs repair.
  if (Obstacle cause = node.context.members.notices().obstacle();
      !cause.text.empty() && condition != Condition::Starting) {
    return cause;
  }
  if (Obstacle cause = settings_obstacle(node.context); !cause.text.empty()) {
    return cause;
  }
  if (std::string cause = own_obstacle(node, condition);
      !cause.empty() || condition == Condition::Left) {
    return {std::move(cause)};
  }
  if (node.context.roster.has_left()) {
    return {"the keys are handed over, but some member has not yet learned that this node has left",
            true};
  }
  if (!node.departure.obstacle().empty()) {
    return {node.departure.obstacle(), true};
  }
  if (!node.handover.obstacle().empty()) {
    return {node.handover.obstacle(), true};
  }
  // ring_obstacle() would take the unreachable members for lost, although the notice that is held
  // back above may blame this node's certificate.
  if (condition == Condition::Starting) {
    return {"the node is contacting the other members; wait a moment", true};
  }
  return ring_obstacle(node, condition);
}

/// Returns the progress to show for `job`, which moves keys between owners (a recovery or a
/// handover). If keys are being copied in advance of the change of owner, the progress of that copy
/// (`early`) is shown instead, as the job's first stage.
Progress with_early_stage(const Progress& job, Progress early) {
  early.runs = job.runs;
  return early.is_running ? early : job;
}

}  // namespace

Routing routing_of(const Node& node) {
  // Routing::clock_correction_ms, the measured adjustment of this machine's clock, is rounded to
  // this step. Otherwise the jitter of each measurement would count as a change of the Routing.
  constexpr std::int64_t kCorrectionStepMs = 100;
  Routing routing{
      // Hold all requests, even at DC_ONE, until the peers' first answers show that the store does
      // not belong to another ring.
      .phase =
          node.context.members.is_verifying() ? Phase::Starting : node.context.state.get().phase,
      .refuses_requests = node.phases.is_undecided(),
      .directory = node.context.members.directory(),
      .exclusion = exclusion_of(node),
      .is_store_ready = node.context.state.is_ready() && !node.context.members.is_excluded(),
      .is_up_to_date = node.context.state.is_whole() && !node.context.members.is_excluded() &&
                       node.directory.is_on() && node.logs.are_prompt(),
      .is_outvoted = has_outvoted_settings(node.context),
      .owned = node.context.layout().owned(),
      .has_several_ranges = node.context.layout().ranges().size() > 1,
      .histories_given_up = node.context.members.histories_given_up(),
      .clock_correction_ms =
          node.context.clock.correction_ms() / kCorrectionStepMs * kCorrectionStepMs,
      .clock_anchor_ms = node.context.clock.anchor_ms()};
  routing.is_steady =
      routing.is_up_to_date && node.context.environment.now() >= node.context.repairing_until;
  for (const auto& [id, member] : node.context.roster.all()) {
    const NodeStatus* const status = node.context.peers.in_step(id);
    const bool is_whole = id == node.context.self()
                              ? node.context.state.is_whole() && !node.context.members.is_excluded()
                              : status != nullptr && status->state.complete == status->state.owned;
    const bool may_be_wrong = node.directory.is_copying(id) ||
                              node.context.peers.refuses_writes(id) ||
                              node.context.peers.is_doubted(id);
    if (!is_whole || may_be_wrong || member.entry.member_state != MemberState::Member) {
      routing.incomplete.push_back(id);
    }
    if (member.entry.member_state != MemberState::Left) {
      routing.members_sum += id;
    }
  }
  routing.databases = node.protocol.common_databases();
  if (node.directory.is_on()) {
    const std::uint32_t datacenter = node.directory.layout()->datacenter;
    routing.log_datacenter = node.context.layout().datacenters()[datacenter].name;
    routing.is_in_log_datacenter = node.directory.layout()->is_local;
    routing.orders_remote_writes = node.context.settings.options.orders_remote_writes;
    for (const ring::BucketType& bucket : node.context.buckets.all()) {
      if (node.directory.is_unlogged(bucket)) {
        routing.unlogged_buckets.push_back(bucket.name);
      }
    }
  }
  return routing;
}

std::vector<MemberReport> report_members(const Node& node) {
  const MemberList& list = node.context.members.list();
  std::vector<MemberReport> members;
  for (const auto& [id, member] : node.context.roster.all()) {
    if (!list.exists() || list.find(id) != nullptr || id == node.context.self()) {
      members.push_back(report_member(node, id, member));
    }
  }
  std::ranges::sort(members, {}, &MemberReport::name);
  return members;
}

Report report_of(const Node& node) {
  const Condition condition = shown_condition_of(node);
  const ListVersion& version = node.context.members.list().version;
  Obstacle obstacle = obstacle_of(node, condition);
  TransferStatus transfer_status = own_transfer_status(node.context, node.logs);
  std::vector<TransferReport>& transfers = transfer_status.transfers;
  for (const TransferStatus* const of_peer : transfer_status_of_peers(node)) {
    transfers.insert(transfers.end(), of_peer->transfers.begin(), of_peer->transfers.end());
  }
  Report report{.name = node.context.roster.own().name,
                .condition = condition,
                .blocked_by = std::move(obstacle.text),
                .is_block_passing = obstacle.is_passing,
                .members = report_members(node),
                .ring_id = version.ring_id == 0 ? "" : fmt::format("{:016x}", version.ring_id),
                .generation = version.generation,
                .notices = node.context.members.notices().all(),
                .records = node.context.records.count(),
                .tombstones = node.sweeper.tombstone_count(),
                .unrepairable_keys = node.unrepairable.count(),
                .horizon_age_seconds = age_seconds(node, node.context.state.get().horizon),
                .repairs_reads = node.hint_sender.repairs_reads(),
                .repair = node.anti_entropy.progress(),
                .recovery = with_early_stage(node.recovery.progress(), node.early_copy.progress()),
                .scrub = node.scrubber.progress(),
                .handover = with_early_stage(node.handover.progress(), node.departure.progress()),
                .transfers = std::move(transfers),
                .copy_obstacle = std::move(transfer_status.obstacle),
                .counters = node.context.counters,
                .hints = node.context.hints.counters(),
                .store = node.context.state.figures(),
                .ordering = report_ordering(node),
                .force = plan_force(node),
                .readiness = readiness_of(node),
                .is_contacting = node.context.peers.is_settling()};
  // A node may suspect that its store has wrong values. Report that suspicion in `blocked_by` only
  // if there is no other problem, because the suspicion ends once the node has copied its keys from
  // other replicas again, and the other problem may be what prevents that copy.
  const std::vector<Notice> doubts = node.refill.notices();
  if (report.blocked_by.empty() && !doubts.empty()) {
    report.blocked_by = doubts.front().text;
    obstacle.notice = doubts.front();
    report.is_block_passing =
        node.context.state.has_loaded() && !node.context.clock_watch.is_out_of_range();
  }
  report.notices.insert(report.notices.end(), doubts.begin(), doubts.end());
  if (node.context.state.is_full() && report.store.write_refusal.empty()) {
    report.store.write_refusal = "it has just rejected a write; check its memory and size limits";
  }
  add_setting_notices(node.context, report.notices);
  if (obstacle.notice) {
    mark_as_blocking(*obstacle.notice, report.notices);
  }
  report.refuses_requests = node.phases.is_undecided() || node.context.members.is_excluded();
  report.replicas = replicas_of(node);
  if (const ring::RingOptions& options = node.context.layout().ring().options();
      options.distribution == ring::Distribution::Vnode) {
    report.token_max = ring::largest_place(options.hash);
  }
  report.protocol = node.directory.is_on() ? 2 : 1;
  report.ranges = report_ranges(node.context, node.directory, node.logs);
  report.cluster_ranges = report_cluster_ranges(node.context, node.directory);
  return report;
}

}  // namespace kvferry::convergence
