// LogState: what a node stores about the logs of its ranges, and LogStatus: what it announces.
// A log orders the keys of one range for as long as that range has the same places and owners.
//
// Threads: plain values.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "ring/model/key_query.h"
#include "ring/model/ordering.h"
#include "ring/model/place_set.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

/// How far a node has come in switching from protocol 1 to the logs.
enum class LogPhase : std::uint8_t {
  Off,
  Draining,  // New requests wait for a log, and earlier ones are still running.
  On,
};

/// Describes one log. Its founder makes it, and it never changes.
struct LogConfig {
  Stamp ballot{};           // Identifies the log. A later log of the same places has a higher one.
  std::uint64_t shape = 0;  // A hash of the range's places and owners, and of who votes.
  std::vector<NodeId> voters{};
  std::vector<NodeId> heirs{};  // They had exactly the data with which the log begins.
  bool is_merged = false;       // That data is the highest version of each key on several replicas.

  static auto fields(auto& self) {
    return std::tie(self.ballot, self.shape, self.voters, self.heirs, self.is_merged);
  }
  friend bool operator==(const LogConfig&, const LogConfig&) = default;
};

/// A node's replica of one log. A later log takes its places away.
struct StoredReplica {
  LogConfig config{};
  PlaceSet places{};
  /// Identifies the hard state in the store. It is 0 once the replica has ended for good.
  std::uint64_t slot = 0;
  std::string hard_state{};  // An encoded log::HardState. The one in the slot overrides it.

  static auto fields(auto& self) {
    return std::tie(self.config, self.places, self.slot, self.hard_state);
  }
  friend bool operator==(const StoredReplica&, const StoredReplica&) = default;
};

/// A promise to take no part in a log of these places that has a lower ballot.
struct Promise {
  Stamp ballot{};
  PlaceSet places{};

  static auto fields(auto& self) { return std::tie(self.ballot, self.places); }
  friend bool operator==(const Promise&, const Promise&) = default;
};

struct LogState {
  LogPhase phase = LogPhase::Off;
  std::vector<StoredReplica> replicas{};  // Their places are disjoint,
  std::vector<Promise> promises{};        // and so are these.

  static auto fields(auto& self) { return std::tie(self.phase, self.replicas, self.promises); }
  friend bool operator==(const LogState&, const LogState&) = default;
};

/// One range that the sender owns.
struct RangeStatus {
  LogConfig config{};  // Only the shape is set while the sender takes part in no log.
  Stamp promise{};     // The highest for any of its places.
  NodeId leader = 0;
  std::uint32_t term = 0;
  bool is_current = false;  // The sender's data is exactly that of a position in a log.
  bool is_founding = false;
  std::vector<std::uint64_t> lags{};  // From the leader, by member: the unconfirmed entries.

  static auto fields(auto& self) {
    return std::tie(self.config, self.promise, self.leader, self.term, self.is_current,
                    self.is_founding, self.lags);
  }
  friend bool operator==(const RangeStatus&, const RangeStatus&) = default;
};

struct LogStatus {
  bool can_switch = false;             // The sender is ready to leave protocol 1.
  std::uint64_t latest_unordered = 0;  // The time of its highest version that no log has given.
  std::vector<NodeId> unreached{};     // It cannot relay messages to these members.
  std::vector<RangeStatus> ranges{};
  DatabaseLimits databases{};
  /// Of all incarnations that the sender knows. Nodes with equal hashes send only their own two.
  std::uint64_t incarnations_hash = 0;
  OrderingStatus failover{};

  static auto fields(auto& self) {
    return std::tie(self.can_switch, self.latest_unordered, self.unreached, self.ranges,
                    self.databases, self.incarnations_hash, self.failover);
  }
};

}  // namespace kvferry::convergence
