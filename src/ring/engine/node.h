// Node: the parts of one engine. Each part holds a reference to the whole, to reach the others.
// The engine versions the keys of a ring node, and repairs replicas that differ.
//
// Threads: one.
// Lifetime: Everything in Surroundings must outlive the node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "core/base/check.h"
#include "ring/engine/backup/exports.h"
#include "ring/engine/engine.h"
#include "ring/engine/members_host.h"
#include "ring/engine/paxos/proposer.h"
#include "ring/engine/paxos/scrubber.h"
#include "ring/engine/paxos/update_sender.h"
#include "ring/engine/ranges/dispatcher.h"
#include "ring/engine/ranges/failover.h"
#include "ring/engine/ranges/log_transport.h"
#include "ring/engine/ranges/ordering_fence.h"
#include "ring/engine/ranges/protocol_switch.h"
#include "ring/engine/ranges/range_logs.h"
#include "ring/engine/repair/anti_entropy.h"
#include "ring/engine/repair/handover.h"
#include "ring/engine/repair/hint_sender.h"
#include "ring/engine/repair/local_replica.h"
#include "ring/engine/repair/puller.h"
#include "ring/engine/repair/recovery.h"
#include "ring/engine/repair/sweeper.h"
#include "ring/engine/state/local_state.h"
#include "ring/engine/state/membership.h"
#include "ring/engine/state/messenger.h"
#include "ring/engine/state/node_clock.h"
#include "ring/engine/state/peers.h"
#include "ring/engine/state/record_index.h"
#include "ring/engine/state/roster.h"
#include "ring/engine/state/silence_watch.h"
#include "ring/engine/state/status_schedule.h"
#include "ring/members/members.h"

namespace kvferry::convergence {

/// Announcements are sent at most this often, however many requests call for one.
inline constexpr base::Millis kAnnounceIntervalMin{8};

struct Node {
  Node(const Surroundings& surroundings, Settings settings_in, const RingDescription& ring);

  NodeId self() const noexcept { return roster.self(); }
  /// The reference is valid until the members change. To keep it longer, copy roster.layout().
  const Layout& layout() const noexcept { return *roster.layout(); }
  const Routing& routing() const noexcept { return routing_; }
  /// Keys whose bucket type limits their replicas stay unversioned.
  bool is_versioned(std::string_view key) const;
  /// A member's name and address, for people.
  std::string name(NodeId id) const;
  void log(base::LogLevel level, std::string_view message,
           std::initializer_list<base::LogField> fields = {}) const {
    environment.log(level, message, fields);
  }

  /// Lets every background job look for work at the end of this event-loop iteration.
  void wake();
  void wake_after(base::Millis delay);
  /// As wake(), if nothing has changed about the members. A large ring then skips the jobs that
  /// look at each of them.
  void wake_for_routine();
  /// Wakes the node, and sends the peers this node's status, because something in it has changed.
  void announce();
  /// Counts `bytes` toward `repair_rate`, and runs `next` as soon as that allows, possibly at once.
  void pace(std::size_t bytes, base::Callback<void()> next);
  /// Passes the routing to the host if it has changed.
  void publish_routing();
  /// Does the periodic work, and schedules itself again.
  void tick();

  EngineHost& host;
  Environment& environment;
  Network& network;
  Store& store;
  HintQueues& hints;
  const Settings settings;
  const std::uint64_t rules_hash;
  ring::BucketTypes buckets;
  Counters counters{};

  NodeClock clock;
  Roster roster;
  LocalState state;
  Peers peers{*this};
  SilenceWatch silence{*this};
  Messenger messenger;
  MembersHost members_host{*this};
  members::Members members{members_host, environment, settings, roster.own().entry};
  Membership membership{*this};
  StatusSchedule status_schedule{*this};
  SideLock side_lock;
  LocalReplica replica{*this, side_lock};
  ProtocolSwitch protocol{*this};
  Failover failover;
  OrderingFence fence{*this};
  RangeLogs logs{*this};
  Dispatcher dispatcher{*this};
  LogTransport transport{*this};
  UpdateSender update_sender{*this};
  Proposer proposer{*this};

  RecordIndex records{*this};
  Puller puller{*this};
  HintSender hint_sender{*this};
  AntiEntropy anti_entropy{*this};
  Recovery recovery{*this};
  Handover handover{*this};
  Scrubber scrubber{*this};
  Sweeper sweeper{*this};
  Exports exports{*this};

 private:
  void step();

  Routing routing_;
  base::SteadyTime announced_at_{};
  base::SteadyTime paced_until_{};
  bool is_awake_ = false;
  bool has_news_ = false;
  bool is_announcing_ = false;
};

}  // namespace kvferry::convergence
