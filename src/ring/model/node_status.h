// NodeStatus: what a node reports about itself to its peers. On the wire it is a Status
// (messages.h).
//
// A node that speaks only peer protocol 1 rejects a Status with additional fields. Facts that later
// releases have added therefore travel in existing fields that otherwise mean something else. Only
// to_wire() and from_wire() know which fields those are.
//
// Threads: The values and functions have no shared state, so any thread may use them.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "ring/model/messages.h"

namespace kvferry::convergence {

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
  /// The size limit of one item in the sender's store, or 0 if there is no relevant limit. Release
  /// 0.3.0 and earlier releases do not send it.
  std::optional<std::uint64_t> item_bytes_max{};
  /// How long a write to the sender's store takes (Timeouts::reported_save_time()).
  std::uint32_t save_time_ms = 0;
  /// A summary of the sender's configuration. Release 0.7.0 and earlier releases do not send it.
  std::optional<SettingsSummary> settings{};
  /// The state that the sender keeps about itself in its store. `state.roster` (the known members)
  /// is left empty if the receiver has already reported the same `members_hash` as the sender.
  /// `state.ceiling` is an upper bound on the Paxos ballots that the sender has promised.
  NodeState state{};
  std::vector<Incarnation> incarnations{};
  /// How far the sender has switched to replicated logs. It is unset if the sender does not speak
  /// peer protocol 2, which introduces the logs.
  std::optional<LogPhase> log_phase{};
  /// The state of the sender's replicated logs. It is sent only to a node whose own status has had
  /// a `log_phase`.
  std::optional<LogStatus> log{};
  bool offers_v4 = false;  // The sender speaks peer protocol 4.
  /// The sender speaks peer protocol 5, in which a flush of all databases is committed through a
  /// replicated log.
  bool offers_flush = false;
  /// The hash of the serialization format of the sender's store (format_number()). It is 0 if the
  /// sender does not speak peer protocol 7.
  std::uint64_t store_format = 0;
  /// The sender's version of the peer protocol if that is 8 or later, and otherwise 0.
  std::uint32_t protocol = 0;
  /// The last FLUSHDB that the sender has applied to each database. It is unset if the sender does
  /// not speak peer protocol 6.
  std::optional<std::vector<FlushStamp>> flushes{};
  /// The fields of peer protocol 4. They are sent only together with `log`, and only to a node that
  /// speaks protocol 4. Their absence therefore does not show that the sender lacks that protocol.
  std::optional<StatusV4Fields> v4{};
  /// The fields of peer protocol 6. They are sent only together with `v4`.
  std::optional<StatusV6Fields> v6{};
  /// The sender's transfers of large values. They are sent only together with `v6`.
  std::optional<TransferStatus> transfer_status{};
  /// How busy and how full the sender is. This is sent only together with `transfer_status`.
  std::optional<LoadStatus> load{};

  /// Whether the sender does not offer peer protocol 7, and so cannot share a ring with this node.
  bool is_outdated() const noexcept { return store_format == 0; }
  Doubt doubt() const noexcept { return v4 ? v4->doubt : Doubt{}; }
  /// Whether the sender has begun to switch to replicated logs, after which it refuses to work with
  /// nodes that speak only peer protocol 1.
  bool has_switched() const noexcept { return log_phase.value_or(LogPhase::Off) != LogPhase::Off; }
};

Status to_wire(NodeStatus status);
/// Reverses to_wire(). It accepts any Status, so the caller must validate the values.
NodeStatus from_wire(Status wire);

}  // namespace kvferry::convergence
