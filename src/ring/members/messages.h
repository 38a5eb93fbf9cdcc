// The messages with which nodes identify each other and decide on the list of members.
//
// Threads: plain values and pure functions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/base/result.h"
#include "ring/members/profile.h"
#include "ring/model/client_ports.h"
#include "ring/model/environment.h"
#include "ring/model/member_list.h"
#include "ring/model/store_trace.h"

namespace kvferry::convergence::members {

/// Marks the Envelope of a Hello. No ring reaches this epoch, and an earlier release refuses a
/// message of another epoch without a complaint.
inline constexpr Stamp kHelloEpoch{.time = std::numeric_limits<std::uint64_t>::max()};
/// A later format may only append fields. A node of protocol 4 sends format 2, which ends with its
/// HelloTrace, and then with its Profile for a receiver that has sent that format too.
inline constexpr std::uint8_t kHelloFormat = 2;
inline constexpr std::uint8_t kFirstHelloFormat = 1;
/// A hello has this format only if it has flags, which follow the profile.
inline constexpr std::uint8_t kFlagsHelloFormat = 3;
inline constexpr std::uint8_t kReportsRolesFlag = 1;  // See ClientPorts::reports_roles.
/// ClientPorts::cluster follows the flags. No earlier release has the hash of such a ring.
inline constexpr std::uint8_t kClusterPortFlag = 2;
inline constexpr std::uint8_t kProbesFlag = 0x20;  // The sender is about to add the receiver.
/// A newcomer's EarlyCopyStage. An earlier release ignores these two, and adds it at once.
inline constexpr std::uint8_t kCopiesEarlyFlag = 0x40;
inline constexpr std::uint8_t kLacksRoomFlag = 0x80;

/// What a process is to the ring, by its own knowledge.
enum class Role : std::uint8_t {
  Member,
  Outside,      // Its name is not that of a present member. It passes its clients' requests on.
  Unconfirmed,  // Its name is that of a member, but it and the members have not reached each other.
  Replaced,     // Another host has its place.
  Foreign,      // Its store belongs to another ring than its seeds do.
};

/// The last flush and the last failover of which a node knows.
struct Decisions {
  Stamp epoch{};                // The stamp of the last flush, also of a single database.
  std::uint32_t failovers = 0;  // These are the generation and the stamp of the Ordering.
  Stamp failover_stamp{};
  bool is_failover_forced = false;

  static auto fields(auto& self) {
    return std::tie(self.epoch, self.failovers, self.failover_stamp, self.is_failover_forced);
  }
  friend bool operator==(const Decisions&, const Decisions&) = default;
};

/// What the receiver needs to tell whether the two stores have one history; see traces.h.
struct HelloTrace {
  bool has_data = false;   // The sender votes for some keys.
  bool is_intact = false;  // Its store owes the marks of its incarnation, and of any later one.
  bool is_outvoted = false;
  std::vector<Stamp> earlier{};  // The last mark of each earlier process on it, oldest first.
  Decisions decisions{};
  Mark seen{};  // The last one of the receiver's store.

  // The rest is set only while the two are in dispute.
  bool has_evidence = false;  // The sender has found the dispute itself.
  /// The processes of the members that have the sender's history, its own included.
  std::vector<std::uint32_t> supporters{};
  std::uint32_t majority = 0;  // Of the sender's list.
  /// An operator has chosen that history. The Hello then lists the members, and the marks that the
  /// sender has seen of them.
  bool is_chosen = false;
  std::vector<PeerMark> chosen_marks{};

  static auto fields(auto& self) {
    return std::tie(self.has_data, self.is_intact, self.is_outvoted, self.earlier, self.decisions,
                    self.seen, self.has_evidence, self.supporters, self.majority, self.is_chosen,
                    self.chosen_marks);
  }
};

/// Request and reply alike. It is the first message on a connection, and is repeated after changes.
struct Hello {
  std::uint8_t format = kHelloFormat;
  Stamp clock{};  // Its origin identifies the process, and its time orders that process's hellos.
  RosterEntry entry{};
  std::string address{};  // As the sender's own file has it; empty for a wildcard.
  std::string store{};    // The directory or the servers, for operators.
  /// The members are listed only in a reply to a node that lacks them.
  MemberList list{};
  RingId pending_id = 0;
  std::string held_address{};
  Stamp incarnation{};
  Role role = Role::Member;
  bool has_versions = false;  // These two are set only while the sender has no ring id.
  bool is_solo = false;
  bool can_join = false;  // It is Outside, can use its store, and has the members' settings.
  bool asks_to_join = false;
  bool has_accepted = false;  // It has accepted a list that it does not know to be decided.
  bool has_stale_seeds = false;
  ClientPorts client_ports{};

  // The rest is what the sender knows about the receiver.
  NodeId receiver = 0;
  std::string dialed{};            // In a request, the address to which the sender has connected.
  std::uint32_t seen_process = 0;  // The process that answers for the receiver's name, or 0.
  bool admits = false;             // The sender would answer the receiver's Status.
  std::optional<HelloTrace> trace{};
  std::optional<Profile> profile{};
  std::optional<std::uint8_t> flags{};
  std::optional<HostPort> cluster_port{};

  RingId ring_id() const noexcept { return list.version.ring_id; }
  std::uint32_t process() const noexcept { return clock.origin; }
  bool has_flag(std::uint8_t flag) const noexcept { return (flags.value_or(0) & flag) != 0; }
  /// REQUIRES: It has a profile.
  void add_flag(std::uint8_t flag) noexcept {
    format = std::max(format, kFlagsHelloFormat);
    flags = flags.value_or(0) | flag;
  }
  bool is_excluded() const noexcept { return role > Role::Outside; }
  bool is_outvoted() const noexcept { return trace && trace->is_outvoted; }

  static auto fields(auto& self) {
    return std::tuple_cat(first_fields(self),
                          std::tie(self.trace, self.profile, self.flags, self.cluster_port));
  }
  /// Returns the fields of format 1.
  static auto first_fields(auto& self) {
    return std::tie(self.format, self.clock, self.entry, self.address, self.store, self.list,
                    self.pending_id, self.held_address, self.incarnation, self.role,
                    self.has_versions, self.is_solo, self.can_join, self.asks_to_join,
                    self.has_accepted, self.has_stale_seeds, self.receiver, self.dialed,
                    self.seen_process, self.admits, self.client_ports);
  }
};

/// The error says what is wrong with the message.
base::Result<Hello> parse_hello(std::string_view bytes);

struct ProposalReply {
  bool is_granted = false;
  bool remembers_votes = false;  // As in ListState.
  Stamp promised{};
  Stamp accepted_ballot{};
  MemberList accepted{};  // Only with a promise.

  static auto fields(auto& self) {
    return std::tie(self.is_granted, self.remembers_votes, self.promised, self.accepted_ballot,
                    self.accepted);
  }
};

/// Both phases of Paxos for the successor of the list `base`.
struct Proposal {
  using Reply = ProposalReply;
  static constexpr MessageType kType = MessageType::Proposal;

  ListVersion base{};
  Stamp ballot{};
  MemberList list{};  // The receiver should accept it. If it does not exist, it should promise.

  static auto fields(auto& self) { return std::tie(self.base, self.ballot, self.list); }
};

/// Whether `list` is well formed, and can follow the list `base`.
bool is_successor(const MemberList& list, const ListVersion& base);
bool is_valid(const Proposal& request, unsigned segment_bits);

}  // namespace kvferry::convergence::members
