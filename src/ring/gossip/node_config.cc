#include "ring/gossip/node_config.h"

#include <algorithm>
#include <map>
#include <tuple>

namespace kvferry::ring {
namespace {

std::string address_text(std::string_view host, std::uint16_t port) {
  const bool has_colons = host.find(':') != std::string_view::npos;
  std::string text(has_colons ? "[" : "");
  return text.append(host).append(has_colons ? "]:" : ":").append(std::to_string(port));
}

// A bucket type's n_val and ordering_datacenter.
using BucketRule = std::pair<std::uint32_t, std::string>;

/// Returns, by name, the rule of each bucket type that differs from the default rule. The default
/// rule itself is under the empty name, which no bucket type can have.
std::map<std::string, BucketRule> key_rules_of(const NodeConfig& node) {
  const auto rule_of = [&node](const BucketType& type) {
    return BucketRule(type.replicas_max, type.ordering_datacenter.empty()
                                             ? node.convergence.ordering_datacenter
                                             : type.ordering_datacenter);
  };
  const BucketTypes types(node.bucket_types, node.default_bucket_type);
  const BucketType* const default_type = types.default_type();
  const BucketRule usual = rule_of(default_type == nullptr ? BucketType{} : *default_type);
  std::map<std::string, BucketRule> rules{{"", usual}};
  for (const BucketType& type : types.all()) {
    if (rule_of(type) != usual) {
      rules.emplace(type.name, rule_of(type));
    }
  }
  return rules;
}

/// Returns the address at which clients reach `listener`, which is `advertised` if that is set.
/// Otherwise the host comes from client_advertised or, for a wildcard listener such as 0.0.0.0,
/// from the address that peers use.
NodeAddress address_from_outside(const NodeConfig& node, NodeAddress listener,
                                 const NodeAddress& advertised) {
  if (advertised.is_set()) {
    return advertised;
  }
  if (listener.path.empty() && node.client_advertised.is_set()) {
    listener.host = node.client_advertised.host;
  } else if (listener.path.empty() && !listener.names_host()) {
    listener.host = node.peer_address().host;
  }
  return listener;
}

}  // namespace

std::string NodeAddress::to_string() const {
  return path.empty() ? address_text(host, port) : path;
}

NodeAddress NodeConfig::address_for_clients() const {
  return primary_listen.is_set() ? address_from_outside(*this, primary_listen, primary_advertised)
                                 : address_from_outside(*this, listen, client_advertised);
}

NodeAddress NodeConfig::address_for_sentinel_clients() const {
  return address_from_outside(*this, sentinel_listen, sentinel_advertised);
}

NodeAddress NodeConfig::address_for_cluster_clients() const {
  return address_from_outside(*this, cluster_listen, cluster_advertised);
}

std::string NodeConfig::label() const {
  return (peer_listen.is_set() ? peer_address() : listen).to_string();
}

bool NodeConfig::requires_peer_certificates() const {
  const auto own =
      std::ranges::find(peer_tls_profiles, datacenter, &std::pair<std::string, PeerTls>::first);
  const bool has_profile = own != peer_tls_profiles.end() && !own->second.cert.empty();
  return peer_tls_stage == PeerTlsStage::Require &&
         !(has_profile ? own->second : peer_tls).ca.empty();
}

bool NodeConfig::refuses_plain_frames() const {
  return has_strict_peer_auth && !requires_peer_certificates();
}

bool has_same_key_rules(const NodeConfig& left, const NodeConfig& right) {
  return key_rules_of(left) == key_rules_of(right);
}

bool changes_convergence(const NodeConfig& running, const NodeConfig& wanted) {
  const bool stays_off = !running.convergence.is_on && !wanted.convergence.is_on;
  if (stays_off) {
    return false;
  }
  return running.convergence != wanted.convergence || !has_same_key_rules(running, wanted);
}

bool is_reloadable(const NodeConfig& running, NodeConfig wanted) {
  if (changes_convergence(running, wanted)) {
    return false;
  }
  if (wanted.refuses_plain_frames() != running.refuses_plain_frames()) {
    return false;
  }
  if (running.peer_tls.cert.empty() && running.peer_tls_profiles.empty() &&
      wanted.peer_tls_stage == PeerTlsStage::Accept) {
    wanted.peer_tls = {};
    wanted.peer_tls_profiles.clear();
  }
  const auto reloadable = [](auto& node) {
    return std::tie(node.read_consistency, node.write_consistency, node.bucket_types,
                    node.default_bucket_type, node.store, node.store_pool, node.store_connections,
                    node.preconnect, node.ejects, node.retry_timeout, node.failure_limit,
                    node.clients_max, node.has_c_nodes, node.convergence, node.managed.config,
                    node.peer_tls_stage);
  };
  reloadable(wanted) = reloadable(running);
  return wanted == running;
}

RingNode node_of(const Seed& seed) {
  return {.datacenter = seed.datacenter,
          .rack = seed.rack,
          .tokens = seed.tokens,
          .name = address_text(seed.host, seed.port)};
}

std::vector<RingNode> nodes_of(const NodeConfig& node) {
  std::vector<RingNode> nodes;
  nodes.push_back({.datacenter = node.datacenter,
                   .rack = node.rack,
                   .tokens = node.tokens,
                   .name = node.label()});
  for (const Seed& seed : node.seeds) {
    RingNode other = node_of(seed);
    if (other != nodes.front()) {
      nodes.push_back(std::move(other));
    }
  }
  return nodes;
}

}  // namespace kvferry::ring
