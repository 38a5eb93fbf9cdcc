// Carries one batch of requests to its range's log, through changes of leader and of the ring. If
// the level permits it, the requests run without the log while that has no leader.
//
// Threads: one.
#pragma once

#include <vector>

#include "ring/engine/state/messenger.h"
#include "ring/model/batch.h"

namespace kvferry::convergence {

struct Node;

void add_request(RequestBatch& batch, const LogRequest& request);
std::vector<OperationResult> unpack_results(const BatchResult& result);

/// `batch` must not be empty. `done` runs once, possibly before this returns.
void start_batch(Node& node, RequestBatch batch, BatchHandler done);
void serve_forward(Node& node, const Forward& request, Respond<ForwardReply> respond);

}  // namespace kvferry::convergence
