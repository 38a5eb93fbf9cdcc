// Chooses the way for one batch of requests, and carries it to its range's log, through changes of
// leader and of the ring. A batch that needs no log runs without one (unordered_batch.h). If the
// level permits it, any batch does so while its log has no leader.
//
// Threads: one.
#pragma once

#include <vector>

#include "ring/engine/state/layout.h"
#include "ring/engine/state/messenger.h"
#include "ring/engine/state/operation.h"
#include "ring/model/batch.h"

namespace kvferry::convergence {

struct RangeParts;

void add_request(RequestBatch& batch, const LogRequest& request);
std::vector<OperationResult> unpack_results(const BatchResult& result);

/// `batch` must not be empty. `done` runs once, possibly before this returns.
void start_batch(RangeParts& parts, RequestBatch batch, BatchHandler done);
void serve_forward(RangeParts& parts, const Forward& request, Respond<ForwardReply> respond);

/// Whether the update has left the log only because its coordinator reaches too few voters, whereas
/// this node reaches enough. Beside a working log it could replace an acknowledged write.
bool belongs_in_log(const RangeParts& parts, const Submit& request, const Range& range);
/// Serves such an update through the log.
void pass_to_log(RangeParts& parts, const Submit& request, Respond<SubmitReply> respond);

}  // namespace kvferry::convergence
