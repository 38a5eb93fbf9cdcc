#include "proxy/topology/cluster_replies.h"

#include <algorithm>
#include <bitset>
#include <iterator>
#include <limits>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "core/base/number_text.h"
#include "core/base/text.h"
#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::topology {
namespace {

using base::Result;
using placement::SlotRange;

constexpr std::size_t kNodeFieldBytesMax = 256;
/// A line of CLUSTER NODES has this many words before its slots.
constexpr std::size_t kNodeLineWords = 8;

Result<SlotRange> slot_range_of(const ReplyValue& first_value, const ReplyValue& last_value) {
  const auto first = first_value.number();
  const auto last = last_value.number();
  if (!first || !last || *first > *last || *last >= kClusterSlotCount) {
    return bad_answer("the slot range from " + excerpt(first_value.text) + " to " +
                      excerpt(last_value.text) + " is not valid");
  }
  return SlotRange{static_cast<std::uint16_t>(*first), static_cast<std::uint16_t>(*last)};
}

/// The ranges may overlap, because Valkey can list those of one node twice.
std::vector<SlotRange> joined_ranges(std::vector<SlotRange> ranges) {
  std::ranges::sort(ranges, {}, &SlotRange::first);
  std::vector<SlotRange> joined;
  for (const SlotRange& range : ranges) {
    if (!joined.empty() && joined.back().last + 1 >= range.first) {
      joined.back().last = std::max(joined.back().last, range.last);
    } else {
      joined.push_back(range);
    }
  }
  return joined;
}

Result<void> check_cluster_nodes(const ClusterMap& map) {
  std::vector<const ClusterNode*> nodes;
  for (const ClusterShard& shard : map.shards) {
    nodes.push_back(&shard.primary);
    for (const ClusterNode& replica : shard.replicas) {
      nodes.push_back(&replica);
    }
  }
  for (const ClusterNode& spare : map.spares) {
    nodes.push_back(&spare);
  }
  if (nodes.size() > kClusterNodesMax) {
    return bad_answer("it lists more than " + std::to_string(kClusterNodesMax) + " nodes");
  }
  std::set<std::string_view> ids;
  for (const ClusterNode* node : nodes) {
    if (node->id.empty() ||
        std::max({node->id.size(), node->endpoint.size(), node->ip.size(), node->hostname.size(),
                  node->zone.size()}) > kNodeFieldBytesMax) {
      return bad_answer("a node has no id, or a field that is too long");
    }
    if (!ids.insert(node->id).second) {
      return bad_answer("node " + excerpt(node->id) + " is listed twice");
    }
  }
  return {};
}

Result<void> claim_slots(const SlotRange& range, std::bitset<kClusterSlotCount>& owned) {
  for (std::size_t slot = range.first; slot <= range.last; ++slot) {
    if (owned[slot]) {
      return bad_answer("slot " + std::to_string(slot) + " is assigned twice");
    }
    owned[slot] = true;
  }
  return {};
}

/// Establishes the invariants of ClusterMap.
Result<ClusterMap> checked_map(ClusterMap map) {
  if (auto checked = check_cluster_nodes(map); !checked) {
    return std::move(checked).error();
  }
  std::bitset<kClusterSlotCount> owned;
  for (ClusterShard& shard : map.shards) {
    shard.slots = joined_ranges(std::move(shard.slots));
    for (const SlotRange& range : shard.slots) {
      if (auto claimed = claim_slots(range, owned); !claimed) {
        return std::move(claimed).error();
      }
    }
  }
  map.slot_count = owned.count();
  std::ranges::sort(map.shards, {}, [](const ClusterShard& shard) { return shard.slots[0].first; });
  return map;
}

Result<ClusterNode> node_of_shard(const ReplyValue& entry, bool uses_tls) {
  const ReplyValue& plain_port = entry.field("port");
  const ReplyValue& tls_port = entry.field("tls-port");
  const ReplyValue& port =
      tls_port.port() && (uses_tls || !plain_port.port()) ? tls_port : plain_port;
  const std::string& role = entry.field("role").text;
  if (role != "master" && role != "primary" && role != "replica") {
    return bad_answer("a node has the unknown role " + excerpt(role));
  }
  if (!port.port() && port.kind != ReplyValue::Kind::Null && port.text != "0") {
    return bad_answer("a node has the invalid port " + excerpt(port.text));
  }
  const ReplyValue& endpoint = entry.field("endpoint");
  const std::string& ip = entry.field("ip").text;
  return ClusterNode{.id = entry.field("id").text,
                     .endpoint = endpoint.text,
                     .ip = ip,
                     .hostname = entry.field("hostname").text,
                     .zone = entry.field("availability-zone").text,
                     .port = port.port().value_or(0),
                     .has_failed = entry.field("health").text.starts_with("fail"),
                     .is_loading = entry.field("health").text == "loading"};
}

Result<void> add_shard_entry(ClusterMap& map, const ReplyValue& entry, bool uses_tls) {
  const ReplyValue& slots = entry.field("slots");
  const ReplyValue& nodes = entry.field("nodes");
  if (!slots.is_array() || !nodes.is_array()) {
    return bad_answer("a shard has no list of slots or no list of nodes");
  }
  ClusterShard shard;
  for (std::size_t index = 0; index < slots.items.size(); index += 2) {
    auto range = slot_range_of(slots.item(index), slots.item(index + 1));
    if (!range) {
      return std::move(range).error();
    }
    shard.slots.push_back(*range);
  }
  std::vector<ClusterNode> primaries;
  for (const ReplyValue& item : nodes.items) {
    auto node = node_of_shard(item, uses_tls);
    if (!node) {
      return std::move(node).error();
    }
    (item.field("role").text == "replica" ? shard.replicas : primaries).push_back(std::move(*node));
  }
  if (shard.slots.empty()) {
    map.spares.insert(map.spares.end(), primaries.begin(), primaries.end());
    return {};
  }
  // After a failover, the failed primary may stay in its shard beside the new one.
  if (primaries.size() > 1) {
    const auto has_failed = [](const ClusterNode& node) { return node.has_failed; };
    std::ranges::copy_if(primaries, std::back_inserter(map.spares), has_failed);
    std::erase_if(primaries, has_failed);
  }
  if (primaries.size() != 1) {
    return base::Error(base::ErrorCode::Unsupported,
                       "the shard of slot " + std::to_string(shard.slots[0].first) + " has " +
                           std::to_string(primaries.size()) + " primaries");
  }
  shard.primary = std::move(primaries[0]);
  map.shards.push_back(std::move(shard));
  return {};
}

Result<ClusterNode> node_of_range(const ReplyValue& entry) {
  const ReplyValue& host = entry.item(0);
  const ReplyValue& port = entry.item(1);
  if ((!host.is_text() && host.kind != ReplyValue::Kind::Null) ||
      (!port.port() && port.text != "0")) {
    return bad_answer("a node of a slot range has no valid host and port");
  }
  // Servers before Redis 4 report no id. The metadata leaves out what the endpoint already says.
  const std::string& id = entry.item(2).text;
  const ReplyValue& metadata = entry.item(3);
  return ClusterNode{.id = id.empty() ? host.text + ":" + port.text : id,
                     .endpoint = host.text,
                     .ip = metadata.field("ip").text,
                     .hostname = metadata.field("hostname").text,
                     .zone = metadata.field("availability-zone").text,
                     .port = port.port().value_or(0)};
}

/// Returns the shard of one entry of CLUSTER SLOTS, with that entry's range only.
Result<ClusterShard> shard_of_range(const ReplyValue& entry) {
  auto range = slot_range_of(entry.item(0), entry.item(1));
  if (!range) {
    return std::move(range).error();
  }
  ClusterShard shard;
  shard.slots = {*range};
  for (std::size_t index = 2; index < std::max<std::size_t>(entry.items.size(), 3); ++index) {
    auto node = node_of_range(entry.item(index));
    if (!node) {
      return std::move(node).error();
    }
    (index == 2 ? shard.primary : shard.replicas.emplace_back()) = std::move(*node);
  }
  return shard;
}

/// Parses `ip:port@bus-port,hostname,...`.
ClusterNode node_of_line(std::string_view id, std::string_view address) {
  std::string_view place = base::take_until(address, ",");
  place = base::take_until(place, "@");
  ClusterNode node;
  node.id = id;
  node.hostname = base::take_until(address, ",");
  if (const std::size_t colon = place.rfind(':'); colon != std::string_view::npos) {
    const std::uint64_t port = base::to_number(place.substr(colon + 1)).value_or(0);
    node.ip = place.substr(0, colon);
    node.port =
        port > std::numeric_limits<std::uint16_t>::max() ? 0 : static_cast<std::uint16_t>(port);
  }
  return node;
}

/// Returns the spare's endpoint of the same kind as `model`'s, because CLUSTER NODES does not show
/// which kind redirects use.
std::string endpoint_like(const ClusterNode& model, const ClusterNode& spare) {
  if (model.endpoint.empty()) {
    return {};
  }
  return model.ip.empty() || spare.hostname.empty() ? spare.ip : spare.hostname;
}

void add_node_lines(ClusterMap& map, std::string_view lines) {
  std::map<std::string_view, ClusterNode*> listed;
  for (ClusterShard& shard : map.shards) {
    listed[shard.primary.id] = &shard.primary;
    for (ClusterNode& replica : shard.replicas) {
      listed[replica.id] = &replica;
    }
  }
  // CLUSTER SLOTS omits failed replicas. The map's key is the id of their primary.
  std::multimap<std::string_view, ClusterNode> failed_replicas;
  while (!lines.empty() && map.spares.size() + failed_replicas.size() <= kClusterNodesMax) {
    std::string_view line = base::take_until(lines, "\n");
    std::vector<std::string_view> words;
    while (!line.empty() && words.size() < kNodeLineWords) {
      words.push_back(base::take_until(line, " "));
    }
    if (words.size() < kNodeLineWords) {
      continue;
    }
    const std::string flags = "," + std::string(words[2]) + ",";
    const auto has = [&](std::string_view flag) { return flags.find(flag) != std::string::npos; };
    if (const auto known = listed.find(words[0]); known != listed.end()) {
      known->second->has_failed = has(",fail,");
      continue;
    }
    ClusterNode node = node_of_line(words[0], words[1]);
    node.endpoint = endpoint_like(map.shards[0].primary, node);
    node.has_failed = has(",fail,");
    if (has(",master,") && !has(",handshake,") && !has(",noaddr,")) {
      map.spares.push_back(std::move(node));
    } else if (node.has_failed) {
      failed_replicas.emplace(words[3], std::move(node));
    }
  }
  for (ClusterShard& shard : map.shards) {
    const auto [first, last] = failed_replicas.equal_range(shard.primary.id);
    for (auto entry = first; entry != last; ++entry) {
      shard.replicas.push_back(std::move(entry->second));
    }
  }
}

}  // namespace

