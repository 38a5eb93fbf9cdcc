// The CLUSTER subcommands and ASKING, both for listeners that emulate a Redis Cluster and for those
// that do not.
#include <algorithm>
#include <cstdint>
#include <fmt/format.h>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "core/protocol/redis_commands/command_ids.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/words.h"
#include "proxy/front/redis/commands/cluster_emulation.h"
#include "proxy/front/redis/commands/resp_handlers.h"
#include "proxy/front/redis/commands/slot_scan.h"
#include "proxy/front/redis/redis_host.h"

namespace kvferry::front {

using resp::ReplyWriter;

namespace {

constexpr std::string_view kNoCluster = "ERR This instance has cluster support disabled";
constexpr std::string_view kNoInteger = "ERR value is not an integer or out of range";

/// Redis Cluster nodes run their bus on the client port plus this offset. kvferry has no bus, but
/// CLUSTER NODES must show a port.
constexpr std::uint32_t kBusPortDistance = 10'000;

/// Returns the emulated nodes. If the listener emulates no cluster, this writes the error and
/// returns none.
std::vector<ClusterNode> nodes_for(const CommandContext& context, ReplyWriter& reply) {
  if (context.options.cluster == nullptr) {
    reply.error(kNoCluster);
    return {};
  }
  return context.options.cluster->nodes(context.connection.local_address());
}

std::size_t count_primaries(const std::vector<ClusterNode>& nodes) {
  return static_cast<std::size_t>(
      std::ranges::count_if(nodes, [](const ClusterNode& node) { return !node.primary; }));
}

/// Returns the index `primary`, followed by those of its replicas.
std::vector<std::size_t> shard_of(const std::vector<ClusterNode>& nodes, std::size_t primary) {
  std::vector<std::size_t> shard = {primary};
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (nodes[i].primary == primary) {
      shard.push_back(i);
    }
  }
  return shard;
}

/// Returns a line of CLUSTER NODES without its end.
std::string node_line(const std::vector<ClusterNode>& nodes, std::size_t index, std::size_t self) {
  const ClusterNode& node = nodes[index];
  const std::string_view replica = node.is_failed ? "slave,fail " : "slave ";
  std::string line =
      fmt::format("{} {}:{}@{} {}{} 0 0 1 {}connected", node.id, node.host, node.port,
                  node.port + kBusPortDistance, index == self ? "myself," : "",
                  node.primary ? std::string(replica) + nodes[*node.primary].id : "master -",
                  node.is_failed ? "dis" : "");
  for (const SlotRun& run : node.slots) {
    line += fmt::format(" {}-{}", run.first, run.last);
  }
  return line;
}

void write_shard_node(const ClusterNode& node, ReplyWriter& reply) {
  reply.map(7);
  reply.bulk("id");
  reply.bulk(node.id);
  reply.bulk("port");
  reply.integer(node.port);
  reply.bulk("ip");
  reply.bulk(node.host);
  reply.bulk("endpoint");
  reply.bulk(node.host);
  reply.bulk("role");
  reply.bulk(node.primary ? "replica" : "master");
  reply.bulk("replication-offset");
  reply.integer(0);
  reply.bulk("health");
  reply.bulk(node.is_failed ? "fail" : "online");
}

void write_shard(const std::vector<ClusterNode>& nodes, std::size_t primary, ReplyWriter& reply) {
  reply.map(2);
  reply.bulk("slots");
  reply.array(2 * nodes[primary].slots.size());
  for (const SlotRun& run : nodes[primary].slots) {
    reply.integer(run.first);
    reply.integer(run.last);
  }
  const std::vector<std::size_t> shard = shard_of(nodes, primary);
  reply.bulk("nodes");
  reply.array(shard.size());
  for (const std::size_t index : shard) {
    write_shard_node(nodes[index], reply);
  }
}

void asking(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  if (context.options.cluster == nullptr) {
    reply.error(kNoCluster);
  } else {
    reply.simple("OK");  // It has no effect, because kvferry never sends ASK.
  }
}

void cluster_info(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  if (context.options.cluster == nullptr) {
    reply.verbatim("txt", "cluster_enabled:0\r\n");
    return;
  }
  const std::vector<ClusterNode> nodes = nodes_for(context, reply);
  reply.verbatim("txt", fmt::format("cluster_state:ok\r\n"
                                    "cluster_slots_assigned:{0}\r\n"
                                    "cluster_slots_ok:{0}\r\n"
                                    "cluster_slots_pfail:0\r\n"
                                    "cluster_slots_fail:0\r\n"
                                    "cluster_known_nodes:{1}\r\n"
                                    "cluster_size:{2}\r\n"
                                    "cluster_current_epoch:1\r\n"
                                    "cluster_my_epoch:1\r\n",
                                    kClusterSlots, nodes.size(), count_primaries(nodes)));
}

void cluster_key_slot(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  reply.integer(
      context.worker.redis_host == nullptr ? 0 : context.worker.redis_host->key_slot(args[2]));
}

void cluster_my_id(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  if (const auto nodes = nodes_for(context, reply); !nodes.empty()) {
    reply.bulk(nodes[find_self(nodes, context.connection.local_address())].id);
  }
}

void cluster_my_shard_id(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  if (const auto nodes = nodes_for(context, reply); !nodes.empty()) {
    const std::size_t self = find_self(nodes, context.connection.local_address());
    reply.bulk(nodes[nodes[self].primary.value_or(self)].id);
  }
}

void cluster_nodes(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  const std::vector<ClusterNode> nodes = nodes_for(context, reply);
  if (nodes.empty()) {
    return;
  }
  const std::size_t self = find_self(nodes, context.connection.local_address());
  std::string text;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    text += node_line(nodes, i, self) + "\n";
  }
  reply.verbatim("txt", text);
}

