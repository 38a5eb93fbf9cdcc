#include "proxy/topology/group_source.h"

#include <algorithm>
#include <utility>

#include "proxy/topology/node_rules.h"
#include "proxy/topology/warnings.h"

namespace kvferry::topology {
namespace {

/// Returns the position in `group` of the server that was its primary before a reload.
std::optional<std::size_t> earlier_primary(const Layout& before,
                                           const backend::ServerGroup& group) {
  const auto shard = std::ranges::find(before.shards, group.name, &Shard::name);
  for (std::size_t index = 0; shard != before.shards.end() && index < group.servers.size();
       ++index) {
    const placement::ServerOptions& server = group.servers[index];
    if (server.host == shard->primary.host && server.port == shard->primary.port) {
      return index;
    }
  }
  return std::nullopt;
}

}  // namespace

GroupSource::GroupSource(SourceContext context)
    : context_(std::move(context)),
      schedule_(context_.loop, context_.options.topology,
                net::Timer::Callback::to<&GroupSource::begin_round>(this)),
      slow_timer_(net::Timer::Callback::to<&GroupSource::end_round>(this)) {
  const backend::TopologyOptions& options = context_.options.topology;
  const NodeRules rules(options);
  for (const backend::ServerGroup& configured : options.groups) {
    Group& group = groups_.emplace_back();
    for (const placement::ServerOptions& server : configured.servers) {
      Member& member = group.members.emplace_back();
      member.connection =
          std::make_unique<NodeConnection>(context_, rules.with_zone(server), NodeKind::Server);
      member.is_stale =
          context_.memory.stale_members.contains(address_label(server.host, server.port));
    }
    if (options.role_source == backend::RoleSource::Config) {
      group.primary = 0;
    } else if (context_.before != nullptr) {
      group.primary = earlier_primary(*context_.before, configured);
    }
  }
}

SourceMemory GroupSource::memory() const {
  SourceMemory memory;
  for (const Group& group : groups_) {
    for (const Member& member : group.members) {
      if (member.is_stale) {
        const placement::ServerOptions& server = member.connection->server();
        memory.stale_members.insert(address_label(server.host, server.port));
      }
    }
  }
  return memory;
}

void GroupSource::refresh() {
  doubts_primaries_ = true;
  schedule_.request();
}

void GroupSource::begin_round() {
  if (context_.options.topology.role_source == backend::RoleSource::Config) {
    schedule_.finish(RefreshOutcome::Settled);
    context_.on_layout(layout());
    context_.on_success();
    return;
  }
  context_.loop.timers().arm(slow_timer_, context_.loop.now() + kSlowServerWait);
  const bool doubts_primaries = std::exchange(doubts_primaries_, false);
  for (Group& group : groups_) {
    for (std::size_t index = 0; index < group.members.size(); ++index) {
      Member& member = group.members[index];
      ask_role(member, group.primary ? doubts_primaries && index == group.primary
                                     : member.role == Role::Replica);
    }
  }
}

void GroupSource::ask_role(Member& member, bool needs_new_connection) {
  if (member.connection->is_busy()) {
    return;
  }
  if (needs_new_connection) {
    member.connection->close();
  }
  member.connection->ask(role_commands(), [this, &member, is_open = member.connection->is_open()](
                                              const NodeConnection::Answer& answer) {
    on_role(member, is_open, answer);
  });
}

void GroupSource::on_role(Member& member, bool is_same_connection,
                          const NodeConnection::Answer& answer) {
  const base::Result<Role> role = answer ? parse_role((*answer)[0], (*answer)[1]) : answer.error();
  member.was_asked = true;
  member.address = member.connection->address();
  member.was_promoted = role && *role == Role::Primary && is_same_connection &&
                        (member.was_promoted || member.role == Role::Replica);
  member.role = role ? std::optional(*role) : std::nullopt;
  member.is_stale = member.is_stale && member.role != Role::Replica;
  member.problem = role ? "" : role.error().text();
  const auto is_asking = [](const Group& group) {
    return std::ranges::any_of(group.members,
                               [](const Member& one) { return one.connection->is_busy(); });
  };
  if (schedule_.is_refreshing() && std::ranges::none_of(groups_, is_asking)) {
    end_round();
  }
}

void GroupSource::elect(Group& group) {
  std::vector<std::size_t> claimants;
  for (std::size_t index = 0; index < group.members.size(); ++index) {
    if (Member& member = group.members[index]; member.role == Role::Primary) {
      claimants.push_back(index);
      // A stale member's name may now resolve to the primary in use, and then it is stale no
      // longer.
      member.is_stale = member.is_stale && member.address != group.primary_address;
    }
  }
  const auto candidate = std::ranges::find_if(
      claimants, [&](std::size_t index) { return !group.members[index].is_stale; });
  if (group.primary) {
    Member& current = group.members[*group.primary];
    current.is_stale = current.was_asked && !current.role && candidate != claimants.end();
    if (current.role == Role::Replica || current.is_stale) {
      group.primary.reset();
    }
  }
  if (!group.primary && candidate != claimants.end()) {
    group.primary = *candidate;
  } else if (!group.primary && claimants.size() == 1) {
    group.primary = claimants.front();
  }
  if (!group.primary) {
    return;
  }
  Member& primary = group.members[*group.primary];
  if (primary.role == Role::Primary) {
    group.primary_address = primary.address;
  }
  const bool is_healthy = primary.role == Role::Primary && !primary.connection->is_busy();
  for (const std::size_t index : claimants) {
    Member& member = group.members[index];
    member.is_stale = member.is_stale || (is_healthy && !member.was_promoted);
  }
  primary.is_stale = false;
}

std::string GroupSource::problem_of(const Group& group) {
  std::vector<std::string> claimants;
  std::vector<std::string> problems;
  for (const Member& member : group.members) {
    const std::string& label = member.connection->server().label;
    if (member.role == Role::Primary) {
      claimants.push_back(label);
    } else if (member.was_asked) {
      problems.push_back(label + ": " + (member.role ? "it is a replica" : member.problem));
    }
  }
  if (claimants.size() > 1) {
    return "has more than one primary" + list_reasons(claimants);
  }
  if (group.primary && !claimants.empty()) {
    const Member& current = group.members[*group.primary];
    if (current.was_asked && !current.role) {
      return "does not fail over to " + claimants.front() +
             ", which may lack data because it has not been a replica of the primary; to use it, "
             "remove the primary from the group and reload" +
             list_reasons({current.connection->server().label + ": " + current.problem});
    }
  }
  const bool are_all_asked = problems.size() == group.members.size();
  return are_all_asked ? "has no primary" + list_reasons(problems) : "";
}

void GroupSource::end_round() {
  slow_timer_.cancel();
  std::string failure;
  for (std::size_t index = 0; index < groups_.size(); ++index) {
    elect(groups_[index]);
    const std::string problem = problem_of(groups_[index]);
    if (failure.empty() && !problem.empty()) {
      failure = "group " + excerpt(context_.options.topology.groups[index].name) + " " + problem;
    }
  }
  const auto has_primary = [](const Group& group) { return group.primary.has_value(); };
  const bool is_settled = failure.empty() && std::ranges::all_of(groups_, has_primary);
  schedule_.finish(is_settled ? RefreshOutcome::Settled : RefreshOutcome::Unsettled);
  // A failure in one group must not hold back the failover of another.
  const auto can_serve = [&](const Group& group) {
    return has_primary(group) ||
           (!failure.empty() && std::ranges::any_of(group.members, [](const Member& member) {
             return member.role == Role::Replica;
           }));
  };
  const bool is_worth_reporting = reported_ || std::ranges::any_of(groups_, can_serve);
  if (Layout now = layout(); is_worth_reporting && now != reported_) {
    context_.on_layout(reported_.emplace(std::move(now)));
  }
  if (!failure.empty()) {
    context_.on_failure(std::move(failure));
  } else if (is_worth_reporting) {
    context_.on_success();
  }
}

Layout GroupSource::layout() const {
  Layout layout;
  for (std::size_t number = 0; number < groups_.size(); ++number) {
    const backend::ServerGroup& configured = context_.options.topology.groups[number];
    const Group& group = groups_[number];
    Shard& shard = layout.shards.emplace_back();
    shard.name = configured.name;
    shard.weight = configured.weight;
    shard.primary = unknown_primary(configured.name);
    for (std::size_t index = 0; index < group.members.size(); ++index) {
      const Member& member = group.members[index];
      if (index == group.primary) {
        shard.primary = member.connection->server();
      } else {
        shard.replicas.push_back({member.connection->server(),
                                  member.role == Role::Primary ? "it is not a replica" : ""});
      }
    }
  }
  return layout;
}

}  // namespace kvferry::topology
