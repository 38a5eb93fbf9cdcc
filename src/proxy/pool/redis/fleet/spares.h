// The part that a cluster's spares, its primaries without slots, take in commands for all servers.
//
// A spare holds keys while its first slot is migrating, so these commands must reach it. Most
// spares are empty nodes that are joining or leaving, so their absence must fail no command.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "core/call/call.h"
#include "proxy/backend/redirect.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::pool {

/// Returns the indexes of the servers that can hold keys: the primaries, and then the spares that
/// are not down. A server that the pool lists under several names appears once.
inline std::vector<std::uint32_t> key_holders(const PoolSnapshot& snapshot) {
  std::vector<std::uint32_t> servers;
  std::unordered_set<std::string> addresses;
  servers.reserve(snapshot.shard_count() + snapshot.spares.size());
  for (std::uint32_t shard = 0; shard < snapshot.shard_count(); ++shard) {
    const net::Address& address = snapshot.addresses[shard];
    if (!snapshot.shards.empty() || !address.is_set() ||
        addresses.insert(address.to_string()).second) {
      servers.push_back(shard);
    }
  }
  for (const std::uint32_t spare : snapshot.spares) {
    if (!snapshot.health[spare]->is_down()) {
      servers.push_back(spare);
    }
  }
  return servers;
}

/// Whether a spare's `reply` is left out of the result: the spare is unreachable, is loading, has
/// become a replica, or lacks the function that the command names.
inline bool is_spare_absent(std::string_view reply, call::Failure failure) {
  if (failure) {
    return !failure.may_have_run && failure.kind != call::FailureKind::Overload;
  }
  return reply.starts_with("-ERR ") ||
         backend::parse_redirect(reply).kind != backend::Redirect::Kind::None;
}

}  // namespace kvferry::pool
