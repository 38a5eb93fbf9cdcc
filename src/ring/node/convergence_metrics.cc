#include "ring/node/convergence_metrics.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace kvferry::ring {
namespace {

/// Appends metric families to a list. Samples go to the family that was started last.
class FamilyList {
 public:
  using Value = decltype(admin::MetricFamily::Sample::value);
  using Labelled = std::vector<std::pair<std::string_view, std::uint64_t>>;

  explicit FamilyList(std::vector<admin::MetricFamily>& families) : families_(families) {}

  void start(std::string_view name, std::string_view help) {
    families_.push_back({.name = "kvferry_ring_" + std::string(name), .help = std::string(help)});
  }
  void sample(std::string_view label, std::string_view label_value, Value value) {
    families_.back().samples.push_back(
        {.labels = {{std::string(label), std::string(label_value)}}, .value = value});
  }
  /// Adds a family of one sample without labels.
  void add(std::string_view name, std::string_view help, Value value) {
    start(name, help);
    families_.back().samples.push_back({.value = value});
  }
  /// Adds a family with one sample for each value of `label`.
  void add(std::string_view name, std::string_view help, std::string_view label,
           const Labelled& counts) {
    start(name, help);
    for (const auto& [label_value, count] : counts) {
      sample(label, label_value, count);
    }
  }

 private:
  std::vector<admin::MetricFamily>& families_;
};

std::uint64_t one_if(bool condition) {
  return condition ? 1 : 0;
}

std::uint64_t remaining_of(const convergence::Progress& job) {
  return job.is_running ? job.total - std::min(job.done, job.total) : 0;
}

void add_state_families(FamilyList& out, const convergence::Report& report) {
  out.start("convergence_state", "1 for the state that this node is in.");
  // The conditions from Down on describe peers only.
  for (std::size_t at = 0; at < static_cast<std::size_t>(convergence::Condition::Down); ++at) {
    out.sample("state", convergence::kConditionNames.at(at),
               one_if(at == static_cast<std::size_t>(report.condition)));
  }
  out.add("convergence_blocked", "1 while this node waits for something; /convergence names it.",
          one_if(!report.blocked_by.empty()));
  out.add("records", "Version records of this node, including tombstones.", report.records);
  out.add("tombstones", "Records without a value, as of the last sweep.", report.tombstones);
  out.add("unrepairable_keys", "Keys that are too large to copy, or whose payload is incompatible.",
          report.unrepairable_keys);
  if (report.horizon_age_seconds) {
    out.add("horizon_age_seconds", "Age from which tombstones may be purged.",
            *report.horizon_age_seconds);
  }
  out.add("read_repairs_enabled", "1 while quorum reads trigger repairs.",
          one_if(report.repairs_reads));
}

void add_job_families(FamilyList& out, const convergence::Report& report) {
  out.add("recovery_remaining_segments", "Segments that the current recovery has yet to copy.",
          remaining_of(report.recovery));
  out.add("job_running", "1 while a job runs.", "kind",
          {{"repair", one_if(report.repair.is_running)},
           {"recovery", one_if(report.recovery.is_running)},
           {"scrub", one_if(report.scrub.is_running)},
           {"handover", one_if(report.handover.is_running)}});
  out.add("job_runs_total", "Jobs that have finished.", "kind",
          {{"repair", report.repair.runs},
           {"recovery", report.recovery.runs},
           {"scrub", report.scrub.runs},
           {"handover", report.handover.runs}});
}

void add_peer_families(FamilyList& out, const convergence::Report& report) {
  using convergence::MemberReport;
  const auto add = [&](std::string_view name, std::string_view help, const auto& value_of) {
    out.start(name, help);
    for (const MemberReport& member : report.members) {
      const std::optional<FamilyList::Value> value = value_of(member);
      if (value && !member.is_self) {
        out.sample("peer", member.name, *value);
      }
    }
  };
  add("synced_age_seconds", "Time since the start of the last complete repair round with a peer.",
      [](const MemberReport& member) { return member.synced_age_seconds; });
  add("peer_up", "1 while this node can reach a peer.", [](const MemberReport& member) {
    return one_if(member.condition != convergence::Condition::Down);
  });
  add("hint_bytes", "Size of the hints that this node keeps for a peer.",
      [](const MemberReport& member) { return member.hint_bytes; });
  add("clock_offset_seconds", "The clock of a peer minus the clock of this node.",
      [](const MemberReport& member) { return member.clock_offset_seconds; });
}

void add_request_families(FamilyList& out, const convergence::Counters& counters) {
  out.add("writes_total", "Versioned writes that this node coordinated, by path.", "path",
          {{"direct", counters.direct_overwrites},
           {"leader", counters.leader_overwrites},
           {"update", counters.updates}});
  out.add("reads_total", "Versioned reads that this node coordinated.", counters.reads);
  out.add("quorum_failures_total", "Versioned requests that found no quorum.", "request",
          {{"read", counters.reads_without_quorum}, {"write", counters.writes_without_quorum}});
  out.add("prepares_total", "Prepare phases that this node ran as a leader.", counters.prepares);
  out.add("unknown_outcomes_total", "Writes that failed and may still take effect.",
          counters.unknown_outcomes);
  out.add("malformed_messages_total", "Convergence messages of peers that could not be decoded.",
          counters.malformed_messages);
}

void add_repair_families(FamilyList& out, const convergence::Report& report) {
  const convergence::Counters& counters = report.counters;
  out.start("repaired_keys_total", "Keys that this node copied from other replicas, by cause.");
  for (std::size_t cause = 0; cause < counters.repaired_keys.size(); ++cause) {
    out.sample("cause", convergence::kRepairCauseNames.at(cause), counters.repaired_keys.at(cause));
  }
  out.add("repair_bytes_total", "Payload bytes that this node exchanged to repair itself.", "kind",
          {{"digest", counters.digest_bytes},
           {"listing", counters.listing_bytes},
           {"value", counters.value_bytes}});
  out.add("hints_total", "Hints for peers that missed a write, by event.", "event",
          {{"stored", report.hints.stored},
           {"delivered", report.hints.delivered},
           {"expired", report.hints.expired},
           {"dropped", report.hints.dropped},
           {"disk_error", report.hints.disk_errors}});
  out.add("purged_total", "Tombstones that were purged.", counters.purged);
  out.add("store_resets_total", "Times that this node found that its store had lost data.",
          counters.store_resets);
  out.add("content_mismatches_total", "Keys whose replicas differed at the same version.",
          counters.content_mismatches);
  out.add("conflicts_total", "Upper bound of the writes that lost to a concurrent write.",
          counters.conflicts);
  out.add("adopted_keys_total", "Keys without a version that were given one.",
          counters.adopted_keys);
}

}  // namespace

void add_convergence_metrics(const convergence::Report& report, admin::MetricsModel& model) {
  FamilyList out(model.convergence);
  add_state_families(out, report);
  add_job_families(out, report);
  add_peer_families(out, report);
  add_request_families(out, report.counters);
  add_repair_families(out, report);
}

}  // namespace kvferry::ring
