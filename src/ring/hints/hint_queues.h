// HintQueues: for each peer, the keys and versions of the writes that it has not confirmed.
// The engine, which versions and repairs this node's replicas, sends them when the peer is back.
//
// Hints only shorten the time to convergence. Losing, repeating or reordering them is harmless, so
// no function here fails.
//
// Threads: that of the engine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "ring/model/report.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

/// `peer` is always a member's name, "datacenter/rack/first token", and may contain any bytes.
class HintQueues {
 public:
  /// Hints from the front of one queue. `end` identifies the position after the last of them.
  struct Batch {
    std::vector<Record> records{};
    std::uint64_t end = 0;
  };

  virtual ~HintQueues() = default;

  /// Queues a hint with a copy of `key`. Its age counts from `unix_ms`.
  virtual void add(const std::string& peer, std::string_view key, const Version& version,
                   std::int64_t unix_ms) = 0;
  /// Returns up to `count_max` of the oldest hints without removing them.
  virtual Batch peek(const std::string& peer, std::size_t count_max) const = 0;
  /// Removes the delivered hints up to Batch::end, as far as they are still there.
  virtual void acknowledge(const std::string& peer, std::uint64_t end) = 0;
  /// Drops the hints of a peer that has left the ring, or that a flush has made obsolete.
  virtual void forget(const std::string& peer) = 0;
  /// Drops the hints that are older than `hint_ttl_seconds`. The engine calls it once a second.
  virtual void expire(std::int64_t unix_ms) = 0;

  virtual std::uint64_t bytes(const std::string& peer) const = 0;
  virtual HintCounters counters() const = 0;
};

}  // namespace kvferry::convergence
