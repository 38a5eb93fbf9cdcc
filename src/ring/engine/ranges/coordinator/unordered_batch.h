// UnorderedRunner: runs a batch without a log, through the Paxos for single keys (engine/paxos/).
//
// The requests of one key take effect in their order. The batch therefore runs in waves: a request
// joins the first wave after those of the earlier requests that share a key with it. Consecutive
// reads of a key share a wave, and so do its updates if they may share a Paxos round.
//
// Threads: one.
#pragma once

#include <vector>

#include "core/base/callback.h"
#include "ring/engine/state/operation.h"

namespace kvferry::convergence {

class HintSender;
class LogDirectory;
class ProtocolSwitch;
class UpdateSender;
struct NodeContext;

/// Returns the batch's requests, which must not be compound.
std::vector<Operation> operations_of(const RequestBatch& batch);
/// Returns the positions of the operations in each wave.
std::vector<std::vector<std::size_t>> plan_waves(const std::vector<Operation>& operations);

using ResultsHandler = base::Callback<void(std::vector<OperationResult>&&)>;

class UnorderedRunner {
 public:
  UnorderedRunner(NodeContext& node, HintSender& hint_sender, UpdateSender& update_sender,
                  const LogDirectory& directory, ProtocolSwitch& protocol)
      : node_(node),
        hint_sender_(hint_sender),
        update_sender_(update_sender),
        directory_(directory),
        protocol_(protocol) {}

  /// `done` receives one result for each operation. It runs once, possibly before this returns.
  void run(std::vector<Operation> operations, ResultsHandler done);

 private:
  class UnorderedBatch;

  void start(Operation operation, OperationHandler done);

  NodeContext& node_;
  HintSender& hint_sender_;
  UpdateSender& update_sender_;
  const LogDirectory& directory_;
  ProtocolSwitch& protocol_;
};

}  // namespace kvferry::convergence
