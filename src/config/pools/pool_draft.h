// A PoolDraft holds a pool while its keys are read, before dependent defaults are filled in.
//
// Lifetime: the nodes belong to the file's Tree, which must outlive the draft.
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
  std::optional<std::uint32_t> backlog;      // If unset, the pool's applies.
  std::optional<std::uint32_t> max_clients;  // If unset, the pool's applies.
  const Node* node = nullptr;                // The address in the file.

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
  std::optional<backend::OnDown> on_down;  // If unset, auto_eject_hosts decides.
  bool redis = false;
  std::optional<PoolProtocol> protocol;  // If unset, `redis` decides.

  PoolConfig& settled() noexcept { return config; }
};

/// Returns the struct that most pool keys write to.
inline backend::PoolOptions& options(PoolDraft& pool) {
  return pool.config.options;
}

}  // namespace kvferry::config
