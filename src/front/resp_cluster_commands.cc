// CLUSTER, for listeners that stand in for a cluster and for those that do not.
#include <cstdint>
#include <fmt/format.h>
#include <string>
#include <utility>
#include <vector>

#include "front/cluster_face.h"
#include "front/redis_host.h"
#include "front/resp_server_commands.h"
#include "front/resp_words.h"
#include "protocol/resp/words.h"

namespace kvferry::front::server_commands {

using resp::ReplyWriter;

namespace {

/// Nodes of a cluster talk to each other at their port and this; ours do not, and show it all the
/// same.
constexpr std::uint32_t kBusPortDistance = 10'000;

/// The nodes that `asker` sees; empty, with the error written, when this is no cluster to it.
std::vector<ClusterNode> nodes_for(const ServerAsker& asker, ReplyWriter& reply) {
  if (asker.options.cluster == nullptr) {
    reply.error(kNoCluster);
    return {};
  }
  return asker.options.cluster->nodes(asker.local_address);
}

void write_shard(const std::vector<ClusterNode>& nodes, std::size_t index, ReplyWriter& reply) {
  const ClusterNode& node = nodes[index];
  reply.map(2);
  reply.bulk("slots");
  reply.array(2);
  reply.integer(first_slot(index, nodes.size()));
  reply.integer(std::int64_t{first_slot(index + 1, nodes.size())} - 1);
  reply.bulk("nodes");
  reply.array(1);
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
  reply.bulk("master");
  reply.bulk("replication-offset");
  reply.integer(0);
  reply.bulk("health");
  reply.bulk("online");
}

}  // namespace

void asking(const ServerAsker& asker, Args /*args*/, ReplyWriter& reply) {
  if (asker.options.cluster == nullptr) {
    reply.error(kNoCluster);
  } else {
    reply.simple("OK");  // Without an effect: nobody is ever sent elsewhere.
  }
}

void cluster_info(const ServerAsker& asker, Args /*args*/, ReplyWriter& reply) {
  if (asker.options.cluster == nullptr) {
    reply.verbatim("txt", "cluster_enabled:0\r\n");
    return;
  }
  const std::size_t count = asker.options.cluster->nodes(asker.local_address).size();
  reply.verbatim("txt", fmt::format("cluster_state:ok\r\n"
                                    "cluster_slots_assigned:{0}\r\n"
                                    "cluster_slots_ok:{0}\r\n"
                                    "cluster_slots_pfail:0\r\n"
                                    "cluster_slots_fail:0\r\n"
                                    "cluster_known_nodes:{1}\r\n"
                                    "cluster_size:{1}\r\n"
                                    "cluster_current_epoch:1\r\n"
                                    "cluster_my_epoch:1\r\n",
                                    kClusterSlots, count));
}

void cluster_key_slot(const ServerAsker& asker, Args args, ReplyWriter& reply) {
  reply.integer(asker.context.redis_host == nullptr ? 0
                                                    : asker.context.redis_host->key_slot(args[2]));
}

void cluster_my_id(const ServerAsker& asker, Args /*args*/, ReplyWriter& reply) {
  if (const auto nodes = nodes_for(asker, reply); !nodes.empty()) {
    reply.bulk(nodes[find_self(nodes, asker.local_address)].id);
  }
}

void cluster_nodes(const ServerAsker& asker, Args /*args*/, ReplyWriter& reply) {
  const std::vector<ClusterNode> nodes = nodes_for(asker, reply);
  if (nodes.empty()) {
    return;
  }
  const std::size_t self = find_self(nodes, asker.local_address);
  std::string text;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    text +=
        fmt::format("{} {}:{}@{} {}master - 0 0 1 connected {}-{}\n", nodes[i].id, nodes[i].host,
                    nodes[i].port, nodes[i].port + kBusPortDistance, i == self ? "myself," : "",
                    first_slot(i, nodes.size()), first_slot(i + 1, nodes.size()) - 1);
  }
  reply.verbatim("txt", text);
}

/// There are none; a node that is not known is an error.
void cluster_replicas(const ServerAsker& asker, Args args, ReplyWriter& reply) {
  for (const std::vector<ClusterNode> nodes = nodes_for(asker, reply);
       const ClusterNode& node : nodes) {
    if (resp::is_word(args[2], node.id)) {
      reply.array(0);
      return;
    }
  }
  if (asker.options.cluster != nullptr) {
    reply.error(std::string("ERR Unknown node ").append(args[2]));
  }
}

void cluster_shards(const ServerAsker& asker, Args /*args*/, ReplyWriter& reply) {
  const std::vector<ClusterNode> nodes = nodes_for(asker, reply);
  if (nodes.empty()) {
    return;
  }
  reply.array(nodes.size());
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    write_shard(nodes, i, reply);
  }
}

void cluster_slots(const ServerAsker& asker, Args /*args*/, ReplyWriter& reply) {
  const std::vector<ClusterNode> nodes = nodes_for(asker, reply);
  if (nodes.empty()) {
    return;
  }
  reply.array(nodes.size());
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    reply.array(3);
    reply.integer(first_slot(i, nodes.size()));
    reply.integer(std::int64_t{first_slot(i + 1, nodes.size())} - 1);
    reply.array(4);
    reply.bulk(nodes[i].host);
    reply.integer(nodes[i].port);
    reply.bulk(nodes[i].id);
    reply.map(0);
  }
}

void cluster_links(const ServerAsker& asker, Args /*args*/, ReplyWriter& reply) {
  if (asker.options.cluster == nullptr) {
    reply.error(kNoCluster);
  } else {
    reply.array(0);
  }
}

}  // namespace kvferry::front::server_commands
