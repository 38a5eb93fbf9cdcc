#include "server/cli/ring/ring_status.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <fmt/format.h>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/base/printable.h"
#include "core/base/resources/size_text.h"
#include "ring/engine/state/layout.h"
#include "server/cli/ring/terminal_text.h"

namespace kvferry::cli {
namespace {

using convergence::Condition;
using convergence::RangeReplicaReport;
using convergence::RangeReport;

constexpr std::size_t kRangeRowsMax = 16;
/// With fewer racks, a majority needs every replica.
constexpr std::size_t kRacksWithSpareMin = 3;

bool is_in_order(const convergence::MemberReport& member) {
  return (member.condition == Condition::Serving && !member.refuses_writes) ||
         member.condition == Condition::Left;
}

std::string age_cell(const std::optional<double>& seconds) {
  return seconds ? duration_text(*seconds) : "-";
}

std::string clock_cell(double offset_seconds) {
  const std::string amount = duration_text(std::abs(offset_seconds));
  const char* const sign = offset_seconds < 0 ? "-" : "+";
  return (amount == duration_text(0) ? "" : sign) + amount;
}

/// A member's age counts from its last repair round with all its peers, so it grows on every
/// healthy member while one peer cannot take part.
std::string repaired_cell(const convergence::MemberReport& member,
                          const convergence::Report& report) {
  const auto takes_part = [](const convergence::MemberReport& other) {
    return other.condition == Condition::Serving || other.condition == Condition::Left;
  };
  const bool waits_for_peer =
      member.condition == Condition::Serving && !std::ranges::all_of(report.members, takes_part);
  return waits_for_peer ? "-" : age_cell(member.behind_seconds);
}

TableRow row_of(const convergence::MemberReport& member, const convergence::Report& report) {
  // A member's record count and clock are known only while it sends reports.
  const bool reports = member.is_self || member.condition <= Condition::Left;
  return {base::terminal_safe(member.name) + (member.is_self ? " *" : ""),
          member.address.empty() ? "-" : base::terminal_safe(member.address),
          std::string(name_of(member.condition)),
          repaired_cell(member, report),
          age_cell(member.synced_age_seconds),
          reports ? std::to_string(member.records) : "-",
          member.hint_bytes == 0 ? "-" : base::size_text(member.hint_bytes),
          reports && !member.is_self ? clock_cell(member.clock_offset_seconds) : "-"};
}

std::string member_table(const convergence::Report& report) {
  std::vector<TableRow> rows = {
      {"NODE", "ADDRESS", "STATE", "REPAIRED", "COMPARED", "RECORDS", "HINTS", "CLOCK"}};
  for (const convergence::MemberReport& member : report.members) {
    rows.push_back(row_of(member, report));
  }
  return table_text(rows, "<<<>>>>>");
}

bool has_replica(const RangeReport& range, RangeReplicaReport::Role role) {
  return std::ranges::find(range.replicas, role, &RangeReplicaReport::role) != range.replicas.end();
}

bool makes_unhealthy(const RangeReport& range) {
  return range.is_own &&
         (range.leader.empty() || has_replica(range, RangeReplicaReport::Role::Copying));
}

auto urgency_of(const RangeReport* range) {
  std::uint64_t behind_max = 0;
  for (const RangeReplicaReport& replica : range->replicas) {
    behind_max = std::max(behind_max, replica.behind_entries.value_or(0));
  }
  return std::tuple(makes_unhealthy(*range), range->leader.empty(),
                    has_replica(*range, RangeReplicaReport::Role::Copying),
                    has_replica(*range, RangeReplicaReport::Role::Down), behind_max);
}

std::string leader_cell(const RangeReport& range) {
  return range.leader.empty() ? "none" : base::terminal_safe(range.leader);
}

/// A replica that takes no part is not always down, so it gets the state of its member.
std::string_view role_cell(const RangeReplicaReport& replica, const convergence::Report& report) {
  const auto member =
      std::ranges::find(report.members, replica.name, &convergence::MemberReport::name);
  if (replica.role == RangeReplicaReport::Role::Down && member != report.members.end() &&
      member->condition > Condition::Left) {
    return name_of(member->condition);
  }
  return convergence::kRoleNames.at(static_cast<std::size_t>(replica.role));
}

std::string followers_cell(const RangeReport& range, const convergence::Report& report) {
  std::string text;
  for (const RangeReplicaReport& replica : range.replicas) {
    if (replica.role == RangeReplicaReport::Role::Leader) {
      continue;
    }
    text += (text.empty() ? "" : ", ") + base::terminal_safe(replica.name);
    if (replica.role != RangeReplicaReport::Role::Follower) {
      text += fmt::format(" {}", role_cell(replica, report));
    }
    if (replica.behind_entries) {
      text += fmt::format(" ({})", *replica.behind_entries);
    }
  }
  return text.empty() ? "-" : text;
}

std::string leader_counts_table(const std::vector<RangeReport>& ranges) {
  std::map<std::string, std::size_t> counts;
  for (const RangeReport& range : ranges) {
    ++counts[leader_cell(range)];
  }
  std::vector<TableRow> rows = {{"LEADER", "RANGES"}};
  for (const auto& [leader, count] : counts) {
    rows.push_back({leader, std::to_string(count)});
  }
  return table_text(rows, "<>");
}

std::string ranges_text(const convergence::Report& report) {
  if (report.condition >= Condition::Left) {
    return "The node is outside the ring, and does not know its leaders.\n";
  }
  if (report.ranges.empty() && report.condition == Condition::StoreDown) {
    return "The node does not know the leaders while its store is down.\n";
  }
  if (report.ranges.empty()) {
    // A node that has yet to meet the others does not know whether they have logs.
    const bool is_new = report.condition == convergence::Condition::Starting ||
                        report.condition == convergence::Condition::Waiting;
    return is_new ? "The ring has no range leaders yet.\n"
                  : "The ring runs without logs, and has no range leaders.\n";
  }
  std::vector<const RangeReport*> shown;
  shown.reserve(report.ranges.size());
  for (const RangeReport& range : report.ranges) {
    shown.push_back(&range);
  }
  std::string omitted;
  if (shown.size() > kRangeRowsMax) {
    std::ranges::stable_sort(shown, std::greater(), urgency_of);
    shown.resize(kRangeRowsMax);
    omitted = fmt::format("These are {} of {} ranges, the worst first; --json lists all.\n\n{}",
                          kRangeRowsMax, report.ranges.size(), leader_counts_table(report.ranges));
  }
  std::vector<TableRow> rows = {{"RANGE", "TERM", "LEADER", "FOLLOWERS (ENTRIES BEHIND)"}};
  for (const RangeReport* range : shown) {
    const std::string name = report.ranges.size() == 1 ? "all" : base::terminal_safe(range->name);
    rows.push_back({name + (range->is_own ? " *" : ""), std::to_string(range->term),
                    leader_cell(*range), followers_cell(*range, report)});
  }
  return table_text(rows, "<><<") + omitted;
}

std::string running_jobs_text(const convergence::Report& report) {
  std::string text;
  // A node that waits for the ring or its store has a recovery ahead, but has not begun it.
  if (report.recovery.is_running && report.condition >= Condition::Recovering) {
    text += fmt::format("recovery: {}\n", segments_text(report.recovery));
  }
  for (const convergence::CopyCauseText& cause : convergence::kCopyCauses) {
    if (const auto count =
            std::ranges::count(report.ranges, cause.name, &RangeReport::copy_cause)) {
      text += fmt::format("copying: this node's replica of {} copies keys, because {} ({})\n",
                          count == 1 ? "a range" : fmt::format("each of {} ranges", count),
                          cause.reason, cause.name);
    }
  }
  for (const convergence::TransferReport& transfer : report.transfers) {
    text += fmt::format("copy: {}\n", base::terminal_safe(transfer_text(transfer)));
  }
  if (report.handover.is_running) {
    text += fmt::format("handover: {}\n", segments_text(report.handover));
  }
  if (report.repair.is_running) {
    text += fmt::format("repair: {}\n", segments_text(report.repair));
  }
  if (report.scrub.is_running) {
    text += fmt::format("{}: {}\n", report.condition == Condition::Adopting ? "adoption" : "scrub",
                        scrubbed_keys_text(report.scrub));
  }
  return text;
}

std::string ordering_text(const convergence::OrderingReport& ordering) {
  if (ordering.failovers == 0) {
    return {};
  }
  std::string text = fmt::format("failover: {} {} the ring", ordering.datacenter,
                                 ordering.is_moving ? "is taking over" : "orders");
  for (const std::string& name : ordering.without) {
    text += ", without " + name;
  }
  if (ordering.in_file != ordering.datacenter) {
    text += fmt::format("; this overrides 'ordering_datacenter: {}' in the node's file",
                        ordering.in_file);
  }
  return base::terminal_safe(text) + "\n";
}

bool is_far_behind(const convergence::SiteReport& site) {
  constexpr double kHealthyLagSecondsMax = 5;
  return site.lag_seconds > kHealthyLagSecondsMax;
}

std::string lags_text(const convergence::OrderingReport& ordering) {
  std::string text;
  for (const convergence::SiteReport& site : ordering.followers) {
    text += fmt::format("lag: {} is {:.1f} s behind {}{}\n", base::terminal_safe(site.name),
                        site.lag_seconds, base::terminal_safe(ordering.datacenter),
                        is_far_behind(site) ? "; if that grows, check the link between them" : "");
  }
  return text;
}

/// Returns advice about members that are down. It is empty if the node's own reports name a cause,
/// which may call for another remedy.
std::string down_members_text(const convergence::Report& report) {
  const auto lacks_advice = [&](const convergence::MemberReport& member) {
    return member.condition == Condition::Down &&
           std::ranges::count(report.notices, member.name, &convergence::Notice::node) == 0;
  };
  if (!report.blocked_by.empty() || report.condition == Condition::Left || report.is_contacting ||
      std::ranges::none_of(report.members, lacks_advice)) {
    return {};
  }
  return "warning: start the members that are down, or replace them with 'kvferry ring add'; take "
         "no other node down until then\n";
}

std::string store_problems_text(const convergence::Report& report) {
  std::string text;
  for (const convergence::MemberReport& member : report.members) {
    if (member.refuses_writes) {
      text += fmt::format("the store of {} refuses writes: {}\n", base::terminal_safe(member.name),
                          member.is_self ? base::terminal_safe(report.store.write_refusal)
                                         : "that node's status has the cause");
    }
    if (member.condition == Condition::StoreDown && !member.is_self) {
      text += fmt::format("warning: {} cannot use its store; that node's status has the cause\n",
                          base::terminal_safe(member.name));
    }
  }
  if (report.store.slow_commit_ms != 0) {
    text += fmt::format(
        "warning: this node has a slow disk, on which a commit takes {} ms; check its load and its "
        "health\n",
        report.store.slow_commit_ms);
  }
  if (!report.store.copy_shortage.empty()) {
    text += fmt::format("warning: a backup or a replica's copy would fail, because this node {}\n",
                        base::terminal_safe(report.store.copy_shortage));
  }
  for (const std::string& warning : {report.store.disk_warning, report.store.memory_warning}) {
    text += warning.empty() ? "" : fmt::format("warning: {}\n", base::terminal_safe(warning));
  }
  if (!report.store.eviction_policy.empty()) {
    text += fmt::format(
        "warning: this node's server has the maxmemory-policy {}, but a ring over Redis does not "
        "work as an evicting cache; set noeviction, or use the store memory or memcached\n",
        base::terminal_safe(report.store.eviction_policy));
  }
  if (report.store.evictions != 0 && report.store.limit_bytes != 0) {
    text += fmt::format(
        "warning: this node's store has evicted {} keys; unless the ring is a cache, give the "
        "store more than {}\n",
        report.store.evictions, base::size_text(report.store.limit_bytes));
  }
  return text;
}

std::string_view verdict_of(const convergence::Report& report) {
  if (report.condition == Condition::Left) {
    return "ask a member about the ring's health, and stop this node or run 'kvferry ring join' on "
           "it";
  }
  return is_healthy(report) ? "the ring is healthy" : "the ring is not healthy";
}

/// Warns of a node that is added beside a member that is down, because it may have been meant to
/// replace that one.
std::string addition_warning_text(const ring::RingNode& seed, const convergence::Report& before) {
  const std::string name = convergence::name_of(convergence::entry_of(seed));
  std::string text;
  for (const convergence::MemberReport& member : before.members) {
    if (member.name == name && member.condition != Condition::Left) {
      return {};
    }
    if (member.condition == Condition::Down && member.name.starts_with(seed.datacenter + "/")) {
      text = fmt::format(
          "warning: {} is a further member, and does not replace {}, which is down; a replacement "
          "needs that member's rack and tokens\n",
          base::terminal_safe(name), base::terminal_safe(member.name));
    }
  }
  return text;
}

}  // namespace

bool is_healthy(const convergence::Report& report) {
  return (report.condition == Condition::Serving || report.condition == Condition::Left) &&
         report.blocked_by.empty() && report.unrepairable_keys == 0 &&
         std::ranges::all_of(report.members, is_in_order) &&
         std::ranges::none_of(report.ordering.followers, is_far_behind) &&
         std::ranges::none_of(report.ranges, makes_unhealthy);
}

std::string status_text(const convergence::Report& report) {
  std::string text = member_table(report) + "\n" + ranges_text(report);
  text += fmt::format("\n{} (*) is in state {}; {}.\n", base::terminal_safe(report.name),
                      name_of(report.condition), verdict_of(report));
  text += ordering_text(report.ordering);
  text += lags_text(report.ordering);
  text += running_jobs_text(report);
  text += down_members_text(report);
  text += store_problems_text(report);
  // A store that refuses writes, and an obstacle to a copy, have their own advice.
  if (report.unrepairable_keys != 0 && report.store.write_refusal.empty() &&
      report.copy_obstacle.empty()) {
    text += fmt::format(
        "unrepairable keys: {}; see the node's log, then free memory or run equal "
        "server versions\n",
        report.unrepairable_keys);
  }
  for (const convergence::Notice& notice : report.notices) {
    if (notice.text != report.blocked_by) {
      text += fmt::format("warning: {}\n", base::terminal_safe(notice.text));
    }
  }
  if (!report.blocked_by.empty()) {
    text += fmt::format("blocked: {}\n", base::terminal_safe(report.blocked_by));
  }
  return text;
}

std::string force_text(const convergence::Report& report) {
  if (report.force.action == convergence::ForceReport::Action::None) {
    return {};
  }
  return fmt::format("force: keeps {}\nforce: discards {}\n",
                     base::terminal_safe(report.force.keeps),
                     base::terminal_safe(report.force.discards));
}

std::string failover_loss_text(const std::string& previous, const convergence::Report& report) {
  std::string text;
  for (const std::string& name : report.ordering.without) {
    text += name == previous ? fmt::format(
                                   "warning: writes that {0} acknowledged to its own clients, and "
                                   "had not yet sent on, are lost.\n"
                                   "Writes at DC_EACH_SAFE_QUORUM, and quorum writes through other "
                                   "datacenters, are kept.\n"
                                   "If {0} still runs without an ordering_lease, stop its nodes: "
                                   "its further writes are lost too.\n",
                                   base::terminal_safe(name))
                             : fmt::format(
                                   "warning: if {} has been made the ordering datacenter "
                                   "meanwhile, one side's writes are lost.\n",
                                   base::terminal_safe(name));
  }
  return text;
}

std::string change_warning_text(const convergence::OperatorCommand& command,
                                const convergence::Report& before) {
  using Kind = convergence::OperatorCommand::Kind;
  std::string text;
  if (command.kind == Kind::ForcedAdd || command.kind == Kind::ForcedRemove) {
    text =
        "warning: acknowledged writes that only the unreachable members have are lost.\n"
        "If those members still run, stop them: they may acknowledge further writes, which are "
        "lost too.\n";
  }
  if (command.kind == Kind::Add || command.kind == Kind::ForcedAdd) {
    return text + addition_warning_text(command.seed, before);
  }
  const bool removes = command.kind == Kind::Remove || command.kind == Kind::ForcedRemove;
  const auto subject = std::ranges::find_if(before.members, [&](const auto& member) {
    return removes ? member.name == command.node || member.address == command.node
                   : (command.kind == Kind::Leave || command.kind == Kind::ForcedLeave) &&
                         member.is_self;
  });
  if (subject == before.members.end() || subject->condition == Condition::Left) {
    return text;
  }
  // A name has the form datacenter/rack/token.
  const std::string datacenter = subject->name.substr(0, subject->name.find('/'));
  const auto rack_of = [](const std::string& name) { return name.substr(0, name.rfind('/')); };
  std::set<std::string> racks;
  for (const convergence::MemberReport& member : before.members) {
    if (member.name.starts_with(datacenter + "/") && member.name != subject->name &&
        member.condition != Condition::Left && member.condition != Condition::Leaving) {
      racks.insert(rack_of(member.name));
    }
  }
  if (!racks.empty() && racks.size() < kRacksWithSpareMin &&
      !racks.contains(rack_of(subject->name))) {
    text += fmt::format(
        "warning: {} will have {} {} of each key and no spare replica, so the next failure stops "
        "its quorum requests; add a rack with 'kvferry ring add'\n",
        base::terminal_safe(datacenter), racks.size(), racks.size() == 1 ? "replica" : "replicas");
  }
  return text;
}

std::string segments_text(const convergence::Progress& job) {
  if (job.total == 0) {
    return "starting";
  }
  const double share = static_cast<double>(job.done) / static_cast<double>(job.total);
  return fmt::format("{:.0f} % ({} of {} segments)", std::floor(std::min(share, 1.0) * 100),
                     job.done, job.total);
}

std::string scrubbed_keys_text(const convergence::Progress& scrub) {
  return fmt::format("{} of about {} keys", scrub.done, std::max(scrub.done, scrub.total));
}

}  // namespace kvferry::cli
