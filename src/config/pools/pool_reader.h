// Reads one pool: chooses its dialect, sets that dialect's defaults, and reads its keys.
// A dialect is the file format whose defaults apply: nutcracker's, Dynomite's or kvferry's own.
//
// Threads: one reader, one thread.
// Lifetime: The results point to YAML nodes, so the file's Tree must outlive them.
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

/// A pool's dialect, and the key that decided it, which is null for the default.
struct DialectChoice {
  Dialect dialect = Dialect::Nutcracker;
  const Node* key = nullptr;
};
/// Derives the dialect from the keys of `node`, the mapping of a pool.
DialectChoice choose_dialect(const Node& node);

/// Reads the pool named by `name_node`. Returns nothing, after an error, if it cannot be read at
/// all.
std::optional<PoolDraft> read_pool(const Node& name_node, const Node& node, Reader& reader);

/// Returns the keys that Lua's mcp.pool looks up for a Redis pool of this kind, with Lua's limits.
std::span<const Key<PoolDraft>> script_pool_keys(backend::TopologyKind kind);

/// Reads `mapping`, which holds a script's values for script_pool_keys(), into `pool`, and applies
/// the topology rules. The pool's kind, servers and placement must be set.
/// Returns the first error, or an empty text.
std::string read_script_pool(const Node& mapping, backend::PoolOptions& pool);

/// The key tables call these for values that need more than a binding.
/// read_listen() and read_servers() append the entries, and report invalid ones to `reader`.
void read_listen(const Value& value, Reader& reader, std::vector<ListenerDraft>& listeners);
void read_servers(PoolDraft& pool, const Value& value, Reader& reader);
/// Gives a notice that kvferry honours `client_connections`, which twemproxy and Dynomite ignore.
void note_client_connections(const Value& value, Reader& reader);

}  // namespace kvferry::config
