// RangeParts: the parts that give each range a log, and carry requests to it.
//
// Threads:  one.
// Lifetime: `paxos` and `work_observer` must outlive it.
#pragma once

#include <cstdint>

#include "ring/engine/paxos/paxos_parts.h"
#include "ring/engine/ranges/dispatcher.h"
#include "ring/engine/ranges/failover.h"
#include "ring/engine/ranges/log_transport.h"
#include "ring/engine/ranges/ordering_fence.h"
#include "ring/engine/ranges/protocol_switch.h"
#include "ring/engine/ranges/range_logs.h"
#include "ring/engine/ranges/work_observer.h"

namespace kvferry::convergence {

struct RangeParts {
  /// `buckets_hash` is that of the RingDescription.
  RangeParts(PaxosParts& paxos_in, WorkObserver& observer, std::uint64_t buckets_hash)
      : node(paxos_in.node),
        repair(paxos_in.repair),
        paxos(paxos_in),
        work_observer(observer),
        failover(*this, hash_bytes(encode(buckets_hash), node.placement_hash)) {}

  SharedState& node;
  RepairParts& repair;
  PaxosParts& paxos;  // It serves the requests that the logs cannot.
  WorkObserver& work_observer;

  ProtocolSwitch protocol{*this};
  Failover failover;
  OrderingFence fence{*this};
  RangeLogs logs{*this};
  Dispatcher dispatcher{*this};
  LogTransport transport{*this};
};

}  // namespace kvferry::convergence
