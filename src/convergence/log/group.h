// Group: the replicas of one range. Tuning: the times and limits of its log.
//
// Threads: plain values.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "convergence/model/version.h"

namespace kvferry::convergence::log {

/// An index of Group::members.
using Seat = std::size_t;
/// One bit for each Member::datacenter.
using Datacenters = std::uint64_t;

struct Member {
  NodeId id = 0;
  std::uint32_t datacenter = 0;  // Below 64.
};

/// Equal on all nodes. The members in the ordering datacenter are the voters. The others only
/// follow the log.
struct Group {
  std::vector<Member> members{};  // An earlier voter is the preferred leader.
  std::uint32_t ordering_datacenter = 0;

  std::optional<Seat> find(NodeId id) const noexcept {
    const auto found = std::ranges::find(members, id, &Member::id);
    return found == members.end() ? std::nullopt : std::optional<Seat>(found - members.begin());
  }
  bool is_voter(Seat seat) const noexcept {
    return members[seat].datacenter == ordering_datacenter;
  }
  std::size_t size_of(std::uint32_t datacenter) const noexcept {
    return static_cast<std::size_t>(std::ranges::count(members, datacenter, &Member::datacenter));
  }
  std::size_t voters() const noexcept { return size_of(ordering_datacenter); }
  std::size_t majority() const noexcept { return (voters() / 2) + 1; }
  /// Any set of this many voters has a member in common with every majority.
  std::size_t witnesses() const noexcept { return voters() - majority() + 1; }
};

/// The simulation removes each of these in turn, to show that its checks notice.
enum class Safeguard : std::uint8_t {
  None,
  OneVotePerTerm,
  PositionCheck,
  CommitInOwnTerm,
  ReadRound,
  ReadAfterCommit,
  Rollback,
  NoConfirmingWhileCopying,
  SkipContained,
  FetchPartlyContained,
  ReplayToEnd,
  LearnTermAfterLoss,
  Witnesses,
  CurrentVoters,
  StoredReplies,
  RetryWithinTail,
};

struct Tuning {
  base::Millis heartbeat_interval{100};
  /// A voter that has not heard from a leader for this long seeks to lead, and a leader that has
  /// not heard from a majority steps down. Each less preferred voter waits one stagger longer.
  base::Millis election_timeout{400};
  base::Millis election_stagger{80};
  /// A message that needs a reply is sent again after this time.
  base::Millis repeat_interval{50};
  /// A leader hands the range to a more preferred voter once that has kept up for this long.
  base::Millis handover_delay{2'000};
  /// How long a leader holds writes back for a handover or for the end of a copy. Each pause that
  /// is too short for a copy doubles the next one.
  base::Millis pause_min{200};
  base::Millis pause_max{800};
  /// A coordinator sends a submission to the same leader again after this time.
  base::Millis resubmit_interval{500};
  base::Millis submission_timeout{5'000};

  std::size_t tail_bytes_max = std::size_t{64} << 20;
  /// The entries that a follower has been sent and has not stored yet. One entry may be larger.
  std::size_t window_bytes_max = std::size_t{4} << 20;
  /// A leader refuses submissions beyond this many unanswered ones, or a tail of uncommitted
  /// entries.
  std::size_t unanswered_max = 10'000;
  /// After this many fetches or new starts, a copying replica asks the leader for a pause.
  unsigned fetches_before_pause = 3;
  Safeguard removed_for_test = Safeguard::None;

  /// Whether `safeguard` is in force. Outside tests, every safeguard is.
  bool has(Safeguard safeguard) const noexcept { return removed_for_test != safeguard; }
};

}  // namespace kvferry::convergence::log
