// RedisKeyspace: how many keys the servers of a pool have, as INFO keyspace tells it of one server
// (info_keyspace: sum).
//
//   all backends --INFO keyspace--> "db3:keys=5,expires=1,avg_ttl=900" ... --> sums, by the
//   database of clients
//
// For those who watch; never on the steady request path, so it allocates.
// Lifetime:  owns itself until all backends have answered.
// Threads:   one worker.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "call/call.h"
#include "net/timer.h"
#include "pool/kept_backends.h"
#include "pool/pool_context.h"
#include "pool/redis/redis_backend.h"

namespace kvferry::pool {

/// What one database holds.
struct KeyspaceSum {
  std::uint64_t keys = 0;
  std::uint64_t expires = 0;     // Keys that end at some time.
  std::uint64_t ttl_ms_sum = 0;  // Of those, their mean times how many they are.
};
using KeyspaceSums = std::map<std::uint32_t, KeyspaceSum>;

/// Adds what `text`, the answer of one server, tells of its databases.
void add_keyspace(std::string_view text, KeyspaceSums& sums);
/// The lines of the databases from `db_base` on, `count` of them, which clients know from 0 on.
std::string keyspace_lines(const KeyspaceSums& sums, std::uint32_t db_base, std::uint32_t count);

class RedisKeyspace final : public call::ReplySink {
 public:
  using Kept = KeptBackends<RedisBackend>;
  using Done = std::function<void(std::string_view lines)>;

  /// `done` is told once, within broadcast_timeout, maybe before this returns. A line says how many
  /// servers are missing in the sums, if any are.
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
  Done done_;  // Empty once it was told.
  net::Timer timer_;
  std::map<const call::Call*, std::string> replies_;  // Those that have begun.
  KeyspaceSums sums_;
  std::size_t missing_;   // Servers that are not in the sums.
  std::size_t left_ = 1;  // Calls that are not answered; one more while they are sent.
};

}  // namespace kvferry::pool
