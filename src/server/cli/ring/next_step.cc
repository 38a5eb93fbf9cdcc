#include "server/cli/ring/next_step.h"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <optional>
#include <vector>

#include "core/base/printable.h"
#include "server/cli/ring/node_names.h"
#include "server/cli/subcommand.h"

namespace kvferry::cli {
namespace {

using convergence::Condition;
using convergence::MemberReport;
using convergence::Notice;
using convergence::Report;
using ForceAction = convergence::ForceReport::Action;

struct NextStep {
  std::string advice{};
  std::vector<std::string> commands{};
  /// Starting these hosts' nodes loses nothing, so the advice holds only if they cannot return.
  std::vector<std::string> down_hosts{};
};

std::string datacenter_of(const std::string& name) {
  return name.substr(0, name.find('/'));
}

/// Each step returns nothing if its subject is in order. An earlier one may be the cause of a
/// later.
class StepFinder {
 public:
  StepFinder(const Report& report, std::string_view console)
      : report_(report), console_(shell_word(console)) {}

  NextStep find() const {
    for (const auto step : {&StepFinder::mend_own_store, &StepFinder::choose_history,
                            &StepFinder::admit_host, &StepFinder::fail_over, &StepFinder::end_doubt,
                            &StepFinder::bring_back_members, &StepFinder::ask_member}) {
      if (std::optional<NextStep> found = (this->*step)()) {
        return std::move(*found);
      }
    }
    if (report_.blocked_by.empty() || report_.is_block_passing) {
      return {"the ring is healing by itself, so wait"};
    }
    return {"do what the line 'blocked:' says, and look again", {command("status")}};
  }

 private:
  std::string command(std::string_view verb, std::string_view operand = {}) const {
    return fmt::format("kvferry ring {} {}{}{}", verb, console_, operand.empty() ? "" : " ",
                       shell_word(operand));
  }

  /// Whether the members that seem down may yet answer, or reject this node's certificate.
  bool is_early() const {
    return report_.condition == Condition::Starting || report_.is_contacting;
  }

  NextStep force(std::string_view reason) const {
    return {fmt::format("{}. This command keeps {}, and discards {}", reason, report_.force.keeps,
                        report_.force.discards),
            {command("force")}};
  }

  std::optional<NextStep> mend_own_store() const {
    if (report_.condition == Condition::StoreDown && report_.force.action == ForceAction::None) {
      return NextStep{
          "start or mend this node's store, as the line 'blocked:' says. The node then recovers by "
          "itself",
          {command("status")}};
    }
    if (!report_.store.write_refusal.empty() ||
        (report_.unrepairable_keys != 0 && report_.copy_obstacle.empty())) {
      return NextStep{
          "make room in this node's store, or correct the cause above. Then copy the writes that "
          "it has missed",
          {command("repair")}};
    }
    return std::nullopt;
  }

  std::optional<NextStep> choose_history() const {
    if (report_.force.action != ForceAction::ChooseHistory &&
        report_.force.action != ForceAction::ChooseLog) {
      return std::nullopt;
    }
    if (report_.condition == Condition::Foreign) {
      return NextStep{
          "a majority goes on without this node. To keep that history, copy the files of this "
          "node's store, which will be emptied, and run this on a node that serves",
          {"kvferry ring force"}};
    }
    return force(
        "stop the applications, and copy the files of the stores that you give up. Then run this "
        "only on a node whose history should stay");
  }

  std::optional<NextStep> admit_host() const {
    const auto notice = std::ranges::find_if(report_.notices, &Notice::is_blocking);
    if (notice == report_.notices.end() || notice->kind == Notice::Kind::Doubt) {
      return std::nullopt;
    }
    const std::string host(host_in(notice->address));
    if (notice->kind == Notice::Kind::Replaced) {
      return NextStep{"another host has replaced " + notice->node + ", so run this on " + host,
                      {"systemctl disable --now kvferry"}};
    }
    if (notice->kind != Notice::Kind::Proposed) {
      return NextStep{
          "correct " + notice->node + " as the line 'blocked:' says, and then run this on " + host,
          {"systemctl restart kvferry"}};
    }
    const std::string seed = seed_of(notice->node, notice->address, notice->tokens);
    if (report_.condition == Condition::Proposed) {
      return NextStep{"if this node's file and seeds are right, run this on a member",
                      {"kvferry ring add " + shell_word(seed)}};
    }
    return NextStep{"make " + notice->node + " a member", {command("add", seed)}};
  }