void cluster_replicas(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  const std::vector<ClusterNode> nodes = nodes_for(context, reply);
  if (nodes.empty()) {
    return;
  }
  const auto named = std::ranges::find_if(
      nodes, [&](const ClusterNode& node) { return resp::is_word(args[2], node.id); });
  if (named == nodes.end()) {
    reply.error(std::string("ERR Unknown node ").append(args[2]));
  } else if (named->primary) {
    reply.error("ERR The specified node is not a master");
  } else {
    const auto shard = shard_of(nodes, static_cast<std::size_t>(named - nodes.begin()));
    reply.array(shard.size() - 1);
    for (const std::size_t index : std::span(shard).subspan(1)) {
      reply.bulk(node_line(nodes, index, find_self(nodes, context.connection.local_address())));
    }
  }
}

void cluster_shards(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  const std::vector<ClusterNode> nodes = nodes_for(context, reply);
  if (nodes.empty()) {
    return;
  }
  reply.array(count_primaries(nodes));
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (!nodes[i].primary) {
      write_shard(nodes, i, reply);
    }
  }
}

void cluster_slots(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  std::vector<ClusterNode> nodes = nodes_for(context, reply);
  if (nodes.empty()) {
    return;
  }
  // phpredis crashes when a slot moves away from a primary that it knows without replicas. So this
  // reply omits failed replicas as Redis does, but keeps one if all have failed. The primaries come
  // first, and keep their indices.
  const ClusterNode last = nodes.back();
  std::erase_if(nodes, [](const ClusterNode& node) { return node.is_failed; });
  if (last.is_failed && !nodes.back().primary) {
    nodes.push_back(last);
  }
  std::map<std::pair<std::uint32_t, std::uint32_t>, std::size_t> primaries;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    for (const SlotRun& run : nodes[i].slots) {
      primaries[{run.first, run.last}] = i;
    }
  }
  reply.array(primaries.size());
  for (const auto& [run, primary] : primaries) {
    std::vector<std::size_t> shard = shard_of(nodes, primary);
    // A primary without a replica borrows one.
    if (shard.size() == 1 && nodes.back().primary) {
      shard.push_back(nodes.size() - 1);
    }
    reply.array(2 + shard.size());
    reply.integer(run.first);
    reply.integer(run.second);
    for (const std::size_t index : shard) {
      reply.array(4);
      reply.bulk(nodes[index].host);
      reply.integer(nodes[index].port);
      reply.bulk(nodes[index].id);
      reply.map(0);
    }
  }
}

