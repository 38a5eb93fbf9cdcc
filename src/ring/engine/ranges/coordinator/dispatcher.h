// Dispatcher: the entrance to the coordinator's side. It receives the batches of this node's
// clients and those that other nodes forward, and the leaders' messages about them.
//
// Lifetime: The Node owns it.
// Threads:  one.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>

#include "ring/engine/ranges/coordinator/routes.h"
#include "ring/engine/ranges/coordinator/waits.h"
#include "ring/engine/ranges/ports.h"
#include "ring/engine/state/operation.h"
#include "ring/engine/state/ports.h"

namespace kvferry::convergence {

class BatchRunner;
class LogDirectory;
class LogTransport;
struct NodeContext;

class Dispatcher final : public CoordinatorSide {
 public:
  Dispatcher(NodeContext& node, const LogDirectory& directory, LogTransport& transport,
             Routes& routes, BatchRunner& batches, Waits& waits)
      : node_(node),
        directory_(directory),
        transport_(transport),
        routes_(routes),
        batches_(batches),
        waits_(waits) {}
  virtual ~Dispatcher() = default;

  /// Works like Engine::submit(), but counts nothing.
  void submit(RequestBatch batch, BatchHandler done);
  /// Coordinates a batch for a node to which the leaders cannot send their answers.
  void serve_forward(const Forward& request, Respond<ForwardReply> respond);

  /// Whether a peer has submitted this update to Paxos only because it reaches too few voters,
  /// whereas this node reaches enough. Beside a working log it could replace an acknowledged write.
  bool belongs_in_log(const Submit& request, const Range& range) const;
  /// Serves such an update through the log.
  void pass_to_log(const Submit& request, Respond<SubmitReply> respond);

  /// Follows the logs that the owners have announced. The Node calls it whenever it wakes.
  void step();

  // CoordinatorSide
  void on_message(const Stamp& ballot, log::Message message) override {
    routes_.on_message(ballot, std::move(message));
  }
  bool on_turn(std::uint64_t ticket) override { return waits_.call(ticket); }
  void on_withdrawal(std::uint64_t ticket) override { waits_.abandon(ticket); }
  std::string_view requests_of(const Stamp& ballot, std::uint64_t number) const override {
    return routes_.requests_of(ballot, number);
  }
  void pump() override { routes_.pump(); }
  void resend() override { routes_.resend(); }
  void tick() override;
  bool is_idle() const override { return routes_.is_idle(); }

 private:
  NodeContext& node_;
  const LogDirectory& directory_;
  LogTransport& transport_;
  Routes& routes_;
  BatchRunner& batches_;
  Waits& waits_;
};

}  // namespace kvferry::convergence
