// FleetPins creates a pool's pinned connections, and reports each new snapshot to them. If the pool
// has a topology source, they follow their keys: see following_wait.h and following_watch.h.
// A pin is a backend connection reserved for one client's transaction or blocking command. A
// snapshot is an immutable version of the pool's servers and settings.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "core/base/intrusive_list.h"
#include "core/call/call.h"
#include "core/call/redis_pin.h"
#include "core/call/target.h"
#include "core/protocol/redis_commands/key_places.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/pool_context.h"
#include "proxy/pool/redis/fleet/replica_reads.h"
#include "proxy/pool/redis/redis_backend.h"

namespace kvferry::pool {

class RedisScripts;
struct FleetPinTag;

/// A pin that FleetPins has made. Its functions must not answer a client's call.
class FleetPin : public call::RedisPin, public base::ListHook<FleetPinTag> {
 public:
  /// The pool has a new snapshot, or has been retired.
  virtual void follow() = 0;

 protected:
  ~FleetPin() override = default;
};

class FleetPins final : private call::ReplySink {
 public:
  using Kept = KeptBackends<RedisBackend>;
  /// The result of shard_of() for keys in different shards.
  static constexpr std::uint32_t kApart = placement::kNoServer - 1;

  /// All arguments outlive this object. `pool` is the pool that owns it.
  FleetPins(const PoolContext& context, Kept& kept, call::Target& pool, RedisScripts& scripts,
            ReplicaReads& reads)
      : context_(context), kept_(kept), pool_(pool), scripts_(scripts), reads_(reads) {}
  FleetPins(const FleetPins&) = delete;
  FleetPins& operator=(const FleetPins&) = delete;

  /// Whether the pool's pins follow their keys.
  bool is_on() const { return kept_.options().topology.kind != backend::TopologyKind::Fixed; }
  /// Implements Target::pin() for a request whose keys are in `shard`, which may be kNoServer.
  /// On failure it answers `call` and returns null. This object must outlive the pin.
  call::RedisPinPtr make(std::uint32_t shard, call::Call& call, const redis::Request& request,
                         call::PinUse use);
  /// Reports to every pin that `kept` has a new snapshot.
  void follow();
  /// Reports to every pin that the pool is ending.
  void retire();
  bool is_drained() const { return pins_.empty(); }

 private:
  friend class FollowingWait;
  friend class FollowingWatch;

  /// Appends the keys of `request` to `keys`.
  void copy_keys(const redis::Request& request, std::vector<std::string>& keys);
  /// Returns the shard of all `keys`, kApart or kNoServer. Requires at least one key.
  std::uint32_t shard_of(std::span<const std::string> keys);
  /// Whether the server at `address` is the primary of all `keys`.
  bool is_home(std::span<const std::string> keys, const net::Address& address);
  /// Returns a connection to `backend`, or answers `call` and returns null.
  pool::RedisPin* acquire(RedisBackend& backend, call::Call& call, const redis::Request& like,
                          call::PinUse use);
  /// Returns a call whose reply is dropped.
  call::Call& make_unheeded_call();
  call::Flow on_reply(call::Call& call, const call::ReplyPart& part) override;

  PoolContext context_;
  Kept& kept_;
  call::Target& pool_;
  RedisScripts& scripts_;
  ReplicaReads& reads_;
  base::List<FleetPin, FleetPinTag> pins_;
  redis::KeyPlaces places_;  // Scratch.
  bool is_retired_ = false;
};

}  // namespace kvferry::pool
