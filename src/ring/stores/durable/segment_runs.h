// SegmentRuns: joins the listings of adjacent segments into one scan of the database.
//
// After a start, a node lists all segments before it can copy keys. Most segments have only a few
// records, so a scan for each would spend its time on finding its place in the table files.
//
// Lifetime: `loop` must outlive it. Destroying it drops the outstanding callbacks.
// Threads:  that of the engine, which versions and repairs the replicas of this node.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "core/net/loop.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

class SegmentRuns {
 public:
  /// Works like DiskReplica::list().
  using Scan = std::function<void(std::uint32_t first, std::uint32_t last, Store::Done<Listing>)>;

  SegmentRuns(net::Loop& loop, Scan scan);

  /// Works like Store::list(). The scan begins at the end of this event-loop iteration, or earlier.
  void list(std::uint32_t segment, Store::Done<Listing> done);
  /// Begins the scan for the segments that have been collected.
  void flush();

 private:
  net::Loop& loop_;
  Scan scan_;
  net::Task flush_task_;
  std::uint32_t first_ = 0;
  std::vector<Store::Done<Listing>> waiters_;  // For the segments from `first_` on.
};

}  // namespace kvferry::convergence
