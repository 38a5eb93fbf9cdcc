// Reads one pool of a file: decides its dialect, sets that dialect's defaults, reads its keys.
//
// Threads: one reader, one thread.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "config/keys/key_table.h"
#include "config/pools/pool_draft.h"
#include "config/reader.h"
#include "config/syntax/yaml_tree.h"

namespace kvferry::config {

inline constexpr std::size_t kServersMax = 4096;
inline constexpr std::size_t kListenersMax = 64;

/// The dialect of the pool `node`, and the key that decided it (null: none did).
struct DialectChoice {
  Dialect dialect = Dialect::Nutcracker;
  const Node* key = nullptr;
};
DialectChoice choose_dialect(const Node& node);

/// Reads the pool named by `name_node`. None when it cannot be used at all (an error was reported).
std::optional<PoolDraft> read_pool(const Node& name_node, const Node& node, Reader& reader);

/// Returns the keys that Lua's mcp.pool looks up for a Redis pool of this kind, with Lua's limits.
std::span<const Key<PoolDraft>> script_pool_keys(backend::TopologyKind kind);

/// Reads `mapping`, which holds a script's values for script_pool_keys(), into `pool`, and applies
/// the topology rules. The pool's kind, servers and placement must be set.
/// Returns the first error, or an empty text.
std::string read_script_pool(const Node& mapping, backend::PoolOptions& pool);

/// Setters of keys that need more than a line.
void read_listen(const Value& value, Reader& reader, std::vector<ListenerDraft>& listeners);
void read_servers(PoolDraft& pool, const Value& value, Reader& reader);
void note_client_connections(const Value& value, Reader& reader);

}  // namespace kvferry::config
