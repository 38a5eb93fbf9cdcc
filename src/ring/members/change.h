// Change: one modification of the ring's list of members, and the number of votes that the
// modification needs.
//
// Threads: Any thread may use these plain values and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "ring/model/member_list.h"

namespace kvferry::convergence::members {

struct Change {
  enum class Kind : std::uint8_t {
    Add,     // The host at `address` becomes a member, or replaces the member of the same name.
    Move,    // The member has moved to `address`, together with its store.
    Leave,   // The member begins to leave, and hands its keys over to other nodes.
    Stay,    // A leaving member cancels its departure.
    Depart,  // A leaving member has handed over all its keys, and is out of the ring.
    Remove,
  };

  Kind kind = Kind::Add;
  RosterEntry entry{};
  std::string address{};
  /// Whether an operator has requested the change. Otherwise it comes from the automatic discovery
  /// of hosts, or from the node that the change concerns.
  bool is_commanded = false;
  bool is_forced = false;
  /// Whether the host at `address`, which takes over an existing member's place, has the same
  /// store, with its data, as that member's former host.
  bool brings_store = false;
  /// Whether the change has already been checked for requests that a split range would break, or an
  /// operator has waived that check.
  bool may_split = false;

  friend bool operator==(const Change&, const Change&) = default;
};

/// Returns the present member that `list` has at `address`, or null.
const ListedMember* find_member_at(const MemberList& list, std::string_view address);
/// Whether the change replaces the host of a present member with another host.
bool is_replacement(const MemberList& list, const Change& change);
/// Whether `list` already shows the result of `change`, or makes the change pointless.
bool is_applied(const MemberList& list, const Change& change);
/// Returns the next generation of `list`, with `changes` applied. `now` must exceed every timestamp
/// in the list, and every known incarnation of a member.
MemberList apply(MemberList list, std::span<const Change> changes, const Stamp& now);

/// Returns how many members must vote to replace the member list `base` with `next`, if `voters`
/// members of `base` may vote. That is a majority, except that half suffice if `next` only gives
/// existing members new hosts. Such a change alters no quorum, and a ring of two could otherwise
/// never replace a dead host. Any half of the voters still overlaps every majority.
std::size_t votes_needed(const MemberList& base, const MemberList& next, std::size_t voters);

}  // namespace kvferry::convergence::members
