// The part that a cluster's spares, its primaries without slots, take in commands for all servers.
//
// A spare holds keys while its first slot is migrating, so these commands must reach it. Most
// spares are empty nodes that are joining or leaving, so their absence must fail no command.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "core/call/call.h"
#include "proxy/backend/redirect.h"
#include "proxy/pool/snapshot.h"

namespace kvferry::pool {

/// Returns the indexes of the servers that can hold keys: the primaries, and then the spares that
/// are not down.
inline std::vector<std::uint32_t> key_holders(const PoolSnapshot& snapshot) {
  std::vector<std::uint32_t> servers;
  servers.reserve(snapshot.shard_count() + snapshot.spares.size());
  for (std::uint32_t shard = 0; shard < snapshot.shard_count(); ++shard) {
    servers.push_back(shard);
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
