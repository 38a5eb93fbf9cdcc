// LogLayout: the logs that a layout calls for, one for each range.
//
// Lifetime: immutable.
// Threads:  any.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "ring/engine/state/layout.h"
#include "ring/log/group.h"

namespace kvferry::convergence {

struct LogRange {
  const Range* range = nullptr;
  std::uint64_t shape = 0;       // As in LogConfig.
  std::vector<Owner> members{};  // The voters in the order in which they lead, and then the others.
  log::Group group{};            // In the same order.
  std::vector<NodeId> voters{};  // In the same order.
};

struct LogLayout {
  /// The last two arguments come from the ring's Ordering.
  LogLayout(std::shared_ptr<const Layout> layout_in, std::string ordering_datacenter_in,
            const Stamp& stamp_in = {});

  /// Returns null if no range has this shape.
  const LogRange* find(std::uint64_t shape) const;

  std::shared_ptr<const Layout> layout;
  std::string ordering_datacenter;
  Stamp stamp;
  std::uint64_t hash;  // Equal on two nodes that have the same members and ordering.
  /// If no single datacenter orders the ring, it has no logs, and this is empty.
  std::vector<LogRange> ranges;  // By Range::index.
  std::uint32_t datacenter = 0;  // The one that orders.
  bool is_local = false;         // It is this node's.
};

}  // namespace kvferry::convergence
