// RedisKeyspace adds up INFO keyspace over all servers of a pool (`info_keyspace: sum`).
//
// It sums lines such as "db3:keys=5,expires=1,avg_ttl=900" by database, and reports them under the
// clients' database numbers. The class allocates, because it is not on the steady request path.
//
// Lifetime: the object owns itself until all backends have replied.
// Threads: one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "core/call/call.h"
#include "core/net/timer.h"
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

class RedisKeyspace final : public call::ReplySink {
 public:
  using Kept = KeptBackends<RedisBackend>;
  using Done = std::function<void(std::string_view lines)>;

  /// Calls `done` once, within broadcast_timeout and possibly before this returns. If servers are
  /// missing from the sums, an extra line gives their number.
  /// `lines` is valid only during `done`.
  static void start(const PoolContext& context, const Kept& kept, Done done);

  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

 private:
  RedisKeyspace(const PoolContext& context, const backend::PoolOptions& options,
                std::size_t backends, Done done);

  void tell();
  void leave_if_over();

  PoolContext context_;
  std::uint32_t db_base_;
  std::uint32_t databases_;
  Done done_;  // Empty once it has been called.
  net::Timer timer_;
  std::map<const call::Call*, std::string> replies_;  // Incomplete replies.
  KeyspaceSums sums_;
  std::size_t missing_;   // Servers that are not in the sums.
  std::size_t left_ = 1;  // Unanswered calls, plus one while sending.
};

}  // namespace kvferry::pool
