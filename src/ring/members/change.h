// Change: one step from a list of members to the next, and the votes that such a step needs.
//
// Threads: plain values and pure functions.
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
    Add,     // The host at `address` becomes a member, or replaces the one of the same name.
    Move,    // The member has taken its store to `address`.
    Leave,   // The member begins to hand its keys over,
    Stay,    // gives that up,
    Depart,  // or has finished.
    Remove,
  };

  Kind kind = Kind::Add;
  RosterEntry entry{};
  std::string address{};
  bool is_commanded = false;  // Otherwise discovery or the node itself has proposed it.
  bool is_forced = false;
  bool brings_store = false;  // The discovered host has the store of the member that it replaces.

  friend bool operator==(const Change&, const Change&) = default;
};

/// Returns the present member that is listed at the address, or null.
const ListedMember* find_member_at(const MemberList& list, std::string_view address);
/// Whether the change gives the place of a present member to another host.
bool is_replacement(const MemberList& list, const Change& change);
/// Whether the list already shows the result of the change, or makes it pointless.
bool is_applied(const MemberList& list, const Change& change);
/// Returns the next generation. `now` exceeds all stamps in the list, and all known incarnations.
MemberList apply(MemberList list, std::span<const Change> changes, const Stamp& now);

/// How many of the `voters` of `base` must accept `next`. That is a majority, except that half
/// suffice for a replacement: it changes no quorum, and a ring of two could otherwise never make
/// one. Half of the voters still have one in common with every majority.
std::size_t votes_needed(const MemberList& base, const MemberList& next, std::size_t voters);

}  // namespace kvferry::convergence::members