void cluster_links(const CommandContext& context, CommandArgs /*args*/, ReplyWriter& reply) {
  if (context.options.cluster == nullptr) {
    reply.error(kNoCluster);
  } else {
    reply.array(0);
  }
}

bool is_slot(std::int64_t number) {
  return number >= 0 && number < std::int64_t{kClusterSlots};
}

/// Scans all keys for those in `slot`. The client's later requests wait until the scan ends.
void scan_slot(const CommandContext& context, std::uint16_t slot, std::size_t keys_max,
               std::function<std::string(const std::vector<std::string>&)> compose) {
  const SessionHost& service = context.service;
  RedisHost* const host = context.worker.redis_host;
  const auto is_wanted = [host, slot](std::string_view key) {
    return host != nullptr && host->key_slot(key) == slot;
  };
  SlotScan::start({.loop = context.worker.loop,
                   .calls = context.worker.calls,
                   .target = context.connection.target_finder(),
                   .database = context.database,
                   .is_wanted = is_wanted,
                   .is_ending = [&service] { return service.is_draining(); },
                   .keys_max = keys_max,
                   .compose = std::move(compose)},
                  context.connection.defer_reply());
  context.connection.hold_later_requests();
}

void cluster_count_keys_in_slot(const CommandContext& context, CommandArgs args,
                                ReplyWriter& reply) {
  std::int64_t slot = 0;
  if (context.options.cluster == nullptr) {
    reply.error(kNoCluster);
  } else if (!resp::read_integer(args[2], slot)) {
    reply.error(kNoInteger);
  } else if (!is_slot(slot)) {
    reply.error("ERR Invalid slot");
  } else {
    scan_slot(context, static_cast<std::uint16_t>(slot), kSlotKeysMax,
              [](const std::vector<std::string>& keys) {
                return ":" + std::to_string(keys.size()) + "\r\n";
              });
  }
}

void cluster_get_keys_in_slot(const CommandContext& context, CommandArgs args, ReplyWriter& reply) {
  std::int64_t slot = 0;
  std::int64_t count = 0;
  if (context.options.cluster == nullptr) {
    reply.error(kNoCluster);
  } else if (!resp::read_integer(args[2], slot) || !resp::read_integer(args[3], count)) {
    reply.error(kNoInteger);
  } else if (!is_slot(slot) || count < 0) {
    reply.error("ERR Invalid slot or number of keys");
  } else {
    const auto keys_max = std::min<std::uint64_t>(static_cast<std::uint64_t>(count), kSlotKeysMax);
    scan_slot(context, static_cast<std::uint16_t>(slot), keys_max,
              [](const std::vector<std::string>& keys) {
                std::string text;
                ReplyWriter writer(resp::Version::Two, text);
                writer.array(keys.size());
                for (const std::string& key : keys) {
                  writer.bulk(key);
                }
                return text;
              });
  }
}

constexpr CommandHandler kClusterHandlers[] = {
    {redis::Id::Asking, asking, HookAccess::Allowed},
    {redis::Id::ClusterCountkeysinslot, cluster_count_keys_in_slot},
    {redis::Id::ClusterGetkeysinslot, cluster_get_keys_in_slot},
    {redis::Id::ClusterInfo, cluster_info, HookAccess::Allowed},
    {redis::Id::ClusterKeyslot, cluster_key_slot, HookAccess::Allowed},
    {redis::Id::ClusterLinks, cluster_links, HookAccess::Allowed},
    {redis::Id::ClusterMyid, cluster_my_id, HookAccess::Allowed},
    {redis::Id::ClusterMyshardid, cluster_my_shard_id, HookAccess::Allowed},
    {redis::Id::ClusterNodes, cluster_nodes, HookAccess::Allowed},
    {redis::Id::ClusterReplicas, cluster_replicas, HookAccess::Allowed},
    {redis::Id::ClusterShards, cluster_shards, HookAccess::Allowed},
    {redis::Id::ClusterSlaves, cluster_replicas, HookAccess::Allowed},
    {redis::Id::ClusterSlots, cluster_slots, HookAccess::Allowed},
};

}  // namespace

std::span<const CommandHandler> cluster_handlers() {
  return kClusterHandlers;
}

}  // namespace kvferry::front
