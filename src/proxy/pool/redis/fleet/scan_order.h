// ScanOrder: the order in which SCAN visits the shards of a pool, on which all proxies agree.
// A tag is a short hash that identifies a shard's primary, and a spare is a primary without slots.
//
// A failover changes neither the order nor its fingerprint. It changes the tag of one shard. A
// cluster's spares come last, where keys that migrate to them are still found, and are not part of
// the fingerprint.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <vector>

#include "proxy/pool/snapshot.h"

namespace kvferry::pool {

/// In a pool with replicas, this many low bits of ScanCursor::backend_cursor hold the tag.
inline constexpr unsigned kServerTagBits = 12;

struct ScanOrder {
  std::vector<std::uint32_t> shards;  // Their indexes in the snapshot.
  std::uint32_t fingerprint = 0;      // Below ScanCursor::kFingerprints.
};

ScanOrder scan_order(const PoolSnapshot& snapshot);

/// Whether a shard of the pool may change its primary, so that cursors need a tag.
bool has_server_tags(const PoolSnapshot& snapshot);
/// Returns the tag of the current primary of `shard`. A cursor is valid only on its own server.
std::uint32_t server_tag(const PoolSnapshot& snapshot, std::uint32_t shard);

}  // namespace kvferry::pool
