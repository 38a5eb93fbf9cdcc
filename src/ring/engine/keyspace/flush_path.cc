#include "ring/engine/keyspace/flush_path.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "ring/engine/keyspace/ring_walk.h"
#include "ring/engine/paxos/client_request.h"
#include "ring/engine/ranges/coordinator/dispatcher.h"
#include "ring/engine/ranges/coordinator/routes.h"
#include "ring/engine/ranges/founding/protocol_switch.h"
#include "ring/engine/ranges/log_directory.h"
#include "ring/engine/state/join.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {
namespace {

class RingFlush final : public ClientRequest {
 public:
  RingFlush(NodeContext& node, const LogDirectory& directory, const ProtocolSwitch& protocol,
            Dispatcher& dispatcher, Operation operation, OperationHandler done)
      : ClientRequest(node, ring::Consistency::DcEachSafeQuorum, std::move(done)),
        directory_(directory),
        protocol_(protocol),
        dispatcher_(dispatcher),
        operation_(std::move(operation)) {}

 private:
  void attempt() override {
    members_.assign(node_.roster.others().begin(), node_.roster.others().end());
    members_.push_back(node_.self());
    const auto is_away = [this](NodeId id) { return !node_.peers.is_responsive(id); };
    is_selective_ = !may_have_run_ && must_spare_databases();
    if (std::erase_if(members_, is_away) != 0 && !is_selective_) {
      give_up();
    } else if (may_have_run_) {
      flush();
    } else {
      check();
    }
  }

  bool must_spare_databases() const {
    KeyQuery query;
    return decode(operation_.command, query) &&
           (query.database != 0 || protocol_.common_databases().count > 1);
  }

  void check() {
    const auto join = Join::start([this, self = shared_from_this()](bool is_answered) {
      if (!refusal_.empty()) {
        answer(OperationResult::Outcome::Done, std::move(refusal_));
      } else if (is_selective_ || must_spare_databases()) {
        walk_ring(node_, directory_, dispatcher_, operation_, std::move(done_));
      } else if (is_answered) {
        hold_requests();
      } else if (!retry()) {
        give_up();
      }
    });
    for (const NodeId member : members_) {
      node_.messenger.call(member, Flush{}, [this, step = join->branch()](const FlushReply* reply) {
        if (reply != nullptr && reply->refusals && refusal_.empty()) {
          const FlushRefusals& refusals = *reply->refusals;
          refusal_ = operation_.is_flushall && !refusals.flushall.empty() ? refusals.flushall
                                                                          : refusals.any;
        }
        step(reply != nullptr);
      });
    }
    join->close();
  }

  /// Asks all members to hold new requests back first. A flush ends the logs, which would leave the
  /// outcome of their open requests unknown.
  void hold_requests() {
    const auto join = Join::start([this, self = shared_from_this()](bool /*is_done*/) { flush(); });
    for (const NodeId member : members_) {
      if (node_.members.is_of_this_release(member)) {
        node_.messenger.call(member, Flush{.holds_requests = true},
                             [step = join->branch()](const FlushReply* /*reply*/) { step(true); });
      }
    }
    join->close();
  }

  void flush() {
    may_have_run_ = true;
    // A member refuses an epoch below its own, which may already hold acknowledged writes.
    const auto join = Join::start([this, self = shared_from_this()](bool is_done) {
      if (is_done) {
        answer(OperationResult::Outcome::Done);
      } else if (!retry()) {
        give_up();
      }
    });
    const Flush request{.epoch = node_.clock.next()};
    for (const NodeId member : members_) {
      node_.messenger.call(member, request, [step = join->branch()](const FlushReply* reply) {
        step(reply != nullptr && reply->is_done);
      });
    }
    join->close();
  }

  void give_up() {
    answer(may_have_run_ ? OperationResult::Outcome::Unknown
                         : OperationResult::Outcome::NotExecuted);
  }

  const LogDirectory& directory_;
  const ProtocolSwitch& protocol_;
  Dispatcher& dispatcher_;
  const Operation operation_;
  std::vector<NodeId> members_;
  std::string refusal_;
  bool is_selective_ = false;
  bool may_have_run_ = false;
};

}  // namespace

void coordinate_flush(NodeContext& node, const LogDirectory& directory,
                      const ProtocolSwitch& protocol, Dispatcher& dispatcher, Operation operation,
                      OperationHandler done) {
  std::make_shared<RingFlush>(node, directory, protocol, dispatcher, std::move(operation),
                              std::move(done))
      ->run();
}

void serve_flush(NodeContext& node, Routes& routes, NodeId sender, const Flush& request,
                 Respond<FlushReply> respond) {
  if (request.holds_requests) {
    routes.hold([finish = std::move(respond)]() mutable {
      FlushReply reply;
      finish(&reply);
    });
    return;
  }
  auto proceed = [&node, sender, epoch = request.epoch,
                  respond = std::move(respond)](FlushRefusals&& refusals) mutable {
    if (epoch.is_zero()) {
      const bool is_known = refusals.outcome == StoreOutcome::Done;
      FlushReply reply{.refusals = std::move(refusals)};
      respond(is_known ? &reply : nullptr);
    } else if (!refusals.any.empty()) {
      respond(nullptr);  // A coordinator of an earlier release does not ask first.
    } else {
      node.state.flush(epoch, sender, [finish = std::move(respond)](bool is_done) mutable {
        FlushReply reply{.is_done = is_done};
        finish(&reply);
      });
    }
  };
  if (node.state.is_unknown() || node.state.is_closed()) {
    proceed({});
  } else {
    node.store.check_wipe(std::move(proceed));
  }
}

}  // namespace kvferry::convergence
