// Timeouts tracks which nodes are busy with a large message or a slow store operation, and how long
// each of them may therefore stay silent (its pause).
//
// A busy node has not failed. Callers therefore count a request's deadline from busy_until(), and
// add pause_of() to a timeout that detects a dead node. These extensions affect only availability,
// never safety.
//
// Threads: Only the engine's thread uses it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "core/base/clock.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

/// The time limit of a store operation that is known to be slow, whatever `timeout` the store is
/// configured with.
inline constexpr base::Millis kSlowWorkTimeMax{60'000};
/// The longest time for which a busy node can ask its peers to tolerate its silence. No message is
/// large enough to need more.
inline constexpr base::Millis kPauseMax{30'000};

/// Returns the time that is added to the timeout of a connection or a store for handling `bytes`,
/// which is about 0.25 s per MiB.
constexpr base::Millis transfer_time(std::size_t bytes) noexcept {
  constexpr std::size_t kBytesPerMilli = 4096;
  return base::Millis(static_cast<std::int64_t>(bytes / kBytesPerMilli));
}

/// The cap on the estimated latency of a store's writes (Timeouts::save_time()). An even slower
/// disk does not lengthen the timeouts further.
inline constexpr base::Millis kSaveTimeMax{2'000};
/// The estimated latency of a store's writes decays to zero within this time, so that one slow
/// write does not lengthen the timeouts for good.
inline constexpr base::Millis kSaveMemory{10'000};
/// The number of consecutive disk writes that an election can take: one on the candidate, and then
/// one or two on a voter.
inline constexpr int kSavesPerElection = 3;
/// The most consecutive disk writes that a change of leader takes, even if the election is repeated
/// or a new log must be created.
inline constexpr int kSavesPerLeaderChange = 12;

/// Points to the time at which the leader began to serve a follower's request for keys (a Fetch).
/// The pointer expires when the leader has answered that request.
using OpenFetch = std::weak_ptr<const base::SteadyTime>;

/// While a BusyGuard exists, the node reports itself as busy, so that its peers extend their
/// timeouts. A guard may outlive the Timeouts that issued it.
using BusyGuard = std::shared_ptr<const base::SteadyTime>;

class Timeouts {
 public:
  explicit Timeouts(NodeId self) noexcept : self_(self) {}

  /// Marks this node as busy until the returned guard is destroyed, or until `deadline` if that
  /// comes first.
  BusyGuard mark_busy(base::SteadyTime deadline);
  /// Returns how long this node may stay silent because it is busy, which the caller must announce
  /// to the peers, or nothing if the node is not busy. Call it periodically. `arriving_bytes` is
  /// how much has arrived of the largest message that this node is still receiving.
  std::optional<base::Millis> review(std::size_t arriving_bytes, base::SteadyTime now);
  void on_busy(NodeId node, base::Millis pause, base::SteadyTime now);

  /// pause_of() returns how long `node` may stay silent because it is busy, and busy_until()
  /// returns when that pause ends. Each returns the larger of `node`'s value and this node's. A
  /// busy node reads messages late, and must not blame the sender for that.
  base::Millis pause_of(NodeId node, base::SteadyTime now) const;
  base::SteadyTime busy_until(NodeId node) const;
  /// Returns the longest time for which any node, including this node, may currently stay silent
  /// because it is busy.
  base::Millis longest_pause(base::SteadyTime now) const;

  /// Records how long a write to this node's store has taken, for the estimate that save_time()
  /// returns. A write that has not ended yet can only raise the estimate.
  void note_save(base::SteadyTime began, base::SteadyTime now, bool has_ended);
  /// Estimates how long the next write to this node's store takes. Callers add a multiple of the
  /// estimate to timeouts that include such writes.
  base::Millis save_time(base::SteadyTime now) const { return own_save_.at(now); }
  /// Returns the estimate that this node reports to its peers. It leaves out a running write, so
  /// that a store that hangs does not lengthen the timeouts of the nodes that replace it.
  base::Millis reported_save_time(base::SteadyTime now) const { return ended_save_.at(now); }
  void on_reported_save_time(NodeId peer, base::Millis time, base::SteadyTime now);
  /// Works like save_time(), for the slowest store among this node and its peers. It suits a wait
  /// for the writes of other nodes, such as a leader's.
  base::Millis slowest_save_time(base::SteadyTime now) const {
    return std::max(own_save_.at(now), peer_save_.at(now));
  }
  /// Returns the extra time that a leader gets to answer its open requests when its log is about to
  /// be replaced, for example because the range has new replicas. The clients of requests that stay
  /// unanswered cannot learn whether those took effect.
  base::Millis time_to_finish(base::SteadyTime now) const {
    return (slowest_save_time(now) * kSavesPerLeaderChange) + longest_pause(now);
  }

 private:
  struct Notice {
    base::SteadyTime time = base::SteadyTime{} - std::chrono::years(1);
    base::Millis pause{};
  };
  struct SaveSample {
    base::Millis time{};
    base::SteadyTime taken_at{};

    /// Returns `time`, reduced for the sample's age.
    base::Millis at(base::SteadyTime now) const;
  };
  Notice notice_of(NodeId node) const;

  NodeId self_;
  std::map<NodeId, Notice> notices_;  // For each node, its latest announcement that it is busy.
  std::vector<BusyGuard::weak_type> busy_guards_;
  SaveSample own_save_;
  SaveSample ended_save_;
  SaveSample peer_save_;  // The highest estimate among the peers, which `slowest_peer_` reported.
  NodeId slowest_peer_ = 0;
};

}  // namespace kvferry::convergence
