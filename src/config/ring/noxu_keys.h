// The keys and rules of `data_store: noxu`, with which a ring node has a durable store of its own.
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
std::span<const Key<NodeDraft>> noxu_keys();

/// Checks a node with `data_store: noxu`, and drops a server that its file names.
void check_noxu_store(NodeDraft& draft, Reader& reader);
/// Reports and resets the keys of noxu_keys() in a node with another `data_store`.
void ignore_noxu_keys(NodeDraft& draft, Reader& reader);

}  // namespace kvferry::config
