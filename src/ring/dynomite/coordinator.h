// Coordinator presents the ring as one target for Redis or memcached requests. It routes them so:
// An owner group is the set of nodes that hold a key, one in each rack. A bucket type is a set of
// options for the keys with one prefix.
//
//   keys of one owner group            to the replicas of that group (RingCall)
//   MGET, MSET, DEL ... across groups  one part per group, each with its own quorum, then merged
//   other commands across groups       an error, because no node has all the keys
//   reads without a key                to the local store
//   SCRIPT LOAD, FLUSHALL ...          to all nodes; the client gets the local store's reply
//   later pages of HSCAN ...           to the replica that issued the cursor
//   memcached's multi-key get          one request per key
//
// A request's consistency level is the first that is set of these: the request's, the connection's,
// that of the key's bucket type, and the node's.
//
// Lifetime: a coordinator serves one ring with one numbering of its nodes. After a membership
// change a new coordinator takes new requests, and the old one must live until is_idle().
// Threads: one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "core/base/object_pool.h"
#include "core/call/call.h"
#include "core/call/target.h"
#include "core/protocol/redis_commands/key_places.h"
#include "ring/dynomite/cas_queue.h"
#include "ring/dynomite/pending_reads.h"
#include "ring/dynomite/pop_queue.h"
#include "ring/dynomite/request_plan.h"
#include "ring/dynomite/ring_call.h"
#include "ring/dynomite/ring_nodes.h"
#include "ring/dynomite/ring_view.h"
#include "ring/dynomite/scan_cursors.h"
#include "ring/dynomite/versioned_path.h"
#include "ring/topology/bucket_types.h"

namespace kvferry::ring {

/// Records the consistency level that each client has set with Dynomite's command
/// "DYNO_CONFIG:CONN_CONSISTENCY level". It applies to the reads and writes of that connection.
class ClientLevels {
 public:
  static constexpr std::string_view kCommand = "DYNO_CONFIG:CONN_CONSISTENCY";

  void set(std::uint64_t client, Consistency level) { levels_.insert_or_assign(client, level); }
  /// Returns the levels of `client`, or `others` if it has set none.
  Levels of(std::uint64_t client, const Levels& others) const {
    if (levels_.empty()) [[likely]] {
      return others;
    }
    const auto found = levels_.find(client);
    return found == levels_.end() ? others
                                  : Levels{.read = found->second,
                                           .write = found->second,
                                           .fails_over = others.fails_over};
  }
  std::optional<Consistency> find(std::uint64_t client) const {
    const auto found = levels_.find(client);
    return found == levels_.end() ? std::nullopt : std::optional(found->second);
  }
  bool is_empty() const noexcept { return levels_.empty(); }
  /// Removes the clients for which `is_there(client)` is false.
  template <typename IsThere>
  void sweep(const IsThere& is_there) {
    std::erase_if(levels_, [&](const auto& entry) { return !is_there(entry.first); });
  }

 private:
  std::unordered_map<std::uint64_t, Consistency> levels_;
};

struct RingCounts {
  std::uint64_t reads = 0;  // Requests routed to replicas; each part of a split one counts.
  std::uint64_t writes = 0;
  std::uint64_t reads_not_agreed = 0;  // No quorum was reached.
  std::uint64_t writes_not_agreed = 0;
  std::uint64_t divergent_replies = 0;     // Replicas whose value differed from the answer.
  std::uint64_t missed_writes = 0;         // Replicas that are believed to lack a write.
  std::uint64_t shadow_disagreements = 0;  // Keys that have other owners in the shadow ring.
};

class Coordinator final : public call::Target, private RingCallHome, private PopQueueHome {
 public:
  /// `calls` and `nodes` must outlive the coordinator.
  Coordinator(call::CallPool& calls, RingView view, RingNodes& nodes, const Levels& levels);
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;
  /// is_idle() must be true.
  ~Coordinator() override;

  void send(call::Call& call, const redis::Request& request) override { send(call, request, {}); }
  void send(call::Call& call, const memcache::Request& request) override {
    send(call, request, {});
  }
  /// `wanted` overrides the consistency levels of this request.
  void send(call::Call& call, const redis::Request& request, const LevelOverride& wanted);
  void send(call::Call& call, const memcache::Request& request, const LevelOverride& wanted);
  /// Returns the path on which send() would now send a complete request.
  Path path_of(const redis::Request& request, const LevelOverride& wanted);
  Path path_of(const memcache::Request& request, const LevelOverride& wanted) const;

  /// Where a key belongs, and the levels that a client has for it.
  struct Destination {
    std::uint32_t group = 0;
    const BucketType* bucket = nullptr;
    Levels levels{};
  };
  Destination destination_of(std::string_view key, std::uint64_t client,
                             const LevelOverride& wanted) const;
  const Ring& ring() const noexcept { return view_.ring(); }

