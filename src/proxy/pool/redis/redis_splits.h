// RedisSplits splits the multi-key commands of one pool. It places the keys, groups them into
// parts, and sends the parts on behalf of a RedisSplit.
//
// Threads: one worker.
#pragma once

#include <cstdint>
#include <string>
#include <sys/uio.h>
#include <vector>

#include "core/call/call.h"
#include "core/protocol/redis_commands/request.h"
#include "proxy/pool/kept_backends.h"
#include "proxy/pool/redis/redis_backend.h"
#include "proxy/pool/redis/redis_gutter.h"
#include "proxy/pool/redis/redis_shared.h"
#include "proxy/pool/redis/redis_split.h"

namespace kvferry::pool {

class ReplicaReads;

class RedisSplits {
 public:
  using Kept = KeptBackends<RedisBackend>;

  /// All arguments must outlive this object.
  /// `gutter` receives the keys of servers that are down, and `reads` may send parts to replicas.
  RedisSplits(const PoolContext& context, Kept& kept, RedisCounts& counts, RedisGutter& gutter,
              ReplicaReads& reads)
      : context_(context),
        loop_(context.loop),
        calls_(context.calls),
        kept_(kept),
        counts_(counts),
        gutter_(gutter),
        reads_(reads) {}
  RedisSplits(const RedisSplits&) = delete;
  RedisSplits& operator=(const RedisSplits&) = delete;

  /// Returns the distance between the keys of a splittable command. The first key is argument 1.
  static std::uint32_t stride_of(const redis::Command& command) {
    return static_cast<std::uint32_t>(command.key_step);
  }

  /// Places the keys of `request`. Returns the backend that has them all, or kSeveral, or kNoServer
  /// if none is live. More keys than `split_batch`, or several slots of a cluster, also give
  /// kSeveral.
  /// The request must be complete, and its arguments must be a multiple of stride_of().
  std::uint32_t place(const redis::Request& request);
  static constexpr std::uint32_t kSeveral = placement::kNoServer - 1;
  /// Crowded means that a link to a cluster node has reached half of `max_inflight`.
  enum class Load : std::uint8_t { Normal, Crowded };
  /// Sends the parts of `request`, for which place() must just have returned kSeveral. `merge` must
  /// be KeyedArray, Sum, Minimum or AllOk.
  /// It answers `parent`, the client's call. This object must live until then.
  Load start(call::Call& parent, const redis::Request& request, redis::Merge merge);

 private:
  friend class RedisSplit;

  const backend::PoolOptions& options() const { return kept_.options(); }
  void count(RedisEvent event) { counts_.add(event); }
  bool is_cluster() const { return options().topology.kind == backend::TopologyKind::Cluster; }
  std::uint32_t place_slots(const redis::Request& request);
  void number_parts(std::uint32_t batch);
  RedisSplit& make(call::Call& parent, const redis::Request& request, redis::Merge merge);
  /// Whether the parts of `request` that go to one node may share a call.
  bool may_bundle(const call::Call& parent, const redis::Request& request) const;
  void send_bundles(RedisSplit& split, const redis::Request& request);
  /// Sends the part `first` and the parts that it links to.
  void send_bundle(RedisSplit& split, std::uint32_t first, const redis::Request& request);
  void send_part(RedisSplit& split, std::uint32_t index, const redis::Request& request);
  /// Passes the request of a part to `write(std::string_view)`.
  template <typename Write>
  static void write_part(const RedisSplit& split, std::uint32_t index,
                         const redis::Request& request, Write write);
  void send_to_primary(const RedisSplit& split, std::uint32_t index, call::Call& call,
                       const redis::Request& request);
  /// Passes a part to `use(const redis::Request&)` as a request of its own.
  template <typename Use>
  void with_part(const RedisSplit& split, std::uint32_t index, const redis::Request& request,
                 Use use);
  /// Returns the index that stands for the gutter, which follows those of the backends.
  std::uint32_t gutter_place() const { return static_cast<std::uint32_t>(kept_.list().size()); }
  void note_load(const backend::Link& link, std::uint32_t shard);
  void release(RedisSplit& split);
  void trim();

  PoolContext context_;
  net::Loop& loop_;
  call::CallPool& calls_;
  Kept& kept_;
  RedisCounts& counts_;
  RedisGutter& gutter_;
  ReplicaReads& reads_;
  // Scratch space, kept to avoid allocations.
  std::vector<std::uint32_t> places_;         // Each key's backend or slot, and later its part.
  std::vector<std::uint32_t> part_of_place_;  // The part that takes further keys.
  std::vector<std::uint32_t> backend_of_part_;
  std::vector<std::uint32_t> keys_of_part_;
  std::vector<std::string_view> part_args_;
  std::string part_bytes_;
  std::vector<iovec> runs_;
  std::string text_;
  std::vector<std::uint32_t> bundle_of_shard_;  // The first part of the bundle being formed.
  /// The parts in flight that have no call of their own. They count towards `max_inflight`, because
  /// a redirect gives each of them a call.
  std::vector<std::uint32_t> followers_of_shard_;
  std::uint32_t inflight_max_ = 0;  // Among the links that the parts were written to.
};

}  // namespace kvferry::pool
