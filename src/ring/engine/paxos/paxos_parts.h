// PaxosParts: the parts that read and write keys without a log.
// PaxosHost: all that they need to know about the logs.
//
// Threads:  one.
// Lifetime: `repair` and `host` must outlive it.
#pragma once

#include <string>

#include "ring/engine/paxos/acceptor.h"
#include "ring/engine/paxos/proposer.h"
#include "ring/engine/paxos/scrubber.h"
#include "ring/engine/paxos/update_sender.h"
#include "ring/engine/repair/repair_parts.h"

namespace kvferry::convergence {

class PaxosHost {
 public:
  /// Returns the ring's `ordering_datacenter`, as a failover may have changed it.
  virtual const std::string& ordering_datacenter() const = 0;
  /// Whether the member, or this node, is copying one of its ranges from a leader.
  virtual bool is_copying(NodeId id) const = 0;
  /// Whether the ring has logs, and this node is no current replica of the one for `range`.
  virtual bool lags_behind_log(const Range& range) const = 0;
  /// Whether an update that a peer has submitted must go to pass_to_log() instead of Paxos.
  virtual bool belongs_in_log(const Submit& request, const Range& range) const = 0;
  virtual void pass_to_log(const Submit& request, Respond<SubmitReply> respond) = 0;

 protected:
  ~PaxosHost() = default;
};

struct PaxosParts {
  PaxosParts(RepairParts& repair_in, PaxosHost& host_in)
      : node(repair_in.node), repair(repair_in), host(host_in) {}

  SharedState& node;
  RepairParts& repair;
  PaxosHost& host;

  Acceptor acceptor{*this};
  UpdateSender update_sender{*this};
  Proposer proposer{*this};
  Scrubber scrubber{*this};
};

}  // namespace kvferry::convergence
