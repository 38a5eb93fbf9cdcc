#include "server/cli/ring/job_tracker.h"

#include <algorithm>
#include <fmt/format.h>
#include <numeric>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/state/layout.h"
#include "server/cli/ring/ring_status.h"

namespace kvferry::cli {
namespace {

using convergence::Condition;
using convergence::OperatorCommand;
using convergence::Report;

/// Returns how much a counter has grown. It starts again at 0 when the node restarts.
std::uint64_t growth(std::uint64_t before, std::uint64_t now) {
  return now >= before ? now - before : now;
}

std::uint64_t keys_copied_since(const Report& before, const Report& now) {
  const auto sum = [](const Report& report) {
    const auto& keys = report.counters.repaired_keys;
    return std::accumulate(keys.begin(), keys.end(), std::uint64_t{0});
  };
  return growth(sum(before), sum(now));
}

/// A run that was in progress before the command does not count while another one follows it.
bool has_finished_a_run(const convergence::Progress& before, const convergence::Progress& now) {
  return now.runs > before.runs && !now.is_running;
}

bool is_out_of_reach(const convergence::MemberReport& member) {
  return member.condition > Condition::Left;
}

bool lacks_own_leader(const convergence::RangeReport& range) {
  return range.is_own && range.leader.empty();
}

/// Explains why a repair that has ended may have left keys behind; empty if it has not.
std::string repair_gap(const Report& report) {
  for (const convergence::MemberReport& member : report.members) {
    const bool shares_keys = member.synced_age_seconds.has_value();
    if (shares_keys && (is_out_of_reach(member) || member.condition == Condition::StoreDown)) {
      return fmt::format("{} is {} and was not compared; repair again when it is back", member.name,
                         name_of(member.condition));
    }
  }
  return report.unrepairable_keys == 0 ? "" : "some keys cannot be copied; see the node's log";
}

}  // namespace

JobTracker::JobTracker(OperatorCommand command, Report before)
    : command_(std::move(command)), before_(std::move(before)) {}

JobTracker::Step JobTracker::observe(const Report& report, base::SteadyTime now) {
  Finding finding = examine(report);
  if (finding.activity == Activity::Idle && !report.blocked_by.empty()) {
    finding.activity = Activity::Working;
  }
  if (activity_ != finding.activity) {
    activity_ = finding.activity;
    activity_since_ = now;
  }
  if (finding.activity == Activity::Idle && now - activity_since_ >= kIdleMax) {
    return {.state = State::Failed,
            .text = fmt::format("{} is {} and is not working on the command; see its log for a "
                                "restart or another command, then try again",
                                report.name, name_of(report.condition))};
  }
  const bool is_given_up =
      finding.activity == Activity::Waiting && now - activity_since_ >= kAdmissionTimeMax;
  if (finding.activity == Activity::Incomplete || is_given_up) {
    return {.state = State::Failed, .text = std::move(finding.text)};
  }
  blocked_since_ =
      report.blocked_by.empty() ? std::nullopt : std::optional(blocked_since_.value_or(now));
  if (finding.activity == Activity::Waiting && now - activity_since_ < kObstacleTimeMin) {
    const bool is_forced = command_.kind == OperatorCommand::Kind::Force;
    return {.text = is_forced ? "waiting for a leader"
                              : "waiting for the new node and the members to agree"};
  }
  if (finding.activity != Activity::Done) {
    const bool is_blocked = now - blocked_since_.value_or(now) >= kObstacleTimeMin;
    return {.text = std::move(finding.text), .blocked_by = is_blocked ? report.blocked_by : ""};
  }
  const bool removes = command_.kind == OperatorCommand::Kind::Remove ||
                       command_.kind == OperatorCommand::Kind::ForcedRemove;
  if (removes && now - activity_since_ < kRemovalSettleTime) {
    return {.text = "waiting for the other members to confirm"};
  }
  return {.state = State::Finished, .text = std::move(finding.text)};
}

JobTracker::Finding JobTracker::examine(const Report& report) const {
  switch (command_.kind) {
    case OperatorCommand::Kind::Repair:
      return examine_repair(report);
    case OperatorCommand::Kind::Scrub:
      return examine_scrub(report);
    case OperatorCommand::Kind::Leave:
    case OperatorCommand::Kind::ForcedLeave:
      return examine_leave(report);
    case OperatorCommand::Kind::Add:
    case OperatorCommand::Kind::ForcedAdd:
      return examine_addition(report);
    case OperatorCommand::Kind::Remove:
    case OperatorCommand::Kind::ForcedRemove:
      return examine_removal(report);
    case OperatorCommand::Kind::Failover:
    case OperatorCommand::Kind::ForcedFailover:
      return examine_failover(report);
    default:
      KVF_CHECK(command_.kind == OperatorCommand::Kind::Join ||
                command_.kind == OperatorCommand::Kind::Force);
      return examine_recovery(report);
  }
}

JobTracker::Finding JobTracker::examine_repair(const Report& report) const {
  const std::uint64_t copied = keys_copied_since(before_, report);
  if (has_finished_a_run(before_.repair, report.repair)) {
    const std::string result = fmt::format("keys copied to {}: {}", report.name, copied);
    const std::string gap = repair_gap(report);
    return gap.empty() ? Finding{Activity::Done, "finished; " + result}
                       : Finding{Activity::Incomplete, result + ", but " + gap};
  }
  if (!report.repair.is_running) {
    return {Activity::Idle, "waiting to start"};
  }
  return {Activity::Working,
          fmt::format("{}, keys copied: {}", segments_text(report.repair), copied)};
}

JobTracker::Finding JobTracker::examine_scrub(const Report& report) const {
  if (has_finished_a_run(before_.scrub, report.scrub)) {
    return {
        Activity::Done,
        fmt::format("finished; keys that differed: {}, keys adopted: {}",
                    growth(before_.counters.content_mismatches, report.counters.content_mismatches),
                    growth(before_.counters.adopted_keys, report.counters.adopted_keys))};
  }
  if (!report.scrub.is_running) {
    return {Activity::Idle, "waiting to start"};
  }
  return {Activity::Working, scrubbed_keys_text(report.scrub)};
}

JobTracker::Finding JobTracker::examine_leave(const Report& report) const {
  if (report.condition == Condition::Left) {
    return {Activity::Done,
            fmt::format("{} has left the ring; move its clients to other nodes, then stop it",
                        report.name)};
  }
  if (report.condition == Condition::Leaving) {
    return {Activity::Working, "handing over, " + segments_text(report.handover)};
  }
  // A serving node has given its plan up.
  if (report.condition == Condition::Serving && activity_ == Activity::Working &&
      !report.blocked_by.empty()) {
    return {Activity::Incomplete, report.blocked_by};
  }
  return {Activity::Idle, fmt::format("the node is {}", name_of(report.condition))};
}

JobTracker::Finding JobTracker::examine_recovery(const Report& report) const {
  const bool is_forced = command_.kind == OperatorCommand::Kind::Force;
  const std::string state = fmt::format("{} is {}", report.name, name_of(report.condition));
  const bool copies_early = report.recovery.is_running && (report.condition == Condition::Left ||
                                                           report.condition == Condition::Proposed);
  switch (copies_early ? Condition::Recovering : report.condition) {
    case Condition::Serving:
      // A node that has recovered still fails requests while one of its ranges has no leader.
      if (is_forced && std::ranges::any_of(report.ranges, lacks_own_leader)) {
        return {Activity::Waiting, "the node has recovered, but " + report.blocked_by};
      }
      return {Activity::Done, fmt::format("{}; records: {}", state, report.records)};
    case Condition::Recovering:
      return {Activity::Working, fmt::format("recovering, {}, records: {}",
                                             segments_text(report.recovery), report.records)};
    case Condition::Adopting:
      return is_forced
                 ? Finding{Activity::Done, state}
                 : Finding{Activity::Working, "adopting, " + scrubbed_keys_text(report.scrub)};
    case Condition::Leaving:
    case Condition::Left:
      return {is_forced ? Activity::Done : Activity::Idle, state};
    case Condition::Foreign:
      return {Activity::Incomplete, report.blocked_by};
    case Condition::Replaced:
    case Condition::Proposed:
      return {Activity::Waiting, state + ", and the members have not added it; see their logs"};
    case Condition::Waiting:
      return {is_forced ? Activity::Done : Activity::Working, state};
    default:
      return {Activity::Working, state};
  }
}

JobTracker::Finding JobTracker::examine_failover(const Report& report) const {
  if (report.ordering.datacenter != command_.node) {
    return {Activity::Idle, report.ordering.datacenter + " orders the ring"};
  }
  const auto led =
      std::ranges::count_if(report.ranges, [](const auto& range) { return !range.leader.empty(); });
  if (report.ordering.is_moving || led < std::ssize(report.ranges)) {
    return {Activity::Working,
            fmt::format("{} leads {} of {} ranges", command_.node, led, report.ranges.size())};
  }
  return {Activity::Done, command_.node + " orders the ring"};
}

JobTracker::Finding JobTracker::examine_addition(const Report& report) const {
  const std::string name = convergence::name_of(convergence::entry_of(command_.seed));
  const std::string& address = command_.seed.name;
  const auto is_subject = [&](const std::string& node, const std::string& at) {
    return node == name && at == address;
  };
  for (const convergence::Notice& notice : report.notices) {
    if (is_subject(notice.node, notice.address) &&
        notice.kind == convergence::Notice::Kind::Joining) {
      return {Activity::Working, notice.text};
    }
    if (is_subject(notice.node, notice.address) &&
        notice.kind < convergence::Notice::Kind::StaleSeeds) {
      return {notice.kind == convergence::Notice::Kind::ForeignStore ? Activity::Incomplete
                                                                     : Activity::Waiting,
              notice.text};
    }
  }
  for (const convergence::MemberReport& member : report.members) {
    if (!is_subject(member.name, member.address) || member.condition == Condition::Left) {
      continue;
    }
    if (member.condition == Condition::Down) {
      return {Activity::Working, name + " is a member, but has not answered yet"};
    }
    if (member.condition == Condition::StoreDown) {
      return {Activity::Waiting,
              name + " is a member, but cannot use its store; run `kvferry ring status` on it"};
    }
    const std::string state = fmt::format("{} is {}", name, name_of(member.condition));
    return member.condition == Condition::Serving
               ? Finding{Activity::Done, fmt::format("{}; records: {}", state, member.records)}
               : Finding{Activity::Working, state};
  }
  return {Activity::Idle, name + " is not a member"};
}

JobTracker::Finding JobTracker::examine_removal(const Report& report) const {
  for (const convergence::MemberReport& member : report.members) {
    const bool is_removed = member.name == command_.node || member.address == command_.node;
    if (is_removed && is_out_of_reach(member)) {
      return {Activity::Idle, fmt::format("{} is still a member", member.name)};
    }
  }
  for (const convergence::MemberReport& member : report.members) {
    if (member.condition == Condition::Recovering) {
      return {Activity::Working,
              fmt::format("{} is recovering, records: {}", member.name, member.records)};
    }
  }
  return {Activity::Done, fmt::format("{} is no longer a member", command_.node)};
}

}  // namespace kvferry::cli
