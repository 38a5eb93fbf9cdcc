// StatusSchedule: decides which peers this node exchanges a Status with, so that its idle work
// depends on its partners and not on the size of the ring.
//
// In each status interval, a node asks its partners and a few of the other, distant, members in
// rotation. It also asks every peer whose last status may not stay true, or matters now:
//   - a peer that it sends other messages to;
//   - a peer that is not serving in step with it, or that lacks protocol 2;
//   - a peer that another node reports as unreached, or whose clock has jumped;
//   - all peers, if its own status has news, if it is not serving, or if a peer cannot reach it.
// Only a distant member's counters and times can therefore be older than an interval. An old
// `synced` holds the horizon back, which is safe.
//
// Threads: one.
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

/// A slower exchange says too little about the peer's clock.
inline constexpr base::Millis kClockSampleTimeMax{500};

class StatusSchedule {
 public:
  StatusSchedule(NodeRuntime& node, Peers& peers, StatusSender& sender)
      : node_(node), peers_(peers), sender_(sender) {}

  void follow_roster();
  /// Whether the ring has more members than one interval covers. Otherwise none counts as distant.
  bool is_sparse() const noexcept { return !distant_.empty(); }
  bool is_distant(NodeId id) const;

  /// Starts the exchanges of one interval.
  void tick();
  /// Sends this node's status to every peer that is connected.
  void exchange_all();
  /// Asks a distant member in the next interval, and also at once if it was not asked in the last.
  void watch(NodeId id);

  /// Receives every status that this node sends. If another member cannot reach the receiver, it
  /// lists the receiver as unreached, because that member has no way to report it.
  void on_composed(NodeId receiver, NodeStatus& status);
  /// Runs after each of a peer's statuses, and after a failed exchange. In a sparse ring, it
  /// returns whether there is news for the background jobs. In others, each status wakes them.
  bool review(NodeId id);
  /// Runs when the set of members that this node cannot reach has changed.
  void on_reach_changed();

 private:
  void exchange_due();
  void follow_up(const std::vector<NodeId>& unreached);

  NodeRuntime& node_;
  Peers& peers_;
  StatusSender& sender_;
  std::vector<NodeId> distant_;  // Sorted.
  std::size_t rotation_ = 0;     // The next index into `distant_`, modulo its size.
  std::set<NodeId> due_;
  std::set<NodeId> missed_;  // They have yet to learn that some member cannot reach them.
  std::uint64_t ticks_ = 0;
  bool are_all_due_ = false;
  std::uint64_t own_news_hash_ = 0;
  std::int64_t own_clock_base_ms_ = 0;  // As of the last tick().
  base::SteadyTime next_alarm_at_{};
};

}  // namespace kvferry::convergence