  /// Returns the voters that are down in some range that has no majority without them.
  std::vector<std::string> lost_voters() const {
    for (const convergence::RangeReport& range : report_.ranges) {
      std::vector<std::string> lost;
      std::size_t voters = 0;
      for (const convergence::RangeReplicaReport& replica : range.replicas) {
        const auto member = std::ranges::find(report_.members, replica.name, &MemberReport::name);
        voters += replica.is_voter ? 1 : 0;
        if (replica.is_voter && member != report_.members.end() &&
            member->condition == Condition::Down) {
          lost.push_back(replica.name);
        }
      }
      if (!lost.empty() && 2 * lost.size() >= voters) {
        return lost;
      }
    }
    return {};
  }

  /// Whether so many replicas of some range are down there that a plain `remove` is refused.
  bool has_lost_majority(const std::string& datacenter) const {
    return std::ranges::any_of(report_.ranges, [&](const convergence::RangeReport& range) {
      std::size_t racks = 0;
      std::size_t up = 0;
      for (const convergence::RangeReplicaReport& replica : range.replicas) {
        const auto member = std::ranges::find(report_.members, replica.name, &MemberReport::name);
        if (datacenter_of(replica.name) == datacenter && member != report_.members.end()) {
          ++racks;
          up += member->condition == Condition::Down ? 0U : 1U;
        }
      }
      return racks > 2 ? 2 * up <= racks : racks != 0 && up == 0;
    });
  }

  std::vector<std::string> down_hosts() const {
    std::vector<std::string> hosts;
    for (const MemberReport& member : report_.members) {
      if (member.condition == Condition::Down) {
        hosts.emplace_back(member.address.empty() ? member.name : host_in(member.address));
      }
    }
    return hosts;
  }

  std::optional<NextStep> fail_over() const {
    const std::string own = datacenter_of(report_.name);
    const std::vector<std::string> lost = lost_voters();
    const bool has_lost_ordering = !lost.empty() && datacenter_of(lost.front()) != own;
    if (down_hosts().empty() || is_early() || !(report_.ordering.is_fenced || has_lost_ordering)) {
      return std::nullopt;
    }
    return NextStep{
        "make sure that all nodes of the unreachable datacenters have stopped, and give up the "
        "writes that only they have",
        {command("failover --force", own)},
        down_hosts()};
  }

  std::optional<NextStep> end_doubt() const {
    if (report_.force.action == ForceAction::RefillAnyway) {
      return force("no other replica is known to have all writes of this node");
    }
    if (report_.force.action == ForceAction::KeepData) {
      return force("no replica is known to be intact, so choose the node that you trust most");
    }
    return std::nullopt;
  }

  std::optional<NextStep> bring_back_members() const {
    std::vector<std::string> down;
    for (const MemberReport& member : report_.members) {
      if (member.condition == Condition::Down) {
        down.push_back(member.name);
      }
    }
    // Mending a store loses nothing, so it comes before any step that gives up a member.
    if (down.empty() || is_early() ||
        std::ranges::count(report_.members, Condition::StoreDown, &MemberReport::condition) != 0) {
      return std::nullopt;
    }
    NextStep step = go_on_without(down);
    step.down_hosts = down_hosts();
    return step;
  }

  NextStep remove_site(const std::string& site, const std::vector<std::string>& down) const {
    const bool is_given_up = std::ranges::count(report_.ordering.without, site) != 0;
    NextStep step{"make sure of that, and give up the writes that only " + site + " has"};
    for (const std::string& name : down) {
      if (datacenter_of(name) == site) {
        step.commands.push_back(command(is_given_up ? "remove" : "remove --force", name));
      }
    }
    return step;
  }

  /// Returns the notice of a host that is proposed in the place of one of these members, or null.
  const Notice* find_successor(const std::vector<std::string>& down) const {
    const auto found = std::ranges::find_if(report_.notices, [&down](const Notice& notice) {
      return notice.kind == Notice::Kind::Proposed && std::ranges::count(down, notice.node) != 0;
    });
    return found == report_.notices.end() ? nullptr : &*found;
  }

