// StatusSchedule: decides which peers this node exchanges a Status with, so that its idle work does
// not grow with the size of the ring. A partner is a node that shares a range with this node, and
// any other member is distant.
//
// In each status interval, a node exchanges a status with its partners, and with a few distant
// members in rotation. It also exchanges a status with:
// - a peer that it sends other messages to;
// - a peer that is not serving, has other members or another epoch, or has sent no LogStatus yet;
// - a peer that another node reports as unreachable, or whose clock has jumped;
// - all peers, if its own status has changed, if it is not serving, or if a peer cannot reach it.
//
// Only a distant member's counters and times can therefore be older than an interval. An outdated
// time of its last repair (`synced`) only delays the purging of tombstones, which is safe.
//
// Threads: Only the engine's thread uses this code.
// Lifetime: NodeContext owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <vector>

#include "core/base/clock.h"
#include "ring/model/messages.h"
#include "ring/model/node_status.h"

namespace kvferry::convergence {

class Peers;
class StatusSender;
struct NodeRuntime;

/// A status exchange that takes longer than this is too imprecise to measure the peer's clock.
inline constexpr base::Millis kClockSampleTimeMax{500};

class StatusSchedule {
 public:
  StatusSchedule(NodeRuntime& node, Peers& peers, StatusSender& sender)
      : node_(node), peers_(peers), sender_(sender) {}

  void follow_roster();
  /// Whether the ring is so large that this node does not exchange a status with every member in
  /// each interval. If it returns false, is_distant() is false for all members.
  bool is_sparse() const noexcept { return !distant_.empty(); }
  bool is_distant(NodeId id) const;

  /// Starts the status exchanges that are due in this status interval.
  void tick();
  /// Sends this node's status to every peer that is connected.
  void exchange_all();
  /// Makes sure that the status of member `id` stays fresh. If the member is polled only in
  /// rotation, it is polled in the next interval, and also at once if its last poll is over an
  /// interval old.
  void watch(NodeId id);

  /// Call this with every status that this node is about to send. If some other member has reported
  /// that it cannot reach `receiver`, this adds `receiver` to the status's `unreached` list. The
  /// receiver thereby learns of the broken link, which that member cannot report to it directly.
  void on_composed(NodeId receiver, NodeStatus& status);
  /// Call this after each status from peer `id`, and after each failed attempt to get one. Returns
  /// whether the peer's status has changed in a way that requires this node's background jobs to
  /// run. In a small ring (not is_sparse()) it returns false, because there the jobs run after
  /// every status anyway.
  bool review(NodeId id);
  /// Runs when the set of members that this node cannot reach has changed.
  void on_reach_changed();

 private:
  void exchange_due();
  void follow_up(const std::vector<NodeId>& unreached);

  NodeRuntime& node_;
  Peers& peers_;
  StatusSender& sender_;
  /// The sorted ids of the members that share no range with this node, and are polled in rotation.
  std::vector<NodeId> distant_;
  std::size_t rotation_ = 0;  // The next index into `distant_`, modulo its size.
  std::set<NodeId> due_;
  /// The peers that this node has yet to inform that some other member cannot reach them.
  std::set<NodeId> missed_;
  std::uint64_t ticks_ = 0;
  bool are_all_due_ = false;
  std::uint64_t own_changes_hash_ = 0;
  /// The wall clock minus the steady clock at the last tick(), which reveals a jump of the clock.
  std::int64_t own_clock_base_ms_ = 0;
  base::SteadyTime next_alarm_at_{};
};

}  // namespace kvferry::convergence
