// A pool while its keys are being read, before defaults that depend on other keys are settled.
//
// Lifetime: nodes belong to the tree of the file.
// Threads:  plain values.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "config/model.h"
#include "config/syntax/yaml_tree.h"

namespace kvferry::config {

struct ListenerDraft {
  ListenerOptions config;
  std::optional<std::uint32_t> backlog;      // None: that of the pool.
  std::optional<std::uint32_t> max_clients;  // None: that of the pool.
  const Node* node = nullptr;                // What names the address.

  ListenerOptions& settled() noexcept { return config; }
};

/// The settings of listeners that do not have their own.
struct ListenDefaults {
  std::uint32_t backlog = 512;
  std::uint32_t max_clients = 0;
  bool reuse_port = false;
};

struct PoolDraft : ListenDefaults {
  PoolConfig config;
  const Node* name_node = nullptr;
  const Node* node = nullptr;     // The mapping of the pool.
  std::size_t errors_before = 0;  // Errors reported when the pool began.
  std::vector<ListenerDraft> listeners;
  std::vector<const Node*> server_nodes;  // One per entry of config.options.servers.
  bool auto_eject_hosts = false;
  bool has_weights = false;                // At least one server has a weight.
  std::optional<backend::OnDown> on_down;  // None: from auto_eject_hosts.
  bool redis = false;
  std::optional<PoolProtocol> protocol;  // None: from `redis`.

  PoolConfig& settled() noexcept { return config; }
};

/// Where most keys of a pool put their values.
inline backend::PoolOptions& options(PoolDraft& pool) {
  return pool.config.options;
}

}  // namespace kvferry::config
