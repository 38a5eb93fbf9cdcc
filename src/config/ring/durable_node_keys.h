// The keys and rules of a ring node that has a durable store of its own.
// A draft holds a node's settings while its keys are being read. Problems go to `reader`.
//
// Threads: any.
#pragma once

#include <span>

#include "config/keys/key_table.h"
#include "config/reader.h"
#include "config/ring/dynomite_reader.h"

namespace kvferry::config {

/// The keys of node_keys() that describe the database.
std::span<const Key<NodeDraft>> durable_node_keys();

/// Checks a node with `durable`, or with dynomite-engine's spelling `data_store: noxu`.
void check_durable_node(NodeDraft& draft, Reader& reader);
/// Reports and resets the keys of durable_node_keys() in a node with another store.
void ignore_durable_node_keys(NodeDraft& draft, Reader& reader);

}  // namespace kvferry::config
