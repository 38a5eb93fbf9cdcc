// The keys and rules of a ring node that runs its own Valkey or Redis server.
//
// Threads: any.
#pragma once

#include <span>

#include "config/keys/key_table.h"
#include "config/reader.h"
#include "config/ring/dynomite_reader.h"

namespace kvferry::config {

/// The keys of node_keys() that describe the server.
std::span<const Key<NodeDraft>> managed_node_keys();

/// Checks a node with `managed`, and makes the server's socket its store.
void check_managed_node(NodeDraft& draft, Reader& reader);
/// Reports and resets the keys of managed_node_keys() in a node with another store.
void ignore_managed_node_keys(NodeDraft& draft, Reader& reader);

}  // namespace kvferry::config
