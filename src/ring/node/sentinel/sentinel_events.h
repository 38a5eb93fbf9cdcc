// SentinelEvents: decides which messages the Sentinel port publishes as its view changes.
//
// Threads: one. It does no I/O.
#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/clock.h"
#include "ring/node/sentinel/sentinel_view.h"

namespace kvferry::ring {

/// The replicas are announced this long after a switch. A Lettuce application that has started
/// during the failover looks for the primary again only after such a message.
inline constexpr std::array<base::Seconds, 2> kReplicaAnnouncementDelays = {base::Seconds(6),
                                                                            base::Seconds(12)};

class SentinelEvents {
 public:
  struct Event {
    std::string_view channel;
    std::string message;
  };

  /// Returns the messages that are due. Call it several times a second.
  std::vector<Event> follow(const SentinelView& view, base::SteadyTime now);

 private:
  /// Returns the node that clients must leave for `primary`, if there is one.
  std::optional<convergence::HostPort> follow_primary(const convergence::HostPort& primary,
                                                      bool is_provisional);

  convergence::HostPort announced_;                // The primary that subscribers know.
  std::optional<convergence::HostPort> stand_in_;  // Another node that was named since then.
  std::set<std::string> down_;  // The ids of the replicas that subscribers know to be down.
  base::SteadyTime switched_at_;
  std::size_t announcements_ = kReplicaAnnouncementDelays.size();  // Made since the switch.
};

}  // namespace kvferry::ring
