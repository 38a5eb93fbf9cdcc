// The source's side of a pull: reads keys with their versions for a replica that is behind.
// A pull copies keys with their values from one replica to another.
//
// It takes no locks, so two replicas that pull from each other cannot deadlock.
//
// Threads: one.
#pragma once

#include <cstddef>

#include "ring/engine/state/messenger.h"

namespace kvferry::convergence {

class LocalLogs;
class LocalReplica;
class Snapshots;
struct NodeContext;

struct FetchSources {
  const LocalReplica& replica;
  LocalLogs& logs;
  Snapshots& snapshots;
};

/// A reply takes no further value once it has this many bytes.
inline constexpr std::size_t kFetchReplyBytes = std::size_t{4} << 20;

/// `respond` runs once, possibly before this returns, or never if `node` is destroyed first.
void serve_fetch(NodeContext& node, const FetchSources& sources, NodeId sender, Fetch request,
                 Respond<FetchReply> respond);

}  // namespace kvferry::convergence
