#include "ring/engine/member_commands.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "ring/engine/node.h"
#include "ring/engine/reporting.h"

namespace kvferry::convergence {
namespace {

using members::Change;

base::Error refused_change(std::string text) {
  return {base::ErrorCode::InvalidInput, std::move(text)};
}

/// Refuses to take the last member out of the ring, or out of the ordering datacenter.
base::Result<void> check_dispensable(const Node& node, NodeId id) {
  const std::string& datacenter = node.context.roster.find(id)->entry.datacenter;
  const bool is_ordering = datacenter == node.directory.ordering().datacenter;
  const bool has_successor = std::ranges::any_of(node.context.roster.all(), [&](const auto& other) {
    const RosterEntry& entry = other.second.entry;
    return other.first != id && entry.member_state == MemberState::Member &&
           (!is_ordering || entry.datacenter == datacenter);
  });
  if (!has_successor) {
    return refused_change(node.context.name(id) + " is the last member of " +
                          (is_ordering ? "the ordering datacenter" : "the ring"));
  }
  return {};
}

base::Result<void> check_all_serve(const Node& node) {
  for (const MemberReport& member : report_members(node)) {
    const bool only_plans = member.is_self && member.condition == Condition::Leaving;
    if (member.condition != Condition::Serving && member.condition != Condition::Left &&
        !only_plans) {
      return refused_change("a node can leave only while all members are serving, and " +
                            member.name + " is " + std::string(name_of(member.condition)) +
                            "; wait for it, or remove it if it is gone for good");
    }
    if (member.refuses_writes && !member.is_self && member.condition != Condition::Left) {
      return refused_change("the store of " + member.name +
                            " refuses writes, so it could take no keys");
    }
  }
  return {};
}

/// Whether the replica `id` of `range` is reachable, and still has every write that it has
/// confirmed.
bool is_witness(const Node& node, NodeId id, const Range& range) {
  const NodeStatus* const status = node.context.peers.in_step(id);
  const bool is_self = id == node.context.self();
  if (is_self ? !node.context.state.is_ready()
              : status == nullptr || !node.context.peers.is_responsive(id)) {
    return false;
  }
  const RangeStatus* const log =
      node.directory.is_on()
          ? node.directory.status_of(id, node.directory.layout()->ranges[range.index])
          : nullptr;
  return (is_self ? node.context.state.get() : status->state).complete.contains(range.places) &&
         (!node.directory.is_on() || (log != nullptr && log->is_current));
}

/// Refuses to remove or replace member `id` unless every acknowledged write is certain to be on
/// another, reachable replica. Each range therefore needs enough reachable replicas with complete
/// data in the member's datacenter: one if it has at most two there, and otherwise a majority.
/// Exactly half is not enough then, because the other half may be running beyond a network
/// partition, and half can acknowledge updates at the consistency level DC_ONE. Ranges that the
/// member does not own are checked too, since it may still be handing their keys over.
base::Result<void> check_witnesses(const Node& node, NodeId id, std::string_view verb) {
  const std::string& datacenter = node.context.roster.find(id)->entry.datacenter;
  if (node.directory.ordering().omits(datacenter) ||
      !node.context.settings.has(Safeguard::RemovalWitnesses)) {
    return {};
  }
  for (const Range& range : node.context.layout().ranges()) {
    int owners = 0;
    int witnesses = 0;
    for (const Owner& owner : range.owners) {
      if (node.context.layout().datacenters()[owner.datacenter].name == datacenter) {
        ++owners;
        witnesses += owner.id != id && is_witness(node, owner.id, range) ? 1 : 0;
      }
    }
    if (witnesses < (owners > 2 ? (owners / 2) + 1 : 1)) {
      return refused_change(
          node.context.name(id) +
          " may have acknowledged writes that the reachable replicas lack, because " +
          "no majority of them is up and complete; bring them back, or use `kvferry ring " +
          std::string(verb) + " --force`, which can lose those writes");
    }
  }
  return {};
}

base::Result<void> check_removal(const Node& node, const Change& change) {
  const NodeId id = id_of(change.entry);
  if (node.context.peers.is_up(id)) {
    return refused_change("that node is up; use `leave` on it, so that it hands its keys over");
  }
  if (auto dispensable = check_dispensable(node, id); !dispensable || change.is_forced) {
    return dispensable;
  }
  const base::Result<void> witnessed = check_witnesses(node, id, "remove");
  return witnessed ? check_room_of_heirs(node.context, id, "remove") : witnessed;
}

/// Whether the writes that `member` has acknowledged are guaranteed to survive any single fault,
/// which needs three racks in its datacenter and stores that fsync. If so, service discovery may
/// replace the member with an empty host only after check_witnesses() has found those writes on
/// other replicas, because unreachable members may still be serving beyond a network partition. A
/// ring without that guarantee can lose data anyway, so it allows the replacement without the
/// check.
bool outlives_one_host(const Node& node, const Roster::Member& member) {
  constexpr std::ptrdiff_t kRacksMin = 3;
  const StoreOpening& store = node.context.state.opening();
  const bool keeps_writes = store.syncs_writes || store.format == kDurableFormat;
  const auto datacenters = node.context.layout().datacenters();
  const auto is_there = [&](const Owner& owner) {
    return datacenters[owner.datacenter].name == member.entry.datacenter;
  };
  const Range& any_range = node.context.layout().ranges().front();
  return keeps_writes && std::ranges::count_if(any_range.owners, is_there) >= kRacksMin;
}

base::Result<void> check_addition(const Node& node, const Change& change) {
  const Roster::Member* const known = node.context.roster.find(id_of(change.entry));
  if (known != nullptr && known->entry.member_state != MemberState::Left) {
    const bool needs_witnesses =
        change.is_commanded || (!change.brings_store && outlives_one_host(node, *known));
    return needs_witnesses && !change.is_forced ? check_witnesses(node, id_of(change.entry), "add")
                                                : base::Result<void>();
  }
  if (const auto layout = node.context.roster.lay_out_with(change.entry); !layout) {
    return layout.error();
  }
  return {};
}

/// Whether the member is up, and either is still fetching the keys that it owns from other
/// replicas, or has not yet learned of the latest change of members.
bool is_still_copying(const Node& node, NodeId id) {
  if (id == node.context.self()) {
    return node.condition() == Condition::Recovering;
  }
  const NodeStatus* const status = node.context.peers.status(id);
  return status != nullptr && (status->condition == Condition::Recovering ||
                               status->ring_hash != node.context.layout().hash());
}

/// Checks whether `range` could serve while the new member `newcomer` is still copying its keys.
/// That needs a responsive majority of the range's replicas in the newcomer's datacenter, and the
/// newcomer does not count as responsive. Returns an unresponsive replica if that majority is
/// lacking, and otherwise 0.
NodeId find_missing_owner(const Node& node, const Range& range, const Owner& newcomer) {
  NodeId missing = 0;
  int owners = 0;
  int ready = 0;
  for (const Owner& owner : range.owners) {
    if (owner.datacenter != newcomer.datacenter) {
      continue;
    }
    ++owners;
    if (owner.id == newcomer.id) {
      continue;
    }
    if (node.context.peers.is_responsive(owner.id)) {
      ++ready;
    } else {
      missing = owner.id;
    }
  }
  return 2 * ready > owners ? NodeId() : missing;
}

/// Changes the members of a ring that has no list of members agreed by Paxos. Each node of such a
/// ring adopts its peers' changes without a vote, so this function is the only place that checks
/// that a majority is reachable.
base::Result<void> amend_roster(Node& node, const Change& change) {
  if (auto checked = check_change(node, change); !checked) {
    return checked;
  }
  const auto others = node.context.roster.others();
  const auto reached = 1 + std::ranges::count_if(others, [&](NodeId id) {
                         return node.context.peers.is_responsive(id);
                       });
  RosterEntry entry = change.entry;
  if (change.kind == Change::Kind::Remove && !change.is_forced &&
      2 * reached <= 1 + std::ssize(others)) {
    return refused_change(
        "this node reaches no majority of the members; bring them back, or use `kvferry ring "
        "remove --force`, which can lose the writes that only they have");
  }
  if (change.kind == Change::Kind::Stay) {
    node.context.clock.observe(entry.joined);
    entry.joined = node.context.clock.next();
    entry.member_state = MemberState::Member;
  } else {
    entry.member_state =
        change.kind == Change::Kind::Leave ? MemberState::Leaving : MemberState::Left;
  }
  node.status_exchange.merge_roster({&entry, 1});
  return {};
}

/// Refuses the layout `next` if it splits a range, and so breaks requests that clients are sending.
/// `verb` names the command with which an operator can insist.
base::Result<void> check_split(const Node& node,
                               const base::Result<std::shared_ptr<const Layout>>& next,
                               std::string_view verb) {
  const std::string cause =
      next ? node.host.obstacle_of_split(node.context.layout().ring(), (*next)->ring()) : "";
  if (cause.empty()) {
    return {};
  }
  return refused_change(cause + ". `kvferry ring " + std::string(verb) +
                        " --split` goes ahead regardless");
}

base::Result<void> remove_member(Node& node, const OperatorCommand& command) {
  const std::string& name = command.node;
  const auto is_named = [&](const auto& one) {
    return !name.empty() && (one.second.name == name || one.second.address == name);
  };
  const auto is_target = [&](const auto& one) {
    return is_named(one) && one.second.entry.member_state != MemberState::Left &&
           !node.context.peers.is_up(one.first);
  };
  const auto& all = node.context.roster.all();
  auto member = std::ranges::find_if(all, is_target);
  member = member != all.end() ? member : std::ranges::find_if(all, is_named);
  if (member == all.end()) {
    return refused_change("the ring has no such member; `kvferry ring status` shows their names");
  }
  if (member->second.entry.member_state == MemberState::Left) {
    return {};
  }
  if (command.checks_split()) {
    if (auto checked =
            check_split(node, node.context.roster.lay_out_without(member->first), "remove");
        !checked) {
      return checked;
    }
  }
  return request_change(node, {.kind = Change::Kind::Remove,
                               .entry = member->second.entry,
                               .is_commanded = true,
                               .is_forced = command.kind == OperatorCommand::Kind::ForcedRemove});
}

base::Result<void> plan_departure(Node& node, const OperatorCommand& command) {
  const bool is_forced = command.kind == OperatorCommand::Kind::ForcedLeave;
  const Change change{.kind = Change::Kind::Leave, .entry = node.context.roster.own().entry};
  if (change.entry.member_state != MemberState::Member) {
    return {};
  }
  if (!node.context.members.list().exists()) {
    return amend_roster(node, change);
  }
  base::Result<void> checked = check_change(node, change);
  if (checked && !is_forced) {
    checked = check_room_of_heirs(node.context, node.context.self(), "leave");
  }
  if (checked && command.checks_split()) {
    checked = check_split(node, node.context.roster.lay_out_without(node.context.self()), "leave");
  }
  if (checked) {
    node.departure.plan(is_forced);
  }
  return checked;
}

base::Result<void> add_member(Node& node, const OperatorCommand& command) {
  const ring::RingNode& seed = command.seed;
  if (seed.tokens.empty() || seed.name.empty() || seed.name.size() > kAddressBytesMax) {
    return refused_change("the seed must have the form host:port:rack:datacenter:token");
  }
  if (!node.context.members.list().exists() && !node.context.roster.others().empty()) {
    return refused_change(
        "the ring has no list of members yet; it gets one when all members are up and run this "
        "release");
  }
  if (id_of(seed) == node.context.self()) {
    return refused_change("the seed has the rack and tokens of this node itself");
  }
  if (command.checks_split()) {
    if (auto checked = check_split(node, node.context.roster.lay_out_with(entry_of(seed)), "add");
        !checked) {
      return checked;
    }
  }
  return node.context.members.request(
      {.kind = Change::Kind::Add,
       .entry = entry_of(seed),
       .address = seed.name,
       .is_commanded = true,
       .is_forced = command.kind == OperatorCommand::Kind::ForcedAdd,
       .may_split = true});
}

}  // namespace

base::Result<void> check_change(const Node& node, const Change& change) {
  switch (change.kind) {
    case Change::Kind::Add:
      return check_addition(node, change);
    case Change::Kind::Remove:
      return check_removal(node, change);
    case Change::Kind::Leave:
      if (auto dispensable = check_dispensable(node, node.context.self()); !dispensable) {
        return dispensable;
      }
      return check_all_serve(node);
    default:
      return {};
  }
}

std::string delay_of_addition(const Node& node, const Change& change) {
  const NodeId id = id_of(change.entry);
  const ListedMember* const listed = node.context.members.list().find(id);
  // A removed member that returns at its old address is added without delay, because the other
  // members may be waiting for writes that only it has.
  const bool returns =
      listed != nullptr && listed->was_removed && listed->address == change.address;
  if (change.is_forced || returns) {
    return {};
  }
  for (const auto& [member, known] : node.context.roster.all()) {
    if (known.entry.member_state == MemberState::Member && is_still_copying(node, member)) {
      return "members are added one at a time, and " + node.context.name(member) +
             " is still copying its keys; wait until `kvferry ring status` succeeds";
    }
  }
  if (node.context.peers.is_settling()) {
    return "this node is still connecting to the members; wait a moment";
  }
  const auto layout = node.context.roster.lay_out_with(change.entry);
  for (const Range& range : layout ? (*layout)->ranges() : std::span<const Range>()) {
    const Owner* const newcomer = range.find(id);
    const NodeId missing =
        newcomer == nullptr ? NodeId() : find_missing_owner(node, range, *newcomer);
    if (missing != 0) {
      return "it does not replace " + node.context.name(missing) +
             ", without which its keys would have no majority; give it that member's rack and "
             "tokens, or first bring that member back or remove it";
    }
  }
  const base::Result<void> checked =
      change.may_split ? base::Result<void>() : check_split(node, layout, "add");
  return checked ? "" : checked.error().text();
}

base::Result<void> request_change(Node& node, const Change& change) {
  if (node.context.members.list().exists()) {
    return node.context.members.request(change);
  }
  // This node must not leave once it has voted for the ring's first list of members. That list may
  // still be decided, and would then name this node after it has stopped.
  if (change.kind == Change::Kind::Depart && node.context.members.state().accepted.exists()) {
    return refused_change("the ring is deciding on its first list of members, which needs all");
  }
  return amend_roster(node, change);
}

base::Result<void> change_members(Node& node, const OperatorCommand& command) {
  using Kind = OperatorCommand::Kind;
  const RosterEntry& own = node.context.roster.own().entry;
  const bool is_outside = node.context.members.role() != members::Role::Member;
  if (command.kind == Kind::Join && is_outside) {
    return node.context.members.ask_to_join();
  }
  if (command.kind == Kind::Leave || command.kind == Kind::ForcedLeave) {
    return plan_departure(node, command);
  }
  if (command.kind == Kind::Join) {
    node.departure.cancel();
    if (own.member_state == MemberState::Member && !node.context.members.list().exists()) {
      return {};
    }
    // Ask the members to keep this node. That also cancels an earlier request to leave that the
    // members have yet to decide.
    return request_change(node, {.kind = Change::Kind::Stay, .entry = own, .is_commanded = true});
  }
  if (is_outside) {
    return refused_change("this node is not a member; run the command on one that is");
  }
  if (command.kind == Kind::Add || command.kind == Kind::ForcedAdd) {
    return add_member(node, command);
  }
  return remove_member(node, command);
}

}  // namespace kvferry::convergence
