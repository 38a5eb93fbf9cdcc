#include "ring/node/peer_options.h"

#include <algorithm>
#include <string>

#include "ring/engine/state/layout.h"
#include "ring/model/codec.h"

namespace kvferry::ring {
namespace {

/// The shortest delay before a failed peer connection is retried. It is short because nodes often
/// start together, and the first node to come up finds its peers not listening yet.
constexpr base::Millis kBackoffMin{100};

/// Returns whether messages to `other` must use Dynomite's own encryption, according to the
/// configured scope (none, between racks, between datacenters, or all).
bool is_secured(const NodeConfig& config, const RingNode& other) {
  const bool is_same_dc = other.datacenter == config.datacenter;
  switch (config.secure) {
    case SecureOption::None:
      return false;
    case SecureOption::Rack:
      return !is_same_dc || other.rack != config.rack;
    case SecureOption::Datacenter:
      return !is_same_dc;
    case SecureOption::All:
      return true;
  }
  return true;
}

/// Hashes the bucket-type settings that all nodes must agree on: the settings that decide whether a
/// key is versioned, and which datacenter orders the key's updates.
std::uint64_t hash_of(const BucketTypes& buckets) {
  std::string rules;
  for (const BucketType& type : buckets.all()) {
    if (type.replicas_max != 0 || !type.ordering_datacenter.empty()) {
      rules += convergence::encode(type.name) + convergence::encode(type.ordering_datacenter) +
               convergence::encode(type.replicas_max != 0) +
               convergence::encode(&type == buckets.default_type());
    }
  }
  return convergence::hash_bytes(rules);
}

std::string suspension_of(const NodePlan& plan) {
  if (plan.has_lost_token) {
    return "another node has taken this node's token";
  }
  // Suspend the use of the store in any state but NORMAL, with two exceptions for the state
  // JOINING. A node that does not know the ring's members yet needs no suspension, because the
  // replication engine itself waits for the members. A node that the engine has excluded from the
  // ring keeps using its store, in order to notice when an operator empties that store.
  if (plan.state == NodeState::Normal || !plan.knows_members ||
      (!plan.exclusion.empty() && plan.state == NodeState::Joining)) {
    return {};
  }
  return "the node's state is " + std::string(dnode::name_of(plan.state)) +
         "; /state/normal puts it back into service";
}

}  // namespace

PeerTimes peer_times_of(const NodeConfig& config, bool is_same_dc) {
  const PeerTimes usual = default_peer_times(config.timeout, is_same_dc);
  return {.read = config.peer_read_timeout.value_or(usual.read),
          .write = config.peer_write_timeout.value_or(usual.write)};
}

PeerLinkOptions link_options_of(const NodePlan& plan, const RingNode& other,
                                const PeerPlace& place) {
  const NodeConfig& config = plan.config;
  const bool is_same_dc = other.datacenter == config.datacenter;
  return {.address = place.address,
          .host = place.host,
          .is_same_dc = is_same_dc,
          .is_redis = config.protocol == StoreProtocol::Redis,
          .tls = plan.tls.towards(other.datacenter),
          .ring_key = is_secured(config, other) ? plan.ring_key : nullptr,
          .buffer_bytes = config.buffer_bytes,
          .confirm_max = default_peer_times(config.timeout, is_same_dc).read,
          .backoff_min = kBackoffMin};
}

convergence::Settings engine_settings_of(const NodeConfig& config) {
  convergence::Settings settings{.options = config.convergence,
                                 .local_timeout = peer_times_of(config, true).read,
                                 .remote_timeout = peer_times_of(config, false).read};
  if (config.sentinel_listen.is_set()) {
    const NodeAddress data = config.address_for_clients();
    const NodeAddress sentinel = config.address_for_sentinel_clients();
    settings.client_ports = {.data = {data.host, data.port},
                             .sentinel = {sentinel.host, sentinel.port},
                             .reports_roles = config.primary_listen.is_set()};
  }
  if (config.cluster_listen.is_set()) {
    const NodeAddress cluster = config.address_for_cluster_clients();
    settings.client_ports.cluster = {cluster.host, cluster.port};
  }
  settings.repair_timeout = std::max(settings.repair_timeout, settings.remote_timeout);
  settings.purge_delay =
      settings.repair_timeout +
      std::max(settings.repair_timeout, settings.remote_timeout * kTimeoutFactorMax);
  return settings;
}

convergence::EnginePlan engine_plan_of(const NodePlan& plan) {
  const BucketTypes buckets(plan.config.bucket_types, plan.config.default_bucket_type);
  const NodeAddress& own = plan.config.peer_address();
  convergence::EnginePlan engine{.ring = {.ring = plan.discovered.ring,
                                          .self = plan.discovered.self,
                                          .buckets = buckets,
                                          .buckets_hash = hash_of(buckets),
                                          .is_known = plan.knows_members,
                                          .own_address = own.names_host() ? own.to_string() : "",
                                          .read_level = plan.levels.read,
                                          .write_level = plan.levels.write},
                                 .timeout_factor = plan.tuning.timeout_factor,
                                 .suspended_because = suspension_of(plan)};
  const auto connect = [&](convergence::NodeId link, const RingNode& node, const PeerPlace& place) {
    const auto resets = plan.tuning.resets.find(place.host);
    engine.ring.links.push_back({link, convergence::entry_of(node), node.name});
    engine.peers.push_back({.id = link,
                            .name = node.name,
                            .link = link_options_of(plan, node, place),
                            .is_held_down = place.is_held_down || plan.has_lost_token,
                            .is_resolving = place.is_resolving,
                            .resets = resets == plan.tuning.resets.end() ? 0 : resets->second});
  };
  for (std::uint32_t member = 0; member < plan.places.size(); ++member) {
    const RingNode& node = plan.whole.ring->nodes()[member];
    // Skip each entry with this node's own id. The seeds may list this node under another address,
    // such as the address of the host that this node has replaced.
    if (convergence::id_of(node) != convergence::id_of(plan.whole.ring->nodes()[plan.whole.self])) {
      connect(convergence::id_of(node), node, plan.places[member]);
    }
  }
  for (const Probe& probe : plan.probes) {
    connect(probe.link, probe.node, probe.place);
  }
  return engine;
}

}  // namespace kvferry::ring
