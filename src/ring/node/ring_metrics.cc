#include "ring/node/ring_metrics.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <string>

namespace kvferry::ring {
namespace {

using admin::field;
using admin::metric_table;
using admin::MetricParts;
using admin::MetricValue;
using convergence::Counters;
using convergence::MemberReport;
using convergence::Progress;
using convergence::RangeReplicaReport;
using convergence::RangeReport;
using convergence::ReplicaStoreStats;
using convergence::Report;

template <bool IsGauge>
MetricValue ring_stats(const RingTotals& totals) {
  MetricParts parts;
  for (std::size_t i = 0; i < totals.figures.size(); ++i) {
    if (is_of_now(static_cast<RingStat>(i)) == IsGauge) {
      parts.push_back({std::string(kRingFigureNames.at(i)), totals.figures.at(i)});
    }
  }
  return parts;
}

MetricValue peer_latencies(const RingTotals& totals) {
  return MetricParts{
      {"local", std::make_shared<base::HistogramSum>(totals.details.local_latency)},
      {"remote", std::make_shared<base::HistogramSum>(totals.details.remote_latency)}};
}

MetricValue spare_replicas(const RingTotals& totals) {
  const Availability& now = totals.availability;
  MetricParts parts{{"read", static_cast<double>(now.spare_for_reads)},
                    {"write", static_cast<double>(now.spare_for_writes)}};
  if (now.spare_for_updates) {
    parts.push_back({"update", static_cast<double>(*now.spare_for_updates)});
  }
  return parts;
}

MetricValue missing_replicas(const RingTotals& totals) {
  MetricParts parts;
  for (const ReplicaCount& count : totals.availability.replicas) {
    parts.push_back({count.datacenter, std::uint64_t{count.racks - count.writable_min}});
  }
  return parts;
}

constexpr auto kRingMetrics = metric_table<RingTotals>(
    {.section = "Ring", .key = "ring"},
    {{ring_stats<false>, admin::kEachPart, "kvferry_ring_events_total",
      "Requests, quorum failures and traffic between peers, by event", "event"},
     {peer_latencies, "", "kvferry_ring_peer_duration_seconds",
      "Latency of `local` and `remote` peers", "datacenter"}});

constexpr auto kRingConnectionMetrics = metric_table<RingTotals>(
    {.section = "Ring", .key = "ring_now"},
    {{ring_stats<true>, admin::kEachPart, "kvferry_ring_connections",
      "Outgoing `peer_links` and incoming `peer_sessions`", "kind"},
     {spare_replicas, "spare_replicas", "kvferry_ring_spare_replicas",
      "Further failures that every `read`, `write` or `update` would survive; -1 while some fail",
      "request"},
     {missing_replicas, "missing_replicas", "kvferry_ring_missing_replicas",
      "Replicas that cannot confirm a write, for the keys that have the fewest", "datacenter"},
     {field<&RingTotals::store_pool>, "store_pool"}});

constexpr auto kMissedWriteMetrics = metric_table<std::uint64_t>(
    {.section = "Ring", .key = "missed_writes", .labels = "node, command, reason, scope"},
    {{[](std::uint64_t count) { return count; }, "count", "kvferry_ring_missed_writes_total",
      "Unversioned writes that a node has not acknowledged"}});

MetricValue missed_write_times(const MissedWrites::OfNode& missed) {
  const auto unix_seconds = [](base::SteadyTime time) {
    const auto wall = std::chrono::system_clock::now() - (std::chrono::steady_clock::now() - time);
    return static_cast<std::uint64_t>(wall.time_since_epoch() / base::Seconds(1));
  };
  return MetricParts{{"first", unix_seconds(missed.first)}, {"last", unix_seconds(missed.last)}};
}

constexpr auto kMissedNodeMetrics = metric_table<MissedWrites::OfNode>(
    {.section = "Ring", .labels = "node"},
    {{missed_write_times, "", "kvferry_ring_missed_write_timestamp_seconds",
      "Unix time of the `first` and `last` missed write", "which"}});

MetricValue gossip_events(const MembershipCounts& counts) {
  return MetricParts{{"records", counts.records},
                     {"tokens_added", counts.tokens_added},
                     {"tokens_moved", counts.tokens_moved},
                     {"tokens_lost", counts.tokens_lost},
                     {"refused_clock", counts.refused_late},
                     {"refused_full", counts.refused_full},
                     {"refused_datacenter", counts.refused_datacenter}};
}

constexpr auto kGossipMetrics = metric_table<MembershipCounts>(
    {.section = "Ring", .key = "gossip"},
    {{gossip_events, admin::kEachPart, "kvferry_ring_gossip_events_total",
      "Received `records`; `tokens_added`, `tokens_moved` and this node's `tokens_lost`; records "
      "from the future (`refused_clock`), `refused_full` and `refused_datacenter`",
      "event"}});

MetricValue seed_events(const Provider& provider) {
  const ProviderStats& figures = provider.figures();
  return MetricParts{{"answers", figures.answers},
                     {"failures", figures.failures},
                     {"changes", figures.changes},
                     {"leases", figures.leases},
                     {"claim_races", figures.claim_races}};
}

MetricValue seed_state(const Provider& provider) {
  const Peers& peers = provider.peers();
  return MetricParts{{"up", provider.figures().is_up},
                     {"joined", peers.has_value()},
                     {"peers", peers ? peers->size() : 0},
                     {"bad_claims", provider.figures().bad_claims}};
}

constexpr auto kSeedMetrics = metric_table<Provider>(
    {.section = "Ring", .key = "seeds"},
    {{seed_events, admin::kEachPart, "kvferry_seed_events_total", "Seed provider events", "event"},
     {seed_state, "state", "kvferry_seed_state", "Seed provider state", "kind"}});

template <typename Number>
MetricValue if_known(std::optional<Number> number) {
  return number ? MetricValue(*number) : MetricValue();
}

constexpr auto kPeerMetrics = metric_table<MemberReport>(
    {.section = "Ring convergence", .key = "ring_peers", .labels = "peer"},
    {
        {[](const MemberReport& peer) { return std::string(name_of(peer.condition)); }, "state"},
        {[](const MemberReport& peer) { return if_known(peer.synced_age_seconds); },
         "synced_age_seconds", "kvferry_ring_synced_age_seconds",
         "Time since the last complete repair round began"},
        {[](const MemberReport& peer) {
           return peer.condition <= convergence::Condition::Left ||
                  peer.condition == convergence::Condition::Off;
         },
         "", "kvferry_ring_peer_up", "0 while a member is unreachable"},
        {field<&MemberReport::hint_bytes>, "hint_bytes", "kvferry_ring_hint_bytes",
         "Size of pending hints"},
        {field<&MemberReport::clock_offset_seconds>, "clock_offset_seconds",
         "kvferry_ring_clock_offset_seconds", "Peer's clock minus this node's"},
        {field<&MemberReport::refuses_writes>, "refuses_writes", "kvferry_ring_peer_refuses_writes",
         "1 while the peer's store is full or read-only"},
    });

constexpr auto kRangeMetrics =
    metric_table<RangeReport>({.section = "Ring convergence", .labels = "range"},
                              {{field<&RangeReport::term>, "", "kvferry_ring_range_term",
                                "The term of the range's log, which grows with each election"}});

template <RangeReplicaReport::Role Wanted>
MetricValue has_role(const RangeReplicaReport& replica) {
  return replica.role == Wanted;
}

constexpr auto kRangeReplicaMetrics = metric_table<RangeReplicaReport>(
    {.section = "Ring convergence", .labels = "range, replica"},
    {
        {has_role<RangeReplicaReport::Role::Leader>, "", "kvferry_ring_range_leader",
         "1 for the replica that leads the range"},
        {has_role<RangeReplicaReport::Role::Copying>, "", "kvferry_ring_range_copying",
         "1 while the replica copies keys, and confirms no writes"},
        {[](const RangeReplicaReport& replica) { return if_known(replica.behind_entries); }, "",
         "kvferry_ring_range_behind_entries",
         "Log entries that the replica has yet to confirm; absent without a leader"},
    });

constexpr auto kSiteMetrics = metric_table<convergence::SiteReport>(
    {.section = "Ring convergence", .labels = "datacenter"},
    {
        {field<&convergence::SiteReport::lag_seconds>, "", "kvferry_ring_datacenter_lag_seconds",
         "Age of the oldest ordered write that no majority of the datacenter has confirmed"},
    });

constexpr auto kRingStoreMetrics = metric_table<ReplicaStoreStats>(
    {.section = "Ring convergence", .key = "ring_store"},
    {
        {field<&ReplicaStoreStats::items>, "items", "kvferry_ring_store_items",
         "Keys in this node's store"},
        {field<&ReplicaStoreStats::bytes>, "bytes", "kvferry_ring_store_bytes",
         "The store's memory, or the files of a durable store"},
        {field<&ReplicaStoreStats::limit_bytes>, "limit_bytes", "kvferry_ring_store_limit_bytes",
         "The limit of that size; 0 if there is none"},
        {field<&ReplicaStoreStats::evictions>, "evictions", "kvferry_ring_store_evictions_total",
         "Keys that the store has evicted, which this replica has lost"},
        {[](const ReplicaStoreStats& store) { return !store.write_refusal.empty(); },
         "refuses_writes", "kvferry_ring_store_refuses_writes",
         "1 while the store is full or read-only"},
        {field<&ReplicaStoreStats::write_refusal>, "write_refusal"},
        {field<&ReplicaStoreStats::copy_shortage_bytes>, "copy_shortage_bytes",
         "kvferry_ring_store_copy_shortage_bytes",
         "The memory that the store lacks for a second copy of the largest key that clients write"},
        {field<&ReplicaStoreStats::copy_shortage>, "copy_shortage"},
        {[](const ReplicaStoreStats& store) { return !store.disk_warning.empty(); }, "lacks_disk",
         "kvferry_ring_store_lacks_disk",
         "1 while a managed server's last rewrite has failed, or its volume is too small for the "
         "next"},
        {field<&ReplicaStoreStats::disk_warning>, "disk_warning"},
        {[](const ReplicaStoreStats& store) { return !store.memory_warning.empty(); },
         "lacks_memory", "kvferry_ring_store_lacks_memory",
         "1 while the host or the container of a managed server has nearly no memory left"},
        {field<&ReplicaStoreStats::memory_warning>, "memory_warning"},
        {field<&ReplicaStoreStats::server>, "server"},
    });

MetricValue convergence_states(const Report& report) {
  MetricParts parts;
  // Condition::Down and the enumerators after it describe only peers, never this node, so the
  // metric has no time series for them.
  for (std::size_t i = 0; i < static_cast<std::size_t>(convergence::Condition::Down); ++i) {
    parts.push_back({std::string(convergence::kConditionNames.at(i)),
                     i == static_cast<std::size_t>(report.condition)});
  }
  return parts;
}

MetricValue notice_counts(const Report& report) {
  MetricParts parts;
  for (std::size_t i = 0; i < convergence::kNoticeNames.size(); ++i) {
    const auto count = std::ranges::count(report.notices, static_cast<convergence::Notice::Kind>(i),
                                          &convergence::Notice::kind);
    parts.push_back(
        {std::string(convergence::kNoticeNames.at(i)), static_cast<std::uint64_t>(count)});
  }
  return parts;
}

/// Returns the texts of the report's notices (the warnings that `kvferry ring status` shows), one
/// per line.
MetricValue notice_texts(const Report& report) {
  std::string lines;
  for (const convergence::Notice& notice : report.notices) {
    lines += (lines.empty() ? "" : "\n") + notice.text;
  }
  return lines;
}

template <auto Member>
MetricValue by_job(const Report& report) {
  return MetricParts{{"repair", report.repair.*Member},
                     {"recovery", report.recovery.*Member},
                     {"scrub", report.scrub.*Member},
                     {"handover", report.handover.*Member}};
}

MetricValue remaining_segments(const Report& report) {
  const Progress& job = report.recovery;
  return job.is_running ? job.total - std::min(job.done, job.total) : 0;
}

MetricValue own_range_summary(const Report& report) {
  std::uint64_t without_leader = 0;
  std::uint64_t copying = 0;
  std::uint64_t behind_max = 0;
  for (const RangeReport& range : report.ranges) {
    if (!range.is_own) {
      continue;
    }
    without_leader += range.leader.empty() ? 1U : 0U;
    for (const RangeReplicaReport& replica : range.replicas) {
      copying += replica.role == RangeReplicaReport::Role::Copying ? 1U : 0U;
      behind_max = std::max(behind_max, replica.behind_entries.value_or(0));
    }
  }
  return MetricParts{{"without_leader", without_leader},
                     {"copying_replicas", copying},
                     {"behind_entries_max", behind_max}};
}

MetricValue transfer_texts(const Report& report) {
  std::string lines;
  for (const convergence::TransferReport& transfer : report.transfers) {
    lines += (lines.empty() ? "" : "\n") + transfer_text(transfer);
  }
  return lines;
}

MetricValue hint_events(const Report& report) {
  return MetricParts{{"stored", report.hints.stored},
                     {"delivered", report.hints.delivered},
                     {"expired", report.hints.expired},
                     {"dropped", report.hints.dropped},
                     {"disk_error", report.hints.disk_errors}};
}

constexpr auto kConvergenceMetrics = metric_table<Report>(
    {.section = "Ring convergence", .key = "convergence"},
    {
        {[](const Report& report) { return std::string(name_of(report.condition)); }, "state"},
        {field<&Report::blocked_by>, "blocked_by"},
        {convergence_states, "", "kvferry_ring_convergence_state",
         "1 for `starting`, `waiting`, `store_down`, `recovering`, `adopting`, `serving`, "
         "`leaving`, `left`, `foreign`, `replaced` or `proposed`",
         "state"},
        {field<&Report::ring_id>, "ring_id"},
        {field<&Report::generation>, "generation", "kvferry_ring_members_generation",
         "The generation of the list of members; 0 while the ring has no id"},
        {notice_counts, "", "kvferry_ring_notices",
         "Hosts that `kvferry ring status` names: `foreign_store`, `stranger`, `replaced`, "
         "`proposed`, `stale_seeds`, `tls`, `certificate`, `settings`, `shared_store`, `doubt` or "
         "`joining`",
         "kind"},
        {notice_texts, "notices"},
        {transfer_texts, "transfers"},
        {field<&Report::copy_obstacle>, "copy_obstacle"},
        {[](const Report& report) { return !report.blocked_by.empty(); }, "",
         "kvferry_ring_convergence_blocked", "1 while blocked; see `kvferry ring status`"},
        {[](const Report& report) { return std::uint64_t{report.protocol}; }, "protocol",
         "kvferry_ring_protocol", "2 once the ring orders writes in logs, and 1 before"},
        {own_range_summary, "ranges"},
        {field<&Report::records>, "records", "kvferry_ring_records",
         "Version records, including tombstones"},
        {field<&Report::tombstones>, "tombstones", "kvferry_ring_tombstones",
         "Tombstones at the last sweep"},
        {field<&Report::unrepairable_keys>, "unrepairable_keys", "kvferry_ring_unrepairable_keys",
         "Keys that the store has refused to take from a peer"},
        {[](const Report& report) { return if_known(report.horizon_age_seconds); }, "",
         "kvferry_ring_horizon_age_seconds", "Age from which tombstones may be purged, once known"},
        {[](const Report& report) { return if_known(report.backup_age_seconds); },
         "backup_age_seconds", "kvferry_ring_backup_age_seconds",
         "Age of the last complete backup through this node; absent before the first"},
        {field<&Report::repairs_reads>, "", "kvferry_ring_read_repairs_enabled",
         "1 while quorum reads trigger repairs"},
        {by_job<&Progress::is_running>, "", "kvferry_ring_job_running",
         "1 during a `repair`, `recovery`, `scrub` or `handover`", "kind"},
        {by_job<&Progress::runs>, "", "kvferry_ring_job_runs_total",
         "Finished jobs; `repair` counts only operators' requests", "kind"},
        {remaining_segments, "", "kvferry_ring_recovery_remaining_segments",
         "Segments left to copy"},
        {hint_events, "hints", "kvferry_ring_hints_total",
         "Hints: `stored`, `delivered`, `expired`, `dropped`, `disk_error`", "event"},
    });

MetricValue repaired_keys(const Counters& counters) {
  MetricParts parts(counters.repaired_keys.size());
  for (std::size_t i = 0; i < parts.size(); ++i) {
    parts[i] = {std::string(convergence::kRepairCauseNames.at(i)), counters.repaired_keys.at(i)};
  }
  return parts;
}

MetricValue refills(const Counters& counters) {
  MetricParts parts(counters.refills.size());
  for (std::size_t i = 0; i < parts.size(); ++i) {
    parts[i] = {std::string(convergence::kDoubtReasonNames.at(i)), counters.refills.at(i)};
  }
  return parts;
}

MetricValue copy_causes(const Counters& counters) {
  MetricParts parts(counters.copy_causes.size());
  for (std::size_t i = 0; i < parts.size(); ++i) {
    parts[i] = {std::string(convergence::kCopyCauses.at(i).name), counters.copy_causes.at(i)};
  }
  return parts;
}

constexpr auto kConvergenceCounters = metric_table<Counters>(
    {.section = "Ring convergence", .key = "convergence"},
    {
        {field<&Counters::direct_overwrites>, "direct_overwrites", "kvferry_ring_writes_total",
         "Coordinated overwrites (`direct` or `leader`) and each `update`", "path=direct"},
        {field<&Counters::leader_overwrites>, "leader_overwrites", "kvferry_ring_writes_total", "",
         "path=leader"},
        {field<&Counters::updates>, "updates", "kvferry_ring_writes_total", "", "path=update"},
        {field<&Counters::reads>, "reads", "kvferry_ring_reads_total",
         "Coordinated reads that compared versions"},
        {field<&Counters::reads_without_quorum>, "reads_without_quorum",
         "kvferry_ring_quorum_failures_total", "Each `read` and `write` without a quorum",
         "request=read"},
        {field<&Counters::writes_without_quorum>, "writes_without_quorum",
         "kvferry_ring_quorum_failures_total", "", "request=write"},
        {field<&Counters::prepares>, "prepares", "kvferry_ring_prepares_total",
         "Prepare phases run as leader"},
        {field<&Counters::unknown_outcomes>, "unknown_outcomes",
         "kvferry_ring_unknown_outcomes_total", "Failed writes that may still take effect"},
        {field<&Counters::conflicts>, "conflicts", "kvferry_ring_conflicts_total",
         "Writes that may have lost to a concurrent one, as each replica sees them"},
        {repaired_keys, "repaired_keys", "kvferry_ring_repaired_keys_total",
         "Keys received for a `write`, `read`, `hint`, `anti_entropy`, `recovery`, `scrub` or "
         "`handover`",
         "cause"},
        {field<&Counters::digest_bytes>, "digest_bytes", "kvferry_ring_repair_bytes_total",
         "This node's repair payload: `digest`, `listing`, `value`", "kind=digest"},
        {field<&Counters::listing_bytes>, "listing_bytes", "kvferry_ring_repair_bytes_total", "",
         "kind=listing"},
        {field<&Counters::value_bytes>, "value_bytes", "kvferry_ring_repair_bytes_total", "",
         "kind=value"},
        {field<&Counters::purged>, "purged", "kvferry_ring_purged_total", "Purged tombstones"},
        {field<&Counters::store_resets>, "store_resets", "kvferry_ring_store_resets_total",
         "Detected losses of the store's data"},
        {refills, "refills", "kvferry_ring_refills_total",
         "Refills of a replica in doubt: `clock`, `lost_entries`, `bypass` or `damage`", "reason"},
        {field<&Counters::content_mismatches>, "content_mismatches",
         "kvferry_ring_content_mismatches_total", "Keys whose replicas differed at one version"},
        {field<&Counters::adopted_keys>, "adopted_keys", "kvferry_ring_adopted_keys_total",
         "Unversioned keys that this node's scrubs have adopted"},
        {field<&Counters::malformed_messages>, "malformed_messages",
         "kvferry_ring_malformed_messages_total", "Undecodable convergence messages"},
        {field<&Counters::elections_won>, "elections_won", "kvferry_ring_elections_won_total",
         "Elections that this node has won"},
        {field<&Counters::leader_handovers>, "leader_handovers",
         "kvferry_ring_leader_handovers_total",
         "Times that this node has handed the leadership of a range over"},
        {field<&Counters::logs_founded>, "logs_founded", "kvferry_ring_logs_founded_total",
         "Logs that this node has started, as after a flush or a change of owners"},
        {field<&Counters::rollbacks>, "rollbacks", "kvferry_ring_rollbacks_total",
         "Times that this node has undone uncommitted entries"},
        {field<&Counters::log_copies>, "log_copies", "kvferry_ring_log_copies_total",
         "Times that this node has caught up by comparing all keys of a range"},
        {field<&Counters::log_refetches>, "log_refetches", "kvferry_ring_log_refetches_total",
         "Times that this node has undone entries by fetching only their keys"},
        {copy_causes, "copy_causes", "kvferry_ring_copy_causes_total",
         "Times that a replica of this node has turned to copying, by "
         "[cause](../ring-runbook.md#a-replica-is-copying)",
         "cause"},
        {field<&Counters::log_gaps>, "log_gaps", "kvferry_ring_log_gaps_total",
         "Times that a follower had to be sent entries again"},
        {field<&Counters::stored_replies>, "stored_replies", "kvferry_ring_stored_replies_total",
         "Retries that were answered from a log"},
    });

}  // namespace

void add_ring_metrics(const RingTotals& totals, admin::MetricsModel& model) {
  model.add(kRingMetrics, totals);
  model.add(kRingConnectionMetrics, totals);
  for (const auto& [node, missed] : totals.details.missed.nodes()) {
    for (const auto& [kind, count] : missed.counts) {
      model.add(kMissedWriteMetrics, count,
                {node, kind.command, kind.reason, kind.is_forward ? "datacenter" : "node"});
    }
    model.add(kMissedNodeMetrics, missed, {node});
  }
}

void add_gossip_metrics(const MembershipCounts& counts, admin::MetricsModel& model) {
  model.add(kGossipMetrics, counts);
}

void add_seed_metrics(const Provider& provider, admin::MetricsModel& model) {
  model.add(kSeedMetrics, provider);
}

void add_convergence_metrics(const Report& report, admin::MetricsModel& model) {
  for (const MemberReport& member : report.members) {
    if (!member.is_self) {
      model.add(kPeerMetrics, member, {member.name});
    }
  }
  for (const RangeReport& range : report.ranges) {
    if (range.is_own) {
      model.add(kRangeMetrics, range, {range.name});
      for (const RangeReplicaReport& replica : range.replicas) {
        model.add(kRangeReplicaMetrics, replica, {range.name, replica.name});
      }
    }
  }
  for (const convergence::SiteReport& site : report.ordering.followers) {
    model.add(kSiteMetrics, site, {site.name});
  }
  model.add(kRingStoreMetrics, report.store);
  model.add(kConvergenceMetrics, report);
  model.add(kConvergenceCounters, report.counters);
}

void describe_metrics(admin::MetricsModel& model) {
  model.describe(kRingMetrics, kRingConnectionMetrics, kMissedWriteMetrics, kMissedNodeMetrics,
                 kGossipMetrics, kSeedMetrics, kPeerMetrics, kRangeMetrics, kRangeReplicaMetrics,
                 kSiteMetrics, kRingStoreMetrics, kConvergenceMetrics, kConvergenceCounters);
}

}  // namespace kvferry::ring
