// The messages with which nodes identify each other and decide on the list of members.
//
// Threads: Any thread may use these plain values and pure functions.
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

/// The value of Envelope::epoch (the time of the sender's last FLUSHALL) in every Hello. No ring
/// ever has this value. The value tells a Hello from a Submit, whose frame type it shares.
inline constexpr Stamp kHelloEpoch{.time = std::numeric_limits<std::uint64_t>::max()};
/// The format version of a Hello. A later format may only append fields.
inline constexpr std::uint8_t kHelloFormat = 2;
/// A Hello has this format only if it carries flags, which are encoded after the Profile.
inline constexpr std::uint8_t kFlagsHelloFormat = 3;
/// The Hello flag that carries ClientPorts::reports_roles: the sender's data port is its
/// `primary_listen` port.
inline constexpr std::uint8_t kReportsRolesFlag = 1;
/// This Hello flag says that ClientPorts::cluster (the Redis Cluster port) is encoded after the
/// flags.
inline constexpr std::uint8_t kClusterPortFlag = 2;
/// This Hello flag says that the sender is about to add the receiver to the ring.
inline constexpr std::uint8_t kProbesFlag = 0x20;
/// A joining node sets kCopiesEarlyFlag in its Hello while it copies the keys that it will own, and
/// kLacksRoomFlag if its store has no room for them (see EarlyCopyStage).
inline constexpr std::uint8_t kCopiesEarlyFlag = 0x40;
inline constexpr std::uint8_t kLacksRoomFlag = 0x80;

/// The role of a process in the ring, as far as the process itself knows.
enum class Role : std::uint8_t {
  Member,
  /// The node's name is not that of a present member. The node forwards its clients' requests.
  Outside,
  /// The node has a member's name, but is not confirmed as that member, because the node and the
  /// other members have not yet reached each other.
  Unconfirmed,
  Replaced,  // Another host has become the member of this name.
  /// The node's store belongs to another ring than the nodes that its seeds name, or has diverged
  /// from the stores of a majority of the members.
  Foreign,
};

/// The last FLUSHALL or FLUSHDB, and the last datacenter failover, that a node knows of.
struct Decisions {
  /// The timestamp of the last flush, whether of all databases or of a single database.
  Stamp epoch{};
  /// The Ordering::generation, which counts the datacenter failovers. `failover_stamp` is the
  /// Ordering::stamp.
  std::uint32_t failovers = 0;
  Stamp failover_stamp{};
  bool is_failover_forced = false;

  static auto fields(auto& self) {
    return std::tie(self.epoch, self.failovers, self.failover_stamp, self.is_failover_forced);
  }
  friend bool operator==(const Decisions&, const Decisions&) = default;
};

/// The part of a Hello from which the receiver finds out whether either node's store was restored
/// from a snapshot, or is a copy that has run elsewhere. See traces.h.
struct HelloTrace {
  /// Whether the sender's store has all the data of at least one range of keys, so that the sender
  /// counts toward the quorums for those keys.
  bool has_data = false;
  /// Whether the sender claims that its store has lost no data since its last reported loss. A node
  /// adds a timestamp (a mark) to each state that it saves in its store, and announces the mark to
  /// its peers. If the claim is true, the store contains every mark announced since that loss.
  bool is_intact = false;
  bool is_outvoted = false;
  /// For each earlier process that ran on the sender's store, the timestamp of that process's last
  /// save of its state, oldest first.
  std::vector<Stamp> earlier{};
  Decisions decisions{};
  /// The receiver announces a timestamp (a mark) whenever it has saved its state in its store. This
  /// is the last such mark that the sender has seen.
  Mark seen{};

  // The remaining fields are set only while the stores of sender and receiver are in conflict,
  // because one of them seems to be a restored snapshot or a clone.
  /// Whether the sender has found evidence of that conflict itself.
  bool has_evidence = false;
  /// The process ids of the sender, and of the members that have data and whose stores are not in
  /// conflict with the sender's store.
  std::vector<std::uint32_t> supporters{};
  std::uint32_t majority = 0;  // The size of a majority in the sender's member list.
  /// Whether an operator has resolved a conflict between diverged stores by choosing to keep the
  /// sender's data. The Hello then carries the full member list. `chosen_marks` then has, for each
  /// member, the timestamp of the last save of that member's state that the sender knows of.
  bool is_chosen = false;
  std::vector<PeerMark> chosen_marks{};

