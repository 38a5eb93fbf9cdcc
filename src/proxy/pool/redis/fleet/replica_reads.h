// ReplicaReads: applies a pool's read policy, and `read_your_writes`, to the requests of a worker.
//
// A replica serves a request only if the command table allows that. Commands with a cursor stay on
// the primary, because a cursor is valid on one server only.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <memory>

#include "core/call/call.h"
#include "core/protocol/redis_commands/effect.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/fleet/noted_write.h"
#include "proxy/pool/redis/fleet/read_plan.h"
#include "proxy/pool/redis/fleet/recent_writes.h"
#include "proxy/pool/redis/redirects/unrouted_call.h"
#include "proxy/pool/redis/redis_backend.h"

namespace kvferry::pool {

class RedisScripts;

class ReplicaReads {
 public:
  using Kept = KeptBackends<RedisBackend>;

  /// All arguments outlive this object. `pool` is the pool that owns it.
  ReplicaReads(const PoolContext& context, Kept& kept, Dispatcher& pool, RedisScripts& scripts);

  /// Takes over the snapshot that `kept` has now.
  /// Call it after every change of the snapshot, which holds the pool's servers and settings.
  void follow();
  /// Uses the record of writes of `other`, whose pool serves the same clients.
  void share_writes(const ReplicaReads& other) { writes_ = other.writes_; }

  /// Returns false if `call` can go to the primary without any function below.
  bool is_involved(const call::Call& call) const {
    return (static_cast<unsigned>(is_active_) | call.origin.allows_replicas) != 0;
  }

  /// Sends `request`, whose keys are in `shard`. `to_primary(call)` sends it in the usual way.
  template <typename ToPrimary>
  void send(std::uint32_t shard, call::Call& call, const redis::Request& request,
            ToPrimary to_primary) {
    if (may_leave_primary(shard, call, request)) {
      read(shard, call, request);
    } else {
      send_to_primary(shard, call, redis::may_change_data(request.command), to_primary);
    }
  }
  /// Sends what no replica can serve. `shard` may be RecentWrites::kAllShards.
  template <typename ToPrimary>
  void send_to_primary(std::uint32_t shard, call::Call& call, bool is_write, ToPrimary to_primary) {
    if (is_write && writes_->is_on()) {
      NotedWrite::send(context_, *writes_, shard, call, to_primary);
    } else {
      to_primary(call);
    }
  }
  /// Whether `request` is a read that the policy places.
  bool may_leave_primary(std::uint32_t shard, const call::Call& call,
                         const redis::Request& request) const;
  /// Returns the policy that places `request` on `shard` for a client without READONLY, tracking or
  /// recent writes. That is Primary if no replica can serve it.
  backend::ReadPolicy policy_for(std::uint32_t shard, const redis::Request& request) const;
  /// Sends a request for which may_leave_primary() holds.
  void read(std::uint32_t shard, call::Call& call, const redis::Request& request);

  RecentWrites& writes() { return *writes_; }
  /// Whether no read is in flight.
  bool is_drained() const { return inflight_ == 0; }

 private:
  friend class ReplicaRead;

  /// Returns false while a snapshot is being applied, when the plans do not match the backends.
  bool is_current() const { return planned_ == &kept_.snapshot(); }
  const ReadPlan& plan_of(const call::Call& call) const {
    return call.origin.allows_replicas ? readonly_plan_ : plan_;
  }
  /// Returns a healthy server other than `excluded`, or null.
  const ReadCandidate* choose(std::uint32_t shard, const call::Call& call, std::uint32_t excluded);
  void send_to(const ReadCandidate& candidate, call::Call& call, const redis::Request& request);

  PoolContext context_;
  Kept& kept_;
  Dispatcher& pool_;
  RedisScripts& scripts_;
  ReadPlan plan_;
  ReadPlan readonly_plan_;  // For clients that have sent READONLY.
  std::shared_ptr<RecentWrites> writes_ = std::make_shared<RecentWrites>();
  std::shared_ptr<const placement::Placement> placement_;  // That of the last snapshot.
  const PoolSnapshot* planned_ = nullptr;                  // It is only compared.
  std::uint64_t inflight_ = 0;
  std::uint32_t generation_ = 0;  // Counts snapshots, between which indexes may change.
  bool is_active_ = false;
};

}  // namespace kvferry::pool
