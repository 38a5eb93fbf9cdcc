#include "ring/engine/setting_notices.h"

#include <algorithm>
#include <fmt/format.h>
#include <iterator>
#include <map>
#include <string_view>
#include <utility>

#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

using members::Profile;
using Profiles = std::vector<std::pair<NodeId, const Profile*>>;

/// Returns a notice whose text is the member's name and address, followed by `text`.
Notice member_notice(const NodeContext& node, Notice::Kind kind, NodeId id, std::string_view text) {
  const Roster::Member& member = *node.roster.find(id);
  return {kind, member.name, member.address, fmt::format("{} {}", node.name(id), text)};
}

/// Returns Compatible unless the peer's last status shows that this node cannot work with it.
Compatibility compatibility_of(const NodeContext& node, NodeId id) {
  const Peer* const peer = node.peers.find(id);
  return peer != nullptr && peer->status ? peer->compatibility : Compatibility::Compatible;
}

Notice mismatch_notice(const NodeContext& node, NodeId id) {
  if (compatibility_of(node, id) == Compatibility::Outdated) {
    return member_notice(node, Notice::Kind::Stranger, id, members::kOutdatedText);
  }
  const Profile& own = *node.members.profile_of(node.self());
  std::string settings = members::name_differences(own, node.members.profile_of(id));
  if (settings.empty()) {
    // The peer's settings are known to differ, but its last report of them is too old to show
    // which. So name all settings that could differ.
    settings = members::name_differences(own, nullptr);
  }
  return member_notice(node, Notice::Kind::Settings, id,
                       fmt::format("has another {} than this node, so the two do not work "
                                   "together; correct the file that is wrong, and restart its node",
                                   settings));
}

/// Adds a warning for each member that uses the consistency level DC_ONE while another node of the
/// same datacenter uses a stricter level. A client may use any node of its datacenter, and should
/// get the same level from each. Different datacenters may use different levels on purpose.
void add_level_notices(const NodeContext& node, const Profiles& profiles, bool Profile::* is_dc_one,
                       std::string_view key, std::vector<Notice>& notices) {
  // For each datacenter, one member whose level is stricter than DC_ONE.
  std::map<std::string_view, NodeId> stricter;
  for (const auto& [id, profile] : profiles) {
    if (!(profile->*is_dc_one)) {
      stricter.try_emplace(node.roster.find(id)->entry.datacenter, id);
    }
  }
  for (const auto& [id, profile] : profiles) {
    const auto other = stricter.find(node.roster.find(id)->entry.datacenter);
    if (profile->*is_dc_one && other != stricter.end()) {
      notices.push_back(member_notice(
          node, Notice::Kind::Settings, id,
          fmt::format("has the {} DC_ONE, unlike {}, so its clients can read old values or lose "
                      "writes; give all nodes the same level, and reload them",
                      key, node.name(other->second))));
    }
  }
}

/// Adds a warning for each member that lacks `order_remote_writes` while other members have it.
/// That member's SET and DEL bypass the log while the leaders are in another datacenter, which
/// weakens the guarantees for the clients of all nodes.
void add_ordering_notices(const NodeContext& node, std::vector<Notice>& notices) {
  std::vector<NodeId> with;
  std::vector<NodeId> without;
  (node.settings.options.orders_remote_writes ? with : without).push_back(node.self());
  for (const NodeId id : node.roster.others()) {
    const NodeStatus* const status = node.peers.status(id);
    if (status != nullptr && status->placement && node.peers.is_responsive(id)) {
      (status->placement->orders_remote_writes ? with : without).push_back(id);
    }
  }
  if (with.empty() || node.layout().datacenters().size() == 1 ||
      node.settings.options.ordering_datacenter == ring::kLocalOrdering) {
    return;
  }
  for (const NodeId id : without) {
    notices.push_back(member_notice(
        node, Notice::Kind::Settings, id,
        fmt::format(
            "lacks order_remote_writes, unlike {}, so its SET and DEL are unordered whenever "
            "another datacenter has the leaders; give it order_remote_writes: true, and restart it",
            node.name(with.front()))));
  }
}

/// Adds a warning for each peer that has not loaded its changed configuration files, and for each
/// member whose users differ from those of most members. Users are compared only within this node's
/// datacenter, because each datacenter may have its own applications.
void add_summary_notices(const NodeContext& node, std::vector<Notice>& notices) {
  if (!node.settings_summary) {
    return;
  }
  const std::uint16_t own_hash = node.settings_summary->users_hash;
  std::map<std::uint16_t, std::vector<NodeId>> by_users = {{own_hash, {node.self()}}};
  for (const NodeId id : node.roster.others()) {
    const NodeStatus* const status = node.peers.status(id);
    if (status == nullptr || !status->settings || !node.peers.is_responsive(id)) {
      continue;
    }
    const auto summary = *status->settings;
    if (summary.has_changed_files) {
      notices.push_back(member_notice(node, Notice::Kind::Settings, id,
                                      "runs with older settings than its files; reload it, or "
                                      "restart it if the reload says so"));
    }
    if (node.roster.find(id)->entry.datacenter == node.roster.own().entry.datacenter) {
      by_users[summary.users_hash].push_back(id);
    }
  }
  const auto& [usual_hash, usual] = *std::ranges::max_element(by_users, {}, [&](const auto& group) {
    return std::pair(group.second.size(), group.first == own_hash);
  });
  for (const auto& [hash, group] : by_users) {
    for (const NodeId id : hash == usual_hash ? std::vector<NodeId>() : group) {
      notices.push_back(member_notice(
          node, Notice::Kind::Settings, id,
          fmt::format("has other users or passwords than {}, so a client may be refused at one of "
                      "them; give all nodes the same ones, and reload them",
                      node.name(usual.front()))));
    }
  }
}

