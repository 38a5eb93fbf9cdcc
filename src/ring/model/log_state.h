// LogState is what a node stores about the replicated logs of its ranges, and LogStatus is what the
// node reports about those logs to its peers.
//
// A range is the set of keys that have the same replicas. One log orders the writes of a range for
// as long as the range has the same ring positions (places) and the same replicas. After a change,
// one replica, the founder, creates a new log.
//
// Threads: These are plain values without shared state, so any thread may use them.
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

/// How far a node has come in switching from ordering the writes of each key separately to one
/// replicated log for each range.
enum class LogPhase : std::uint8_t {
  Off,
  /// The node finishes the requests that it began without logs, and holds new requests until their
  /// range has a replicated log.
  Draining,
  On,
};

/// Describes one replicated log of a range. The node that creates the log (its founder) sets these
/// fields, and they never change.
struct LogConfig {
  /// The timestamp that identifies the log. A later log for the same keys has a higher ballot.
  Stamp ballot{};
  /// A hash of the range's ring positions, of its replicas, and of which replicas vote.
  std::uint64_t shape = 0;
  std::vector<NodeId> voters{};
  /// The replicas that already had exactly the data with which the log begins, and so need no
  /// resynchronization from the leader.
  std::vector<NodeId> heirs{};
  /// Whether the log's initial data was merged from several replicas, by taking the highest version
  /// of each key, instead of coming from one replica.
  bool is_merged = false;

  static auto fields(auto& self) {
    return std::tie(self.ballot, self.shape, self.voters, self.heirs, self.is_merged);
  }
  friend bool operator==(const LogConfig&, const LogConfig&) = default;
};

/// What a node stores about its membership in one replicated log. `places` are the ring positions
/// whose keys the log orders. When the node joins a later log for some of those positions, they are
/// removed from `places`.
struct StoredReplica {
  LogConfig config{};
  PlaceSet places{};
  /// The number under which the store keeps this replica's log::HardState (its term, vote and log
  /// position). It is 0 once the node has left the log for good.
  std::uint64_t slot = 0;
  /// An encoded log::HardState. If the store has a hard state under the number `slot`, that hard
  /// state overrides this field.
  std::string hard_state{};

  static auto fields(auto& self) {
    return std::tie(self.config, self.places, self.slot, self.hard_state);
  }
  friend bool operator==(const StoredReplica&, const StoredReplica&) = default;
};

/// A node's promise, as in Paxos, to a node that is creating a new log: for the ring positions
/// `places`, the node will take no part in any log whose ballot is lower than `ballot`.
struct Promise {
  Stamp ballot{};
  PlaceSet places{};

  static auto fields(auto& self) { return std::tie(self.ballot, self.places); }
  friend bool operator==(const Promise&, const Promise&) = default;
};

struct LogState {
  LogPhase phase = LogPhase::Off;
  /// The logs that the node has joined. No ring position belongs to two of them.
  std::vector<StoredReplica> replicas{};
  /// The node's promises not to take part in older logs. No ring position belongs to two promises.
  std::vector<Promise> promises{};

  static auto fields(auto& self) { return std::tie(self.phase, self.replicas, self.promises); }
  friend bool operator==(const LogState&, const LogState&) = default;
};

/// The part of a node's status message that describes one range of which the node is a replica.
struct RangeStatus {
  /// The range's log. While the sender takes part in no log of the range, only `config.shape` is
  /// set.
  LogConfig config{};
  /// The highest ballot that the sender has promised to a creator of a new log, for any part of the
  /// range. The sender takes no part in a log with a lower ballot.
  Stamp promise{};
  NodeId leader = 0;
  std::uint32_t term = 0;
  /// Whether the sender's data corresponds exactly to a position in the log. That is not so while
  /// the sender resynchronizes the range's keys from the leader.
  bool is_current = false;
  bool is_founding = false;
  /// Only the leader fills this in: for each member of the log, the number of entries that the
  /// member has not yet acknowledged.
  std::vector<std::uint64_t> lags{};

  static auto fields(auto& self) {
    return std::tie(self.config, self.promise, self.leader, self.term, self.is_current,
                    self.is_founding, self.lags);
  }
  friend bool operator==(const RangeStatus&, const RangeStatus&) = default;
};

struct LogStatus {
  /// The sender is ready to switch to replicated logs.
  bool can_switch = false;
  /// The Stamp::time of the sender's newest key version that came from a write outside the
  /// replicated logs.
  std::uint64_t latest_unordered = 0;
  /// The members that the sender cannot reach, so that it cannot relay messages to them.
  std::vector<NodeId> unreached{};
  std::vector<RangeStatus> ranges{};
  DatabaseLimits databases{};
  /// A hash of the members' incarnations (stamps that are renewed when a store may have lost data),
  /// as far as the sender knows them. While two nodes have the same hash, the statuses between them
  /// carry only their own two incarnations.
  std::uint64_t incarnations_hash = 0;
  OrderingStatus failover{};

  static auto fields(auto& self) {
    return std::tie(self.can_switch, self.latest_unordered, self.unreached, self.ranges,
                    self.databases, self.incarnations_hash, self.failover);
  }
};

}  // namespace kvferry::convergence
