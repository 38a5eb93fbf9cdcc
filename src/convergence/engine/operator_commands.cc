#include "convergence/engine/operator_commands.h"

#include <algorithm>
#include <string>
#include <utility>

#include "convergence/engine/node.h"
#include "convergence/engine/reporting.h"

namespace kvferry::convergence {
namespace {

base::Error refusal(std::string text) {
  return {base::ErrorCode::InvalidInput, std::move(text)};
}

/// Refuses to take the last member out of the ring, or out of the ordering datacenter.
base::Result<void> check_dispensable(const Node& node, NodeId id) {
  const std::string& datacenter = node.roster.find(id)->entry.datacenter;
  const bool is_ordering = datacenter == node.settings.options.ordering_datacenter;
  const bool has_successor = std::ranges::any_of(node.roster.all(), [&](const auto& other) {
    const RosterEntry& entry = other.second.entry;
    return other.first != id && entry.standing == Standing::Member &&
           (!is_ordering || entry.datacenter == datacenter);
  });
  if (!has_successor) {
    return refusal(node.name(id) + " is the last member of " +
                   (is_ordering ? "the ordering datacenter" : "the ring"));
  }
  return {};
}

base::Result<void> leave(Node& node) {
  RosterEntry entry = node.roster.own().entry;
  if (entry.standing != Standing::Member) {
    return {};
  }
  if (auto dispensable = check_dispensable(node, node.self()); !dispensable) {
    return dispensable;
  }
  for (const MemberReport& member : report_of(node).members) {
    if (member.condition != Condition::Serving && member.condition != Condition::Left) {
      return refusal("a node can leave only while all members are serving, and " + member.name +
                     " is " + std::string(name_of(member.condition)) +
                     "; wait for it, or remove it if it is gone for good");
    }
  }
  entry.standing = Standing::Leaving;
  return node.membership.amend(entry);
}

base::Result<void> join(Node& node) {
  RosterEntry entry = node.roster.own().entry;
  if (entry.standing == Standing::Member) {
    return {};
  }
  entry.standing = Standing::Member;
  node.clock.observe(entry.joined);
  entry.joined = node.clock.next();
  return node.membership.amend(entry);
}

base::Result<void> remove(Node& node, const std::string& name) {
  const auto is_named = [&](const auto& one) {
    return !name.empty() && (one.second.name == name || one.second.address == name);
  };
  const auto is_target = [&](const auto& one) {
    return is_named(one) && one.second.entry.standing != Standing::Left &&
           !node.peers.is_up(one.first);
  };
  const auto& all = node.roster.all();
  const auto member = std::ranges::find_if(all, is_target);
  if (member == all.end()) {
    const auto named = std::ranges::find_if(all, is_named);
    if (named == all.end()) {
      return refusal("the ring has no such member; `kvferry ring status` shows their names");
    }
    if (named->second.entry.standing == Standing::Left) {
      return {};
    }
    return refusal("that node is up; use `leave` on it, so that it hands its keys over");
  }
  if (auto dispensable = check_dispensable(node, member->first); !dispensable) {
    return dispensable;
  }
  RosterEntry entry = member->second.entry;
  entry.standing = Standing::Left;
  return node.membership.amend(entry);
}

}  // namespace

base::Result<void> run_command(Node& node, const OperatorCommand& command) {
  using Kind = OperatorCommand::Kind;
  if (command.kind == Kind::EnableReadRepair || command.kind == Kind::DisableReadRepair) {
    node.hint_sender.set_read_repair(command.kind == Kind::EnableReadRepair);
    return {};
  }
  if (command.kind == Kind::Force && node.membership.is_undecided()) {
    node.membership.assume_new_ring();
    return {};
  }
  // Removing a dead member is the way out for a ring that it left halfway through switching.
  if (node.state.get().phase < (command.kind == Kind::Remove ? Phase::Switched : Phase::Enforced)) {
    const std::string obstacle = node.membership.obstacle();
    return refusal("the ring does not use versions yet" +
                   (obstacle.empty() ? "" : ": " + obstacle));
  }
  switch (command.kind) {
    case Kind::Repair:
      node.anti_entropy.request_pass();
      return {};
    case Kind::Scrub:
      node.scrubber.request();
      return {};
    case Kind::Leave:
      return leave(node);
    case Kind::Join:
      return join(node);
    case Kind::Remove:
      return remove(node, command.node);
    default:
      break;
  }
  if (condition_of(node) != Condition::Recovering) {
    return refusal("this node is not recovering");
  }
  node.recovery.force();
  return {};
}

}  // namespace kvferry::convergence