/// Returns the host in the member's address. For any loopback address it returns an empty string,
/// so that all nodes on one machine compare as equal.
std::string_view machine_of(const NodeContext& node, NodeId id) {
  const std::string_view address = node.roster.find(id)->address;
  const std::string_view host = address.substr(0, address.rfind(':'));
  return host.starts_with("127.") || host == "localhost" || host == "[::1]" ? "" : host;
}

/// Whether two memcached servers with equal ServerProcess::hash are the same server. Servers in
/// containers that start together have equal process ids and ports, so only their hosts distinguish
/// them.
bool is_one_server(const NodeContext& node, const std::pair<NodeId, const ServerProcess*>& first,
                   const std::pair<NodeId, const ServerProcess*>& second) {
  const std::string& first_host = first.second->host;
  const std::string& second_host = second.second->host;
  if (first_host.empty() && second_host.empty()) {
    return machine_of(node, first.first) == machine_of(node, second.first);
  }
  return first_host.empty() || second_host.empty() || first_host == second_host;
}

void add_shared_store_notices(const NodeContext& node, const Profiles& profiles,
                              std::vector<Notice>& notices) {
  std::map<std::uint64_t, std::vector<std::pair<NodeId, const ServerProcess*>>> users;
  for (const auto& [member, profile] : profiles) {
    NodeId partner = 0;
    for (const ServerProcess& server : profile->servers) {
      const std::pair<NodeId, const ServerProcess*> user(member, &server);
      auto& earlier = users[server.hash];
      const auto same = std::ranges::find_if(earlier, [&](const auto& other) {
        return other.first != user.first && is_one_server(node, user, other);
      });
      partner = same == earlier.end() ? partner : same->first;
      earlier.push_back(user);
    }
    if (partner != 0) {
      notices.push_back(member_notice(
          node, Notice::Kind::SharedStore, member,
          fmt::format("uses the same memcached server as {}, so the two are one replica, and "
                      "overwrite each other's items; give each node its own server",
                      node.name(partner))));
    }
  }
}

}  // namespace

bool has_other_settings(const NodeContext& node, NodeId id) {
  return compatibility_of(node, id) == Compatibility::OtherRules;
}

bool has_outvoted_settings(const NodeContext& node) {
  const auto differs = [&node](NodeId id) { return has_other_settings(node, id); };
  const auto differing = std::ranges::count_if(node.roster.others(), differs);
  return 2 * differing > std::ssize(node.roster.others()) + 1;
}

Obstacle settings_obstacle(const NodeContext& node) {
  for (const NodeId id : node.roster.others()) {
    if (compatibility_of(node, id) != Compatibility::Compatible) {
      return Obstacle::of(mismatch_notice(node, id));
    }
  }
  return {};
}

void add_setting_notices(const NodeContext& node, std::vector<Notice>& notices) {
  Profiles profiles;
  for (const auto& [id, member] : node.roster.all()) {
    const Profile* const profile = node.members.profile_of(id);
    if (member.entry.member_state == MemberState::Left) {
      continue;
    }
    if (compatibility_of(node, id) != Compatibility::Compatible) {
      notices.push_back(mismatch_notice(node, id));
    } else if (profile != nullptr) {
      profiles.emplace_back(id, profile);
    }
  }
  for (const auto& [id, profile] : profiles) {
    if (profile->proposes_failover) {
      notices.push_back(member_notice(
          node, Notice::Kind::Settings, id,
          fmt::format("has the ordering_datacenter {0} in its file, which the ring does not "
                      "follow; correct the file and restart the node, or run `kvferry ring "
                      "failover ADDRESS {0}`",
                      profile->ordering_datacenter)));
    }
  }
  add_level_notices(node, profiles, &Profile::reads_at_dc_one, "read_consistency", notices);
  add_level_notices(node, profiles, &Profile::writes_at_dc_one, "write_consistency", notices);
  add_ordering_notices(node, notices);
  add_summary_notices(node, notices);
  add_shared_store_notices(node, profiles, notices);
  const StoreOpening& store = node.state.opening();
  const bool is_redis = store.format.starts_with("redis ") || store.format.starts_with("valkey ");
  if (node.state.is_ready() && is_redis && !store.syncs_writes) {
    notices.push_back(
        member_notice(node, Notice::Kind::Settings, node.self(),
                      "has a Redis server that is not known to sync each write, so the node must "
                      "recover after each "
                      "restart of that server; set appendonly yes and appendfsync always"));
  }
}

}  // namespace kvferry::convergence
