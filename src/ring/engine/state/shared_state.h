// SharedState: what every part of an engine may use. It has the node's surroundings, its clock, the
// members and what is known of each, the state of its store, and the means to send messages.
//
// Threads:  one.
// Lifetime: Everything that the constructor receives by reference must outlive it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "core/base/check.h"
#include "ring/engine/state/local_state.h"
#include "ring/engine/state/messenger.h"
#include "ring/engine/state/node_clock.h"
#include "ring/engine/state/peers.h"
#include "ring/engine/state/phases.h"
#include "ring/engine/state/ports.h"
#include "ring/engine/state/record_index.h"
#include "ring/engine/state/roster.h"
#include "ring/engine/state/side_lock.h"
#include "ring/engine/state/silence_watch.h"
#include "ring/engine/state/status_exchange.h"
#include "ring/engine/state/status_schedule.h"
#include "ring/engine/state/surroundings.h"
#include "ring/members/members.h"
#include "ring/model/grace.h"

namespace kvferry::convergence {

/// Announcements are sent at most this often, however many requests call for one.
inline constexpr base::Millis kAnnounceIntervalMin{8};

/// The constructor of SharedState calls none of these.
struct StatePorts {
  StateObserver& observer;
  RequestHandler& handler;
  members::Host& members_host;
};

struct SharedState {
  SharedState(const Surroundings& surroundings, const StatePorts& ports, Settings settings_in,
              const RingDescription& ring);

  NodeId self() const noexcept { return roster.self(); }
  /// The reference is valid until the members change. To keep it longer, copy roster.layout().
  const Layout& layout() const noexcept { return *roster.layout(); }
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

  StateObserver& observer;
  Environment& environment;
  Network& network;
  Store& store;
  HintQueues& hints;
  const Settings settings;
  const std::uint64_t placement_hash;  // Covers how keys are placed.
  const std::uint64_t rules_hash;      // Covers all settings that must be equal on all nodes.
  ring::BucketTypes buckets;
  Counters counters{};

  NodeClock clock;
  Roster roster;
  LocalState state;
  Grace grace{self()};
  Peers peers{*this};
  SilenceWatch silence{*this};
  Messenger messenger;
  members::Members members;
  StatusExchange status_exchange{*this};
  Phases phases{*this};
  StatusSchedule status_schedule{*this};
  SideLock side_lock;
  RecordIndex records{*this};

 private:
  base::SteadyTime announced_at_{};
  base::SteadyTime paced_until_{};
  bool is_awake_ = false;
  bool has_news_ = false;
  bool is_announcing_ = false;
};

}  // namespace kvferry::convergence
