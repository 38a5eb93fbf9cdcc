// Coordinator: the ring as one target for the requests of clients, of Redis or of memcached, as its
// stores are.
//
//   keys of one group             the copies of that group (RingCall)
//   MGET, MSET, DEL ... of several  one part for each group, each decided by itself, and merged
//   other commands of several     an error: no node has all the keys
//   reads without a key           the own store
//   SCRIPT LOAD, FLUSHALL ...     all nodes; the own store answers
//   later pages of HSCAN ...      the replica that issued the cursor
//   get of several keys           one request for each key
//
// The level of a request is the first one that is set of: its own, that of its client's connection,
// that of the bucket type of its key, that of the node.
//
// It is made for one ring and one order of its nodes. When members change, a new one takes the next
// requests, and the old one lives until is_idle().
// Threads:   one worker.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "call/call.h"
#include "call/target.h"
#include "protocol/redis_commands/key_places.h"
#include "ring/replication/cas_queue.h"
#include "ring/replication/client_levels.h"
#include "ring/replication/pending_reads.h"
#include "ring/replication/pop_queue.h"
#include "ring/replication/request_plan.h"
#include "ring/replication/ring_call.h"
#include "ring/replication/ring_nodes.h"
#include "ring/replication/ring_view.h"
#include "ring/replication/scan_cursors.h"
#include "ring/replication/versioned_path.h"
#include "ring/topology/bucket_types.h"

namespace kvferry::ring {

/// What a coordinator has counted.
struct RingCounts {
  std::uint64_t reads = 0;  // Those that asked for copies; parts count by themselves.
  std::uint64_t writes = 0;
  std::uint64_t reads_not_agreed =
      0;  // Answered without a quorum, or with an error for want of one.
  std::uint64_t writes_not_agreed = 0;
  std::uint64_t divergent_replies = 0;  // Copies that had another value than the answer.
  std::uint64_t missed_writes = 0;      // Copies that do not have a write, as far as anybody knows.
  std::uint64_t shadow_disagreements = 0;  // Keys that have other owners in the shadow ring.
};

class Coordinator final : public call::Target, private RingCallHome, private PopQueueHome {
 public:
  /// `planner` and `nodes` outlive this.
  Coordinator(call::CallPool& calls, RingView view, const RequestPlanner& planner, RingNodes& nodes,
              const Levels& levels);
  Coordinator(const Coordinator&) = delete;
  Coordinator& operator=(const Coordinator&) = delete;
  ~Coordinator() override;

  void send(call::Call& call, const redis::Request& request) override { send(call, request, {}); }
  void send(call::Call& call, const memcache::Request& request) override {
    send(call, request, {});
  }
  /// The same with levels for this request alone.
  void send(call::Call& call, const redis::Request& request, const LevelOverride& wanted);
  void send(call::Call& call, const memcache::Request& request, const LevelOverride& wanted);

  /// Levels and numbers of copies by key prefix; set before the first request.
  void set_bucket_types(BucketTypes types) noexcept { buckets_ = std::move(types); }
  /// The same nodes under another distribution, to count the keys that it would move; null: none.
  void set_shadow(std::shared_ptr<const Ring> ring) noexcept { shadow_ = std::move(ring); }
  /// Set it before the first request.
  void set_cursor_form(ScanCursors::Form form) noexcept { cursors_ = {view_.ring(), form}; }
  /// Lets writes of this coordinator overtake the reads of `previous`, which served the same
  /// clients until now. Call it before the first request.
  void share_pending_reads(const Coordinator& previous) {
    pending_reads_ = previous.pending_reads_;
  }

  /// What single clients want in the place of the levels of all; null: nothing. It outlives this.
  void set_client_levels(const ClientLevels* levels) noexcept { client_levels_ = levels; }
  /// With a path, which outlives this, keys that have all their replicas are offered to it first.
  void set_versioned_path(VersionedPath* path) noexcept { versioned_ = path; }
  /// For the requests that follow.
  void set_levels(const Levels& levels) noexcept { levels_ = levels; }
  const RingCounts& counts() const noexcept { return counts_; }
  /// Nobody is waited for.
  bool is_idle() const noexcept { return live_ == 0; }

 private:
  /// Who owns a key, and what holds for it.
  struct Site {
    std::uint32_t group = 0;
    const BucketType* bucket = nullptr;  // Null: it has no type.

    std::uint32_t copies_max() const noexcept { return bucket == nullptr ? 0 : bucket->copies_max; }
    friend bool operator==(const Site&, const Site&) = default;
  };
  class MemcachePart;

  /// Call it once for each key of a request: it counts.
  Site locate(std::string_view key);
  Levels levels_at(const Site& site) const;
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
           versioned_->take(call, request, terms, replicas_);
  }
  void send_home(call::Call& call, const redis::Request& request);
  /// Whom to ask at `site`, in replicas_. True: only the first one, who can be asked.
  bool choose(const Site& site, const Quorum::Terms& terms);
  /// Sends a page of HSCAN, SSCAN or ZSCAN to replicas_, or to the one that issued its cursor.
  void send_scan(call::Call& call, const redis::Request& request, const Quorum::Terms& terms);
  /// Sends a write whose effect the store chooses to replicas_, which are several.
  void send_nondeterministic(call::Call& call, const redis::Request& request,
                             const Quorum::Terms& terms);

  // PopQueueHome
  /// One that is free, and counts as live from now on.
  RingCall& take_ring_call() override;
  void dispatch(call::Call& call, const redis::Request& request,
                const LevelOverride& wanted) override;

  // RingCallHome
  call::CallPool& calls() override { return calls_; }
  RingNodes& nodes() override { return nodes_; }
  PendingReads& pending_reads() override { return *pending_reads_; }
  const ScanCursors& scan_cursors() const override { return cursors_; }
  void on_over(RingCall& call, const Quorum* quorum) override;

  call::CallPool& calls_;
  RingView view_;
  const RequestPlanner& planner_;
  RingNodes& nodes_;
  Levels levels_;
  const ClientLevels* client_levels_ = nullptr;
  VersionedPath* versioned_ = nullptr;
  RingCounts counts_;
  BucketTypes buckets_;
  std::shared_ptr<const Ring> shadow_;
  ScanCursors cursors_{view_.ring(), ScanCursors::Form::Tagged};
  std::shared_ptr<PendingReads> pending_reads_ = std::make_shared<PendingReads>();
  std::vector<std::unique_ptr<RingCall>> all_;  // As many as were ever at work at a time.
  std::vector<RingCall*> free_;
  std::size_t live_ = 0;
  CasQueue cas_queue_{calls_, [this]() -> RingCall& { return take_ring_call(); }};
  PopQueue pop_queue_{*this, calls_};
  // Of the request that is being sent.
  redis::KeyPlaces keys_;
  std::vector<Site> sites_;       // Beside keys_.
  std::vector<Site> part_sites_;  // The different ones of sites_, if the request is divided.
  std::vector<std::uint32_t> part_of_key_;  // Beside keys_: an index into part_sites_.
  std::vector<Replica> replicas_;
};

}  // namespace kvferry::ring