  NextStep go_on_without(const std::vector<std::string>& down) const {
    const bool is_held_up = !report_.blocked_by.empty() && !report_.is_block_passing;
    const auto waiting =
        std::ranges::find(report_.members, Condition::Recovering, &MemberReport::condition);
    const bool is_peer_waiting = waiting != report_.members.end() && !waiting->is_self;
    const Notice* const successor = find_successor(down);
    if (is_held_up && waiting != report_.members.end() && successor != nullptr) {
      return NextStep{
          fmt::format(
              "as after a return to snapshots from before its replacement, let {} replace {}, "
              "and give up the writes that only the old host has",
              host_in(successor->address), successor->node),
          {command("add --force",
                   seed_of(successor->node, successor->address, successor->tokens))}};
    }
    // A peer's recovery also holds up the log of a serving node, but only that peer can end it.
    const bool has_own_cause = !is_peer_waiting || report_.condition != Condition::Serving;
    if (is_held_up && has_own_cause &&
        (report_.force.action == ForceAction::EndRecovery ||
         report_.force.action == ForceAction::StartRing)) {
      return force("go on without that data");
    }
    if (const std::vector<std::string> lost = lost_voters(); !lost.empty()) {
      NextStep step{
          "make sure of that, save this replica with 'kvferry ring backup --force FILE', and give "
          "up the writes that only the lost nodes have"};
      for (const std::string& name : lost) {
        step.commands.push_back(command("remove --force", name));
      }
      return step;
    }
    if (const std::string site = datacenter_of(down.front()); has_lost_majority(site)) {
      return remove_site(site, down);
    }
    if (is_held_up && is_peer_waiting) {
      return NextStep{fmt::format("run this on {}", host_in(waiting->address)),
                      {"kvferry ring status"}};
    }
    if (successor != nullptr) {
      return NextStep{
          fmt::format("let {} replace {}", host_in(successor->address), successor->node),
          {command("add", seed_of(successor->node, successor->address, successor->tokens))}};
    }
    // If the member shares its rack, a removal would give its keys to nodes that may lack the room.
    const std::string rack = down.front().substr(0, down.front().rfind('/') + 1);
    if (std::ranges::count_if(report_.members, [&rack](const MemberReport& member) {
          return member.name.starts_with(rack) && member.condition != Condition::Left;
        }) > 1) {
      return NextStep{"write the files for a replacement, start it with them, and look again",
                      {replacing_command(down.front())}};
    }
    return NextStep{fmt::format("start a replacement with the files of '{}', and look again. "
                                "If you want one replica fewer instead, take the node out",
                                replacing_command(down.front())),
                    {command("remove", down.front())}};
  }

  /// Without --remove, the new host would divide the member's range instead of taking it over.
  std::string replacing_command(const std::string& name) const {
    const std::string& address =
        std::ranges::find(report_.members, name, &MemberReport::name)->address;
    const std::string seed = seed_of(name, "NEW_HOST");
    return fmt::format("kvferry ring init --update DIR --remove {} {}",
                       shell_word(address.empty() ? "OLD_HOST" : address),
                       shell_word(seed.substr(0, seed.rfind(':'))));
  }

  std::optional<NextStep> ask_member() const {
    for (const MemberReport& member : report_.members) {
      const bool is_in_doubt = std::ranges::any_of(report_.notices, [&](const Notice& notice) {
        return notice.kind == Notice::Kind::Doubt && notice.node == member.name;
      });
      if (!member.is_self && (member.refuses_writes || member.condition == Condition::StoreDown ||
                              member.condition == Condition::Off || is_in_doubt)) {
        return NextStep{fmt::format("{} has the cause, so run this on {}", member.name,
                                    host_in(member.address)),
                        {"kvferry ring status"}};
      }
    }
    return std::nullopt;
  }

  const Report& report_;
  std::string console_;
};

}  // namespace

std::string next_step_text(const Report& report, std::string_view console) {
  const NextStep step = StepFinder(report, console).find();
  std::string text = "next: ";
  if (!step.down_hosts.empty()) {
    text +=
        fmt::format("start the node on {}:\n  systemctl start kvferry\nOnly if {} gone for good, ",
                    base::terminal_safe(fmt::to_string(fmt::join(step.down_hosts, " and "))),
                    step.down_hosts.size() == 1 ? "it is" : "they are");
  }
  text +=
      fmt::format("{}{}\n", base::terminal_safe(step.advice), step.commands.empty() ? '.' : ':');
  for (const std::string& command : step.commands) {
    text += fmt::format("  {}\n", base::terminal_safe(command));
  }
  return text;
}

}  // namespace kvferry::cli