  static auto fields(auto& self) {
    return std::tie(self.has_data, self.is_intact, self.is_outvoted, self.earlier, self.decisions,
                    self.seen, self.has_evidence, self.supporters, self.majority, self.is_chosen,
                    self.chosen_marks);
  }
};

/// The handshake message, which serves as both request and reply. A Hello is the first message on a
/// connection, and is sent again when its content changes.
struct Hello {
  std::uint8_t format = kHelloFormat;
  /// A reading of the sender's clock. Its `origin` identifies the sender's process, and its `time`
  /// orders the Hellos of that process.
  Stamp clock{};
  RosterEntry entry{};
  /// The sender's address as its own configuration file gives it, or empty for a wildcard address.
  std::string address{};
  /// The directory or the servers of the sender's store, for messages to operators.
  std::string store{};
  /// The sender's member list. Normally only its version is set, and the members are included in a
  /// reply to a node that has an older list.
  MemberList list{};
  RingId pending_id = 0;
  std::string held_address{};
  Stamp incarnation{};
  Role role = Role::Member;
  /// Whether the sender's store holds versioned data. This field and `is_solo` are set only while
  /// the sender has no ring id.
  bool has_versions = false;
  bool is_solo = false;
  /// Whether the sender is ready to be added: it is not a member yet, can use its store, and has
  /// the members' settings.
  bool can_join = false;
  bool asks_to_join = false;
  /// Whether the sender has accepted a Paxos proposal for a member list that it does not know to be
  /// decided.
  bool has_accepted = false;
  bool has_stale_seeds = false;
  ClientPorts client_ports{};

  // The following fields say what the sender knows about the receiver.
  NodeId receiver = 0;
  std::string dialed{};  // In a request, the address to which the sender has connected.
  /// The id of the process that answers when the sender connects to the member with the receiver's
  /// name, or 0 if no process of this ring answers.
  std::uint32_t seen_process = 0;
  bool admits = false;  // Whether the sender would answer a Status message from the receiver.
  std::optional<HelloTrace> trace{};  // Absent in the reply to a Hello for another node.
  /// Absent until the sender has had a Hello from the receiver on the same connection.
  std::optional<Profile> profile{};
  std::optional<std::uint8_t> flags{};
  std::optional<HostPort> cluster_port{};

  RingId ring_id() const noexcept { return list.version.ring_id; }
  std::uint32_t process() const noexcept { return clock.origin; }
  bool has_flag(std::uint8_t flag) const noexcept { return (flags.value_or(0) & flag) != 0; }
  /// REQUIRES: `profile` is set, because the flags are encoded after the profile.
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
  /// Returns the fields that every Hello has.
  static auto first_fields(auto& self) {
    return std::tie(self.format, self.clock, self.entry, self.address, self.store, self.list,
                    self.pending_id, self.held_address, self.incarnation, self.role,
                    self.has_versions, self.is_solo, self.can_join, self.asks_to_join,
                    self.has_accepted, self.has_stale_seeds, self.receiver, self.dialed,
                    self.seen_process, self.admits, self.client_ports);
  }
};

/// Decodes and validates a Hello. An error says what is wrong with the message.
base::Result<Hello> parse_hello(std::string_view bytes);

struct ProposalReply {
  bool is_granted = false;
  /// Whether the replying node is sure that its store has not lost any member list that the node
  /// had accepted in Paxos.
  bool remembers_votes = false;
  Stamp promised{};
  Stamp accepted_ballot{};
  /// The member list that the voter has accepted earlier, if any. Only a reply in the promise phase
  /// of Paxos has it.
  MemberList accepted{};

  static auto fields(auto& self) {
    return std::tie(self.is_granted, self.remembers_votes, self.promised, self.accepted_ballot,
                    self.accepted);
  }
};

/// The request for both phases of Paxos (prepare and accept), which decide the member list that
/// follows the list `base`.
struct Proposal {
  using Reply = ProposalReply;
  static constexpr MessageType kType = MessageType::Proposal;

  ListVersion base{};
  Stamp ballot{};
  /// The member list that the receiver should accept. If `list.exists()` is false, the request is a
  /// Paxos prepare, and the receiver should promise the ballot.
  MemberList list{};

  static auto fields(auto& self) { return std::tie(self.base, self.ballot, self.list); }
};

/// Whether `list` is well formed, and can be the next member list after the version `base`.
bool is_successor(const MemberList& list, const ListVersion& base);
bool is_valid(const Proposal& request, unsigned segment_bits);

}  // namespace kvferry::convergence::members
