// Adds up INFO keyspace over all servers of a pool (`info_keyspace: sum`).
//
// It sums lines such as "db3:keys=5,expires=1,avg_ttl=900" by database, and reports them under the
// clients' database numbers. It allocates, because it is not on the steady request path.
//
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "proxy/pool/kept_backends.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/redis_backend.h"

namespace kvferry::pool {

/// The totals of one database.
struct KeyspaceSum {
  std::uint64_t keys = 0;
  std::uint64_t expires = 0;     // Keys with an expiry.
  std::uint64_t ttl_ms_sum = 0;  // Their number times their average TTL.
};
using KeyspaceSums = std::map<std::uint32_t, KeyspaceSum>;

/// Adds one server's INFO keyspace reply to `sums`.
void add_keyspace(std::string_view text, KeyspaceSums& sums);
/// Formats `count` databases starting at `db_base`, and renumbers them from 0.
std::string keyspace_lines(const KeyspaceSums& sums, std::uint32_t db_base, std::uint32_t count);

/// Calls `done` once, within broadcast_timeout and possibly before this returns. If servers are
/// missing from the sums, an extra line gives their number. `lines` is valid only during `done`.
void sum_keyspaces(const PoolContext& context, const KeptBackends<RedisBackend>& kept,
                   std::function<void(std::string_view lines)> done);

}  // namespace kvferry::pool
