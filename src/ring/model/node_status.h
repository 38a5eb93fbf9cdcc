// NodeStatus: what a node reports about itself to its peers. On the wire it is a Status
// (messages.h).
//
// Some facts have no field of their own in a Status, and travel in fields that otherwise mean
// something else. Only to_wire() and from_wire() know which fields those are.
//
// Threads: The values and functions have no shared state, so any thread may use them.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "ring/model/messages.h"

namespace kvferry::convergence {

/// The version of the peer protocol that this release offers. FORMATS.md says what it adds to that
/// of the previous release.
inline constexpr std::uint32_t kPeerProtocol = 8;

/// Returns the hash that represents a store's serialization format (StoreOpening::format) in a
/// status message. The hash is never 0.
inline std::uint64_t format_number(std::string_view format) noexcept {
  return hash_bytes(format) | 1U;
}

/// What a node reports about its own configuration, so that `kvferry ring status` on any member can
/// name a node that has missed a configuration change.
struct SettingsSummary {
  /// A hash of the node's configured users and their passwords. With 16 bits, the hash is too short
  /// to confirm a guessed password. It is sent only on connections between nodes.
  std::uint16_t users_hash = 0;
  /// The node's configuration files have changed since the node last loaded them.
  bool has_changed_files = false;

  friend bool operator==(const SettingsSummary&, const SettingsSummary&) = default;
};

struct NodeStatus {
  /// A reading of the sender's hybrid logical clock. It also shows which of two statuses from the
  /// same process is newer.
  Stamp clock{};
  /// The sender's wall clock, without the correction that aligns it with the other members.
  std::int64_t unix_ms = 0;
  std::uint64_t rules_hash = 0;  // A hash of the settings that must be equal on all nodes.
  /// The id of the sender's ring. If the ring has no id yet, the sender sets 0, and the receiver
  /// gets an arbitrary number that matches no ring's id.
  RingId ring_id = 0;
  /// A hash of the version of the sender's MemberList. While the ring has no such list, it is a
  /// hash of the members that the sender knows (NodeState::roster).
  std::uint64_t members_hash = 0;
  /// A hash of the sender's ring layout, which says which nodes own which keys.
  std::uint64_t ring_hash = 0;
  Condition condition = Condition::Starting;
  bool is_store_ready = false;
  bool is_stopping = false;
  bool is_full = false;  // The sender's store refuses writes, because it is full or read-only.
  std::uint64_t records = 0;
  /// The size limit of one item in the sender's store, or 0 if there is no relevant limit.
  std::uint64_t item_bytes_max = 0;
  /// How long a write to the sender's store takes (Timeouts::reported_save_time()).
  std::uint32_t save_time_ms = 0;
  /// A summary of the sender's configuration.
  std::optional<SettingsSummary> settings{};
  /// The state that the sender keeps about itself in its store. `state.roster` (the known members)
  /// is left empty if the receiver has already reported the same `members_hash` as the sender.
  /// `state.ceiling` is an upper bound on the Paxos ballots that the sender has promised.
  NodeState state{};
  std::vector<Incarnation> incarnations{};
  LogPhase log_phase = LogPhase::Off;  // How far the sender has switched to replicated logs.
  /// The hash of the serialization format of the sender's store (format_number()).
  std::uint64_t store_format = 0;
  std::uint32_t protocol = 0;  // The sender's kPeerProtocol. Release 0.8.0 sends 0.
  /// The last FLUSHDB that the sender has applied to each database.
  std::vector<FlushStamp> flushes{};
  // The sender omits the remaining parts until it has a status from the receiver, so an absent part
  // means "not known yet". Each part is sent only together with the one before it.
  std::optional<LogStatus> log{};
  std::optional<IntegrityStatus> integrity{};
  std::optional<PlacementStatus> placement{};
  std::optional<TransferStatus> transfer_status{};
  std::optional<LoadStatus> load{};
  /// Whether the sender does not offer peer protocol 7, and so cannot share a ring with this node.
  bool is_outdated() const noexcept { return store_format == 0; }
  bool is_previous_release() const noexcept { return protocol < kPeerProtocol; }
  bool has_switched() const noexcept { return log_phase != LogPhase::Off; }
  Doubt doubt() const noexcept { return integrity ? integrity->doubt : Doubt{}; }
};

Status to_wire(NodeStatus status);
/// Reverses to_wire(). It accepts any Status, so the caller must validate the values.
NodeStatus from_wire(Status wire);

}  // namespace kvferry::convergence
