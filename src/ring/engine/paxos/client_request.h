// ClientRequest: the base of the operations that this node coordinates for its clients.
//
// Lifetime: the callbacks in flight own the request, which may outlive its answer.
// Threads:  one.
#pragma once

#include <memory>

#include "core/base/clock.h"
#include "ring/engine/state/layout.h"
#include "ring/engine/state/operation.h"
#include "ring/engine/state/quorum_tally.h"

namespace kvferry::convergence {

struct NodeContext;

/// Returns a random pause before repeating something for the `attempt`-th time.
base::Millis retry_delay(NodeContext& node, unsigned attempt);

class ClientRequest : public std::enable_shared_from_this<ClientRequest> {
 public:
  virtual ~ClientRequest() = default;

  /// Makes an attempt with the present layout.
  void run();

 protected:
  /// A shared_ptr must own the request before run(). `node` must be valid whenever it runs.
  ClientRequest(NodeContext& node, ring::Consistency level, OperationHandler done);

  virtual void attempt() = 0;
  /// Calls run() after a pause. Returns false if the retry window has closed.
  bool retry();
  /// Retries if more replicas are about to connect, and answers NotExecuted otherwise.
  void give_up_unreachable();
  /// Calls `done`. The request must not have been answered yet.
  void answer(Outcome outcome, std::string reply = {});
  bool is_answered() const noexcept { return !done_; }
  /// What a quorum at this request's level consists of.
  Demand demand(const Range& range) const;

  NodeContext& node_;
  ring::Consistency level_;
  std::shared_ptr<const Layout> layout_;
  OperationHandler done_;

 private:
  base::SteadyTime began_;
  unsigned retries_ = 0;
};

}  // namespace kvferry::convergence
