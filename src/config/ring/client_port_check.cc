#include "config/ring/client_port_check.h"

#include <algorithm>
#include <cstdint>
#include <fmt/format.h>
#include <initializer_list>
#include <string>
#include <string_view>

#include "config/advice/idle_keys.h"
#include "core/base/printable.h"

namespace kvferry::config {
namespace {

/// Returns an address that is not set if the file lacks `key`.
ring::NodeAddress read_address_for_clients(const NodeDraft& draft, std::string_view key,
                                           std::uint16_t default_port, Reader& reader) {
  constexpr std::size_t kBytesShown = 80;
  if (draft.node->find(key) == nullptr) {
    return {};
  }
  const Node& value = place_of(draft, key);
  ring::NodeAddress address = parse_advertised(value.text, default_port);
  if (!address.is_set()) {
    reader.fail(value, "E-addr", key,
                fmt::format("clients cannot connect to '{}' of '{}'",
                            base::printable(value.text.substr(0, kBytesShown)), key),
                "write the name or address at which they reach this node, as host or host:port");
  }
  return address;
}

void warn_of_keys_without(std::string_view needed, std::initializer_list<std::string_view> keys,
                          const NodeDraft& draft, Reader& reader) {
  for (const std::string_view key : keys) {
    if (draft.node->find(key) != nullptr) {
      reader.note(Severity::Warning, place_of(draft, key), kIdleCode, key,
                  fmt::format("'{}' has no effect without '{}'", key, needed));
    }
  }
}

/// Checks a port `key` at which the node names `addresses` to its clients.
void check_guiding_port(std::string_view key, std::initializer_list<ring::NodeAddress> addresses,
                        const NodeDraft& draft, Reader& reader) {
  const ring::NodeConfig& node = draft.file.node;
  if (!node.convergence.is_on || node.protocol != ring::StoreProtocol::Redis) {
    reader.fail(place_of(draft, key), "E-unsupported", key,
                fmt::format("'{}' needs a ring for Redis clients with 'convergence: on'", key),
                "remove the key, or use Redis's protocol and turn convergence on");
  } else if (!std::ranges::all_of(addresses, &ring::NodeAddress::names_host)) {
    reader.fail(place_of(draft, key), "E-addr", key,
                fmt::format("'{}' needs a host and port that it can give to clients", key),
                "write this machine's address in the listeners, or in client_advertise");
  }
}

void complete_cluster_port(NodeDraft& draft, Reader& reader) {
  constexpr std::string_view kKey = "cluster_listen";
  ring::NodeConfig& node = draft.file.node;
  if (!node.cluster_listen.is_set()) {
    warn_of_keys_without(kKey, {"cluster_advertise"}, draft, reader);
    return;
  }
  node.cluster_advertised =
      read_address_for_clients(draft, "cluster_advertise", node.cluster_listen.port, reader);
  check_guiding_port(kKey, {node.address_for_cluster_clients()}, draft, reader);
  if (node.ring.hash != ring::KeyHash::ClusterSlot || node.ring.hash_tag != "{}") {
    reader.fail(
        place_of(draft, kKey), "E-unsupported", kKey,
        "'cluster_listen' needs 'hash: cluster_slot' and 'hash_tag: \"{}\"'",
        "a ring with data cannot change them; start one with 'kvferry ring init --cluster', "
        "and move the keys with 'kvferry copy'");
  }
}

void complete_sentinel_port(NodeDraft& draft, Reader& reader) {
  constexpr std::string_view kKey = "sentinel_listen";
  ring::NodeConfig& node = draft.file.node;
  if (!node.primary_listen.is_set()) {
    warn_of_keys_without("primary_listen", {"primary_advertise"}, draft, reader);
  } else if (!node.sentinel_listen.is_set()) {
    reader.fail(place_of(draft, "primary_listen"), "E-missing", "primary_listen",
                "'primary_listen' needs 'sentinel_listen', which chooses the primary",
                "add that key, or remove this one");
  } else {
    node.primary_advertised =
        read_address_for_clients(draft, "primary_advertise", node.primary_listen.port, reader);
  }
  if (!node.sentinel_listen.is_set()) {
    warn_of_keys_without(kKey, {"sentinel_name", "sentinel_advertise"}, draft, reader);
    return;
  }
  node.sentinel_advertised =
      read_address_for_clients(draft, "sentinel_advertise", node.sentinel_listen.port, reader);
  check_guiding_port(kKey, {node.address_for_clients(), node.address_for_sentinel_clients()}, draft,
                     reader);
  if (const std::string& name = node.sentinel_name.empty() ? node.name : node.sentinel_name;
      name.find_first_of(" \t\r\n") != std::string::npos) {
    reader.fail(place_of(draft, "sentinel_name"), "E-range", "sentinel_name",
                "the name that Sentinel's clients ask for cannot contain a space",
                "write one word in sentinel_name");
  }
}

}  // namespace

void complete_client_ports(NodeDraft& draft, Reader& reader) {
  ring::NodeConfig& node = draft.file.node;
  if (node.sentinel_listen.is_set() || node.cluster_listen.is_set()) {
    node.client_advertised =
        read_address_for_clients(draft, "client_advertise", node.listen.port, reader);
  } else {
    warn_of_keys_without("sentinel_listen", {"client_advertise"}, draft, reader);
  }
  complete_sentinel_port(draft, reader);
  complete_cluster_port(draft, reader);
}

}  // namespace kvferry::config