Result<ClusterInfo> parse_cluster_info(const ReplyValue& reply) {
  if (reply.is_error()) {
    if (reply.text.find("cluster support disabled") != std::string::npos) {
      return bad_answer("it is not a cluster node; set protocol: redis for such a server");
    }
    return ClusterInfo{};
  }
  const std::string_view state = resp::info_field(reply.text, "cluster_state");
  if (state.empty()) {
    return bad_answer("its reply to CLUSTER INFO has no cluster_state");
  }
  const auto number = [&](std::string_view name) {
    return base::to_number(resp::info_field(reply.text, name));
  };
  return ClusterInfo{.is_ok = state == "ok",
                     .has_failing_slots = number("cluster_slots_pfail").value_or(0) != 0 ||
                                          number("cluster_slots_fail").value_or(0) != 0,
                     .epoch = number("cluster_current_epoch").value_or(0),
                     .assigned_slots = number("cluster_slots_assigned")};
}

Result<ClusterMap> parse_cluster_shards(const ReplyValue& reply, bool uses_tls) {
  if (reply.is_error()) {
    return base::Error(base::ErrorCode::Unsupported,
                       "it answered CLUSTER SHARDS with " + excerpt(reply.text));
  }
  if (!reply.is_array()) {
    return bad_answer("its reply to CLUSTER SHARDS is not a list");
  }
  ClusterMap map;
  for (const ReplyValue& entry : reply.items) {
    if (auto added = add_shard_entry(map, entry, uses_tls); !added) {
      return std::move(added).error();
    }
  }
  return checked_map(std::move(map));
}

Result<ClusterMap> parse_cluster_slots(const ReplyValue& reply, const ReplyValue& nodes) {
  if (!reply.is_array()) {
    return bad_answer("it answered CLUSTER SLOTS with " + excerpt(reply.text));
  }
  ClusterMap map;
  std::map<std::string, std::size_t> shard_of_id;
  for (const ReplyValue& entry : reply.items) {
    auto shard = shard_of_range(entry);
    if (!shard) {
      return std::move(shard).error();
    }
    const auto [known, is_new] = shard_of_id.try_emplace(shard->primary.id, map.shards.size());
    if (is_new) {
      map.shards.push_back(std::move(*shard));
      continue;
    }
    ClusterShard& earlier = map.shards[known->second];
    if (earlier.primary.endpoint != shard->primary.endpoint ||
        earlier.primary.port != shard->primary.port) {
      return bad_answer("node " + excerpt(known->first) + " has two addresses");
    }
    earlier.slots.push_back(shard->slots[0]);
  }
  if (nodes.is_text() && !map.shards.empty()) {
    add_node_lines(map, nodes.text);
  }
  return checked_map(std::move(map));
}

}  // namespace kvferry::topology
