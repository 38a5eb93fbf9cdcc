#include "topology/group_source.h"

#include <algorithm>
#include <utility>

#include "topology/node_rules.h"
#include "topology/warnings.h"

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
      group.members.emplace_back().connection =
          std::make_unique<NodeConnection>(context_, rules.with_zone(server), NodeKind::Server);
    }
    if (options.role_source == backend::RoleSource::Config) {
      group.primary = 0;
    } else if (context_.before != nullptr) {
      group.primary = earlier_primary(*context_.before, configured);
    }
  }
}

void GroupSource::begin_round() {
  if (context_.options.topology.role_source == backend::RoleSource::Config) {
    schedule_.finish(RefreshOutcome::Settled);
    context_.on_layout(layout());
    return;
  }
  context_.loop.timers().arm(slow_timer_, context_.loop.now() + kSlowServerWait);
  for (Group& group : groups_) {
    for (Member& member : group.members) {
      if (!member.connection->is_busy()) {
        member.connection->ask(
            role_commands(),
            [this, &member](const NodeConnection::Answer& answer) { on_role(member, answer); });
      }
    }
  }
}

void GroupSource::on_role(Member& member, const NodeConnection::Answer& answer) {
  const base::Result<Role> role = answer ? parse_role((*answer)[0], (*answer)[1]) : answer.error();
  member.was_asked = true;
  member.role = role ? std::optional(*role) : std::nullopt;
  member.problem = role ? "" : role.error().text();
  const auto is_asking = [](const Group& group) {
    return std::ranges::any_of(group.members,
                               [](const Member& one) { return one.connection->is_busy(); });
  };
  if (schedule_.is_refreshing() && std::ranges::none_of(groups_, is_asking)) {
    end_round();
  }
}

std::string GroupSource::elect(Group& group) {
  std::vector<std::size_t> primaries;
  std::vector<std::string> labels;
  std::vector<std::string> problems;
  for (std::size_t index = 0; index < group.members.size(); ++index) {
    const Member& member = group.members[index];
    const std::string& label = member.connection->server().label;
    if (member.role == Role::Primary) {
      primaries.push_back(index);
      labels.push_back(label);
    } else if (member.was_asked) {
      problems.push_back(label + ": " + (member.role ? "it is a replica" : member.problem));
    }
  }
  if (group.primary) {
    // A former primary that restarts comes back empty and as a primary, so it must not win.
    const Member& current = group.members[*group.primary];
    const bool is_replaced = current.was_asked && !current.role && !primaries.empty();
    if (current.role == Role::Replica || is_replaced) {
      group.primary.reset();
    }
  }
  if (!group.primary && !primaries.empty()) {
    group.primary = primaries.front();
  }
  if (primaries.size() > 1) {
    return "has more than one primary" + list_reasons(labels);
  }
  const bool are_all_asked = problems.size() == group.members.size();
  return are_all_asked ? "has no primary" + list_reasons(problems) : "";
}

void GroupSource::end_round() {
  slow_timer_.cancel();
  std::string failure;
  for (std::size_t index = 0; index < groups_.size(); ++index) {
    const std::string problem = elect(groups_[index]);
    if (failure.empty() && !problem.empty()) {
      failure = "group " + excerpt(context_.options.topology.groups[index].name) + " " + problem;
    }
  }
  const auto has_primary = [](const Group& group) { return group.primary.has_value(); };
  const bool is_settled = failure.empty() && std::ranges::all_of(groups_, has_primary);
  schedule_.finish(is_settled ? RefreshOutcome::Settled : RefreshOutcome::Unsettled);
  // The trouble of one group must not hold back the failover of another.
  const bool is_worth_reporting = reported_ || std::ranges::any_of(groups_, has_primary);
  if (Layout now = layout(); is_worth_reporting && (failure.empty() || now != reported_)) {
    context_.on_layout(reported_.emplace(std::move(now)));
  }
  if (!failure.empty()) {
    context_.on_failure(std::move(failure));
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
