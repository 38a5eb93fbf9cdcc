// FatalEntries: notices entries over which this node's store loses its connection again and again,
// for example because its limits are lower than those of the leader's store.
//
// The follower then ignores that leader for a while. If a majority does so, it elects a leader that
// lacks the entries, and the old one rolls them back. A single follower only falls behind. Neither
// affects safety, because a log tolerates the loss of any message.
//
// Lifetime: The Node owns it, because a replica ends with its store's connection.
// Threads:  one.
#pragma once

#include <map>

#include "core/base/clock.h"
#include "ring/log/position.h"
#include "ring/model/settings.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

class FatalEntries {
 public:
  explicit FatalEntries(const LogTuning& tuning) noexcept
      : pause_(tuning.election_timeout * kTimeoutsPerPause) {}

  /// The store has closed while it applied the entries from `first` on, which `leader` of the log
  /// `ballot` had sent. Returns whether the same entries have closed it before.
  bool on_store_lost(const Stamp& ballot, const log::Position& first, NodeId leader,
                     base::SteadyTime now) {
    std::erase_if(losses_, [&](const auto& one) { return now - one.second.at > 2 * pause_; });
    Loss& loss = losses_[ballot];
    const bool is_repeated = loss.first == first;
    loss = {.first = first, .at = now, .ignored = is_repeated ? leader : NodeId()};
    return is_repeated;
  }

  /// Whether the replica of the log `ballot`, which is at `position`, must ignore `sender`.
  bool ignores(const Stamp& ballot, const log::Position& position, NodeId sender,
               base::SteadyTime now) const {
    const auto found = losses_.find(ballot);
    if (found == losses_.end()) {
      return false;
    }
    const Loss& loss = found->second;
    return sender == loss.ignored && position < loss.first && now - loss.at < pause_;
  }

 private:
  /// A pause must outlast the reopening of a store and an election.
  static constexpr int kTimeoutsPerPause = 10;

  struct Loss {
    log::Position first{};
    base::SteadyTime at{};
    NodeId ignored = 0;
  };

  base::Millis pause_;
  std::map<Stamp, Loss> losses_;  // The latest of each log.
};

}  // namespace kvferry::convergence
