// Describes layouts to operators: the part that each server plays, and what has changed.
// A layout lists a pool's shards with their primaries and replicas. A snapshot is the immutable
// version of a pool that workers use. A spare is a cluster primary without slots.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/pool/snapshot.h"
#include "proxy/topology/layout.h"

namespace kvferry::runtime {

/// One server of a layout. The views point into the layout.
struct LayoutMember {
  const placement::ServerOptions* server = nullptr;
  std::string_view role;  // "primary", "replica" or "spare".
  /// The name of its shard, or else the label of the shard's primary. A spare has none.
  std::string_view shard{};
  std::string_view problem{};  // Why a replica or a spare serves no reads.
  std::span<const placement::SlotRange> slots{};
};

/// Returns the servers in the order of a snapshot: primaries, replicas shard by shard, then spares.
std::vector<LayoutMember> members_of(const topology::Layout& layout);
/// Returns one member for each server of `snapshot`. In a fixed list, each is a shard of its own.
/// The members point into `snapshot`.
std::vector<LayoutMember> members_of(const pool::PoolSnapshot& snapshot);

/// Returns how many replicas of the server with that index are up and may serve reads.
std::size_t usable_replicas(const pool::PoolSnapshot& snapshot, std::size_t server);

/// Returns what stands for a named shard in a placement. It has no address, so a failover moves no
/// key.
placement::ServerOptions shard_owner(const std::string& name, std::uint32_t weight);

/// Returns true if both layouts send each key to the same primary.
bool place_alike(const topology::Layout& left, const topology::Layout& right);

/// Returns the shard's name, or else its primary's label. The result points into `shard`.
std::string_view shard_name(const topology::Shard& shard);
std::uint32_t slot_count(std::span<const placement::SlotRange> slots);
/// Returns a text such as "0-5460,7000".
std::string slots_text(std::span<const placement::SlotRange> slots);

/// Returns one line such as "10.0.0.2:6379 is the primary of m1; 10.0.0.1:6379 left". `before` is
/// null for the first layout.
std::string describe_changes(const topology::Layout* before, const topology::Layout& after);

}  // namespace kvferry::runtime
