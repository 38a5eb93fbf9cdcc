#include "ring/engine/paxos/client_request.h"

#include <algorithm>
#include <utility>

#include "core/base/check.h"
#include "ring/engine/state/node_context.h"

namespace kvferry::convergence {

base::Millis retry_delay(NodeContext& node, unsigned attempt) {
  constexpr unsigned kDoublingsMax = 6;  // The delay doubles with each attempt, up to 64 ms.
  const std::uint64_t limit_ms = std::uint64_t{1} << std::min(attempt, kDoublingsMax);
  return base::Millis((limit_ms / 2) + (node.environment.random() % ((limit_ms / 2) + 1)));
}

ClientRequest::ClientRequest(NodeContext& node, ring::Consistency level, OperationHandler done)
    : node_(node), level_(level), done_(std::move(done)), began_(node.environment.now()) {}

void ClientRequest::run() {
  layout_ = node_.roster.layout();
  attempt();
}

bool ClientRequest::retry() {
  // Retry for longer while some node has announced slow work, such as a command with very many
  // keys. That node answers nothing meanwhile, but has not failed.
  const base::SteadyTime now = node_.environment.now();
  const bool may_be_delayed = node_.timeouts.longest_pause(now) != base::Millis(0);
  if (now - began_ >=
      node_.settings.retry_window + (may_be_delayed ? kSlowWorkTimeMax : base::Millis(0))) {
    return false;
  }
  node_.environment.after(retry_delay(node_, retries_++),
                          [self = shared_from_this()] { self->run(); });
  return true;
}

void ClientRequest::give_up_unreachable() {
  if (!node_.peers.is_settling() || !retry()) {
    answer(Outcome::NotExecuted);
  }
}

void ClientRequest::answer(Outcome outcome, std::string reply) {
  KVF_CHECK(!is_answered());
  std::exchange(done_, {})({.outcome = outcome, .reply = std::move(reply)});
}

Demand ClientRequest::demand(const Range& range) const {
  return {.datacenters = level_ == ring::Consistency::DcEachSafeQuorum
                             ? layout_->all_datacenters()
                             : only_datacenter(range.local_datacenter())};
}

}  // namespace kvferry::convergence
