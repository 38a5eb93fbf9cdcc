// The receiver's side of a Fetch. Repair, recovery and the logs all get their values here.
//
// A large value arrives in pieces, which the store stages while it keeps serving. If the key
// changes meanwhile, the copy begins again from a snapshot. The caller then finds a staged_value()
// in the reply, which it installs atomically like any other.
//
// Threads: one.
// Lifetime: Each callback runs once, or never if `node` is destroyed first.
#pragma once

#include <string>

#include "ring/engine/state/ports.h"
#include "ring/model/messages.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

struct NodeContext;

/// A copy in the background keeps to `repair_rate`. Any other one makes the node busy, because
/// requests wait for it. `done` receives null or one item for each key, possibly before this
/// returns.
void fetch_items(NodeContext& node, NodeId source, Fetch request, bool is_background,
                 Respond<FetchReply> done);

/// Works like Store::stage().
void stage_piece(NodeContext& node, const std::string& key, const Piece& piece,
                 Store::Done<StoreOutcome> done);

/// Frees the value of `item` if it is staged. That does no harm once it has been installed.
void discard_staged(NodeContext& node, const std::string& key, const Item& item);

}  // namespace kvferry::convergence
