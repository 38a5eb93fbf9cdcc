// Group: the replicas of one range. Tuning: the times and limits of its log.
//
// Threads: plain values.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "core/base/clock.h"
#include "ring/model/settings.h"
#include "ring/model/version.h"

namespace kvferry::convergence::log {

/// An index of Group::members.
using MemberIndex = base::Tagged<struct MemberIndexTag, std::size_t>;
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

  std::optional<MemberIndex> find(NodeId id) const noexcept {
    const auto found = std::ranges::find(members, id, &Member::id);
    return found == members.end()
               ? std::nullopt
               : std::optional<MemberIndex>(static_cast<std::size_t>(found - members.begin()));
  }
  bool is_voter(MemberIndex index) const noexcept {
    return members[index].datacenter == ordering_datacenter;
  }
  std::size_t size_of(std::uint32_t datacenter) const noexcept {
    return static_cast<std::size_t>(std::ranges::count(members, datacenter, &Member::datacenter));
  }
  std::size_t voters() const noexcept { return size_of(ordering_datacenter); }
  std::size_t majority() const noexcept { return (voters() / 2) + 1; }
  /// Any set of this many voters has a member in common with every majority.
  std::size_t witnesses() const noexcept { return voters() - majority() + 1; }
};

/// In a datacenter this small, the other replicas form no majority, so one that is copying must
/// confirm entries too. It cannot lead, and with two voters no third one can.
inline constexpr std::size_t kConfirmWhileCopyingRacksMax = 2;
/// A request fails after this time, even if the nodes are still making progress.
inline constexpr base::Millis kBusyWaitMax{600'000};

struct Tuning : LogTuning {
  base::Millis submission_timeout{10'000};  // No coordinator waits longer.
  base::Millis home_grace{50};              // See Submission::home.
  /// Whether the lead returns to a preferred voter. With one range there is nothing to balance.
  bool balances_leaders = true;
  Safeguard removed_for_test = Safeguard::None;

  /// Whether `safeguard` is in force. Outside tests, every safeguard is.
  bool has(Safeguard safeguard) const noexcept { return removed_for_test != safeguard; }
};

}  // namespace kvferry::convergence::log
