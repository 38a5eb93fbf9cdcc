#include "server/runtime/pools/layout_text.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "proxy/placement/server_label.h"

namespace kvferry::runtime {
namespace {

constexpr std::size_t kChangesShownMax = 12;

std::string member_text(const LayoutMember& member) {
  const placement::ServerOptions& server = *member.server;
  if (server.host.empty()) {
    return std::string(member.shard) + " has no known primary";
  }
  std::string text = server.label;
  if (member.role == "spare") {
    text += " is a primary without slots";
  } else if (member.role == "replica") {
    text.append(" is a replica of ").append(member.shard);
  } else if (!member.slots.empty()) {
    text += " is the primary of " + std::to_string(slot_count(member.slots)) + " slots";
  } else if (member.shard != server.label) {
    text.append(" is the primary of ").append(member.shard);
  } else {
    text += " is a shard";
  }
  if (!server.zone.empty()) {
    text += " in zone " + server.zone;
  }
  if (!member.problem.empty()) {
    text.append(" and serves no reads (").append(member.problem).append(")");
  }
  return text;
}

}  // namespace

std::string_view shard_name(const topology::Shard& shard) {
  return shard.name.empty() ? shard.primary.label : shard.name;
}

std::vector<LayoutMember> members_of(const topology::Layout& layout) {
  std::vector<LayoutMember> members;
  members.reserve(2 * layout.shards.size() + layout.spares.size());
  for (const topology::Shard& shard : layout.shards) {
    members.push_back({.server = &shard.primary,
                       .role = "primary",
                       .shard = shard_name(shard),
                       .slots = shard.slots});
  }
  for (const topology::Shard& shard : layout.shards) {
    for (const topology::Replica& replica : shard.replicas) {
      members.push_back({.server = &replica.server,
                         .role = "replica",
                         .shard = shard_name(shard),
                         .problem = replica.problem});
    }
  }
  for (const placement::ServerOptions& spare : layout.spares) {
    members.push_back({.server = &spare, .role = "spare"});
  }
  for (const placement::ServerOptions& spare : layout.failed_spares) {
    members.push_back({.server = &spare, .role = "spare", .problem = "it has failed"});
  }
  return members;
}

std::vector<LayoutMember> members_of(const pool::PoolSnapshot& snapshot) {
  if (snapshot.layout != nullptr) {
    return members_of(*snapshot.layout);
  }
  std::vector<LayoutMember> members;
  members.reserve(snapshot.options.servers.size());
  for (const placement::ServerOptions& server : snapshot.options.servers) {
    members.push_back({.server = &server, .role = "primary", .shard = server.label});
  }
  return members;
}

std::size_t usable_replicas(const pool::PoolSnapshot& snapshot, std::size_t server) {
  if (server >= snapshot.shards.size()) {
    return 0;
  }
  return static_cast<std::size_t>(std::ranges::count_if(
      snapshot.shards[server].replicas,
      [&](std::uint32_t replica) { return !snapshot.health[replica]->is_down(); }));
}

bool place_alike(const topology::Layout& left, const topology::Layout& right) {
  const auto owner = [](const topology::Shard& shard) {
    return std::tie(shard.name, shard.weight, shard.slots, shard.primary.label,
                    shard.primary.weight);
  };
  return std::ranges::equal(left.shards, right.shards, {}, owner, owner);
}

placement::ServerOptions shard_owner(const std::string& name, std::uint32_t weight) {
  placement::ServerOptions owner;
  owner.host = owner.name = name;
  owner.weight = weight;
  placement::fill_labels(owner);
  return owner;
}

std::uint32_t slot_count(std::span<const placement::SlotRange> slots) {
  std::uint32_t count = 0;
  for (const placement::SlotRange& range : slots) {
    count += range.last - range.first + 1U;
  }
  return count;
}

std::string slots_text(std::span<const placement::SlotRange> slots) {
  std::string text;
  for (const placement::SlotRange& range : slots) {
    text.append(text.empty() ? "" : ",").append(std::to_string(range.first));
    if (range.last != range.first) {
      text.append("-").append(std::to_string(range.last));
    }
  }
  return text;
}

std::string describe_changes(const topology::Layout* before, const topology::Layout& after) {
  std::map<std::string_view, LayoutMember> former;
  if (before != nullptr) {
    for (const LayoutMember& member : members_of(*before)) {
      former.emplace(member.server->label, member);
    }
  }
  std::vector<std::string> changes;
  for (const LayoutMember& member : members_of(after)) {
    const auto old = former.extract(member.server->label);
    std::string text = member_text(member);
    if (old.empty() && text.ends_with(" is a shard")) {
      changes.push_back(member.server->label + " joined");
    } else if (old.empty() || member_text(old.mapped()) != text ||
               !std::ranges::equal(old.mapped().slots, member.slots)) {
      changes.push_back(std::move(text));
    }
  }
  for (const auto& [label, member] : former) {
    if (!member.server->host.empty()) {
      changes.push_back(std::string(label) + " left");
    }
  }
  std::string line;
  for (std::size_t i = 0; i < std::min(changes.size(), kChangesShownMax); ++i) {
    line.append(i == 0 ? "" : "; ").append(changes[i]);
  }
  if (changes.size() > kChangesShownMax) {
    line += "; and " + std::to_string(changes.size() - kChangesShownMax) + " more";
  }
  return changes.empty() ? "the weights or the order of the servers" : line;
}

}  // namespace kvferry::runtime