  /// Sets the levels and replica counts by key prefix. Call it before the first request.
  void set_bucket_types(BucketTypes types) noexcept { buckets_ = std::move(types); }
  /// Sets a ring with another distribution, to count the keys that it would move. It may be null.
  void set_shadow(std::shared_ptr<const Ring> ring) noexcept { shadow_ = std::move(ring); }
  /// Set it before the first request.
  void set_cursor_form(ScanCursors::Form form) noexcept { cursors_ = {view_.ring(), form}; }
  /// Lets writes of this coordinator overtake the reads of `previous`, which served the same
  /// clients until now. Call it before the first request.
  void share_pending_reads(const Coordinator& previous) {
    pending_reads_ = previous.pending_reads_;
  }

  /// Sets the per-client levels, which must outlive the coordinator. `levels` may be null.
  void set_client_levels(const ClientLevels* levels) noexcept { client_levels_ = levels; }
  /// Offers requests for fully replicated keys to `path` first. It must outlive the coordinator.
  void set_versioned_path(VersionedPath* path) noexcept { versioned_ = path; }
  /// Applies to future requests.
  void set_levels(const Levels& levels) noexcept { levels_ = levels; }
  const RingCounts& counts() const noexcept { return counts_; }
  /// Whether no RingCall is in progress.
  bool is_idle() const noexcept { return live_ == 0; }

 private:
  /// The owner group and the bucket type of a key.
  struct Site {
    std::uint32_t group = 0;
    const BucketType* bucket = nullptr;  // Null: it has no type.

    std::uint32_t copies_max() const noexcept { return bucket == nullptr ? 0 : bucket->copies_max; }
    friend bool operator==(const Site&, const Site&) = default;
  };
  class MemcachePart;

  /// Call it exactly once per key of a request, because it counts shadow disagreements.
  Site locate(std::string_view key);
  Levels levels_at(const Site& site) const;
  Levels levels_of(std::uint64_t client, const Site& site) const;
  RequestPlan plan(const redis::Request& request, const Site& site,
                   const LevelOverride& wanted) const;
  void send_by_keys(call::Call& call, const redis::Request& request, const LevelOverride& wanted);
  void send_together(call::Call& call, const redis::Request& request, const LevelOverride& wanted);
  void send_apart(call::Call& call, const redis::Request& request, const LevelOverride& wanted);
  void send_to_site(Site site, call::Call& call, const redis::Request& request,
                    const Quorum::Terms& terms);
  template <typename AnyRequest>
  bool is_taken(const Site& site, call::Call& call, const AnyRequest& request,
                const Quorum::Terms& terms) {
    return versioned_ != nullptr && site.copies_max() == 0 &&
           versioned_->take(call, request, terms, {site.group, site.bucket, replicas_, this});
  }
  /// Sends a request without a version to replicas_, or with `is_alone` to the first of them.
  void send_to_replicas(call::Call& call, const redis::Request& request, const Quorum::Terms& terms,
                        bool is_alone);
  void send_home(call::Call& call, const redis::Request& request);
  /// Fills replicas_ for `site`. Returns true if only the first replica is needed and it is
  /// available.
  bool choose(const Site& site, const Quorum::Terms& terms);
  /// Sends a page of HSCAN, SSCAN or ZSCAN to replicas_, or to the replica that issued its cursor.
  void send_scan(call::Call& call, const redis::Request& request, const Quorum::Terms& terms);
  /// Sends a write whose effect the store chooses. replicas_ must have more than one entry.
  void send_nondeterministic(call::Call& call, const redis::Request& request,
                             const Quorum::Terms& terms);

  // PopQueueHome
  /// Returns a free RingCall, which counts as live until on_over().
  RingCall& take_ring_call() override;
  void dispatch(call::Call& call, const redis::Request& request,
                const LevelOverride& wanted) override;

  // RingCallHome
  call::CallPool& calls() override { return calls_; }
  RingNodes& nodes() override { return nodes_; }
  PendingReads& pending_reads() override { return *pending_reads_; }
  const ScanCursors& scan_cursors() const override { return cursors_; }
  std::size_t& lingering_bytes() override { return lingering_bytes_; }
  void on_over(RingCall& call, const Quorum* quorum) override;

  call::CallPool& calls_;
  RingView view_;
  RingNodes& nodes_;
  Levels levels_;
  const ClientLevels* client_levels_ = nullptr;
  VersionedPath* versioned_ = nullptr;
  RingCounts counts_;
  BucketTypes buckets_;
  std::shared_ptr<const Ring> shadow_;
  ScanCursors cursors_{view_.ring(), ScanCursors::Form::Tagged};
  std::shared_ptr<PendingReads> pending_reads_ = std::make_shared<PendingReads>();
  base::ObjectPool<RingCall> ring_calls_;
  std::size_t live_ = 0;
  std::size_t lingering_bytes_ = 0;
  CasQueue cas_queue_{calls_, [this]() -> RingCall& { return take_ring_call(); }};
  PopQueue pop_queue_{*this, calls_};
  // Scratch space for the request being sent.
  redis::KeyPlaces keys_;
  std::vector<Site> sites_;                 // Parallel to keys_.
  std::vector<Site> part_sites_;            // The distinct sites_, if the request is split.
  std::vector<std::uint32_t> part_of_key_;  // Each key's index in part_sites_.
  std::vector<Replica> replicas_;
};

}  // namespace kvferry::ring
