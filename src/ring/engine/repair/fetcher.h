// The receiver's side of a Fetch. Repair, recovery and the logs all get their values here.
//
// A large value arrives in pieces, which the store stages while it keeps serving. If the key
// changes meanwhile, the copy begins again from a snapshot. The caller then finds a staged_value()
// in the reply, which it installs atomically like any other.
//
//   first piece --> wait for other ways --> check the need and the room --> stage each piece
//                          ^--------------------- the key has changed -------------'
//
// A node runs one transfer for each key, and every ending frees its pieces and its snapshot.
//
// Threads: one.
// Lifetime: Each callback runs once, or never if `node` is destroyed first.
#pragma once

#include <functional>
#include <string>

#include "ring/engine/state/ports.h"
#include "ring/model/messages.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

struct NodeContext;

/// Only large values depend on these. Each function may be unset.
struct FetchOptions {
  /// A copy in the background keeps to `repair_rate`. Any other one makes the node busy, because
  /// requests wait for it.
  bool is_background = false;
  /// The caller holds the keys' locks. It cannot wait for another transfer, which needs them too.
  bool has_locks = false;
  /// The values should show one instant. There are at most kBlindLoadsMax keys.
  bool is_joint = false;
  /// Once it returns true, the key's transfer stops, and its item is Unavailable.
  std::function<bool(const std::string& key)> is_cancelled{};
  /// The transfer waits while a log is about to bring the key to this version.
  std::function<bool(const std::string& key, const Version&)> will_arrive{};
  /// Unless it returns true for the key's local state, the item is Older. If it is unset, an item
  /// that has waited is Deferred, so that the caller decides again.
  std::function<bool(const std::string& key, const KeyState&, const Fetched&)> is_needed{};
};

/// `done` receives null or one item for each key, possibly before this returns. The caller must
/// pass each item to discard_staged() in the end.
void fetch_items(NodeContext& node, NodeId source, Fetch request, FetchOptions options,
                 Respond<FetchReply> done);

/// Works like Store::stage().
void stage_piece(NodeContext& node, const std::string& key, const Piece& piece,
                 Store::Done<StoreOutcome> done);

/// Ends the transfer of `item` if it is staged, and frees its value unless that has been installed.
void discard_staged(NodeContext& node, const std::string& key, const Item& item);

}  // namespace kvferry::convergence
