// SiteFeed: sends a leader's committed entries to the followers of one other datacenter.
//
// An entry crosses the link once for all followers that need it next, and one of them, the relay,
// passes it on. They share a window, so that they stay at the same entry. The relay keeps no state,
// so its failure is only a gap, which each follower reports by itself.
//
// Lifetime: The ProgressTracker owns it, and the followers' records.
// Threads:  one.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "ring/log/context.h"
#include "ring/log/follower_progress.h"

namespace kvferry::convergence::log {

class SiteFeed {
 public:
  /// `followers` is indexed like the members of the group.
  SiteFeed(Context& context, std::span<FollowerProgress> followers, std::uint32_t datacenter);

  /// Returns whether it has held entries back.
  bool step(Sequence committed, Sequence stable);

  std::uint32_t datacenter() const noexcept { return datacenter_; }
  NodeId relay() const { return context_.group.members[relay_].id; }
  /// Returns the age of the oldest committed entry that no majority of the datacenter has
  /// confirmed.
  base::SteadyTime::duration lag() const {
    return context_.now - lacks_since_.value_or(context_.now);
  }

 private:
  void review_relay();
  void review_lag(Sequence committed);
  /// Moves the shared window, and returns its last entry.
  Sequence advance_window(Sequence committed);
  bool takes_entries(const FollowerProgress& follower, Sequence last) const;
  void send_from(FollowerProgress& first, Sequence last, Sequence stable);

  Context& context_;
  std::span<FollowerProgress> followers_;
  std::uint32_t datacenter_;
  std::vector<MemberIndex> members_;
  MemberIndex relay_ = 0;
  Sequence window_end_ = 0;
  std::optional<base::SteadyTime> lacks_since_;
  std::vector<NodeId> receivers_;  // Scratch space.
};

}  // namespace kvferry::convergence::log
