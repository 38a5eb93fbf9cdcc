// QuorumPath sends a request to the replicas of its keys and compares their replies, as Dynomite
// does. The keys carry no versions, and nothing is repaired. The caller has chosen the consistency
// level and found the keys' owner group, which is the set of nodes that hold the keys, one in each
// rack.
//
// Lifetime: A path serves one ring with one numbering of its nodes, and must live until is_idle().
// Threads: Only one worker thread uses a path.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "core/base/object_pool.h"
#include "core/call/call.h"
#include "ring/dynomite/cas_queue.h"
#include "ring/dynomite/pending_reads.h"
#include "ring/dynomite/pop_queue.h"
#include "ring/dynomite/ring_call.h"
#include "ring/dynomite/ring_nodes.h"
#include "ring/dynomite/ring_view.h"
#include "ring/dynomite/scan_cursors.h"

namespace kvferry::ring {

struct RingCounts {
  /// Reads routed to replicas. If a request is split by key, each part counts.
  std::uint64_t reads = 0;
  std::uint64_t writes = 0;
  std::uint64_t reads_not_agreed = 0;  // Reads whose replicas reached no quorum.
  std::uint64_t writes_not_agreed = 0;
  /// Replies whose value differed from the answer that the client got.
  std::uint64_t divergent_replies = 0;
  /// Writes that a replica is believed to lack, counted once per replica.
  std::uint64_t missed_writes = 0;
  /// Keys that would have other owners under the distribution that NodeConfig::shadow_distribution
  /// names.
  std::uint64_t shadow_disagreements = 0;
};

/// Receives the requests that QuorumPath::hold() has kept waiting.
class ReleasedTarget {
 public:
  virtual void send_released(call::Call& call, const redis::Request& request,
                             const LevelOverride& wanted) = 0;

 protected:
  ~ReleasedTarget() = default;
};

class QuorumPath final : private RingCallHome, private PopQueueHome {
 public:
  /// All references must outlive the path, which counts the outcomes of its requests in `counts`.
  QuorumPath(call::CallPool& calls, RingView view, RingNodes& nodes, RingCounts& counts,
             ReleasedTarget& released);
  QuorumPath(const QuorumPath&) = delete;
  QuorumPath& operator=(const QuorumPath&) = delete;
  virtual ~QuorumPath();

  const Ring& ring() const noexcept { return view_.ring(); }

  /// Chooses the replicas of owner group `group` for the next send(), and returns them, nearest
  /// first. `replicas_max` is the `n_val` setting that limits their number, or 0 for no limit. Any
  /// other call of this object invalidates the choice.
  std::span<const Replica> choose(std::uint32_t group, std::uint32_t replicas_max, bool is_write);
  void send(call::Call& call, const redis::Request& request, const Quorum::Options& options);
  /// Sends a memcached `request`, which must have one key, to the replicas from choose().
  void send(call::Call& call, const memcache::Request& request, const Quorum::Options& options);

  /// The next three functions send a request without keys. If `skips_own` is set, other nodes stand
  /// in for this node's store, unless the ring has no other node.
  ///
  /// Sends a request to this node's store alone.
  void send_home(call::Call& call, const redis::Request& request, bool skips_own);
  /// Sends a request to all nodes. The client gets the reply of this node's store.
  void send_to_all(call::Call& call, const redis::Request& request, bool awaits_all,
                   bool skips_own);
  /// Sends a request to each node that is up, and merges the replies by the command's own rule.
  void send_to_each(call::Call& call, const redis::Request& request, bool skips_own);

  /// While a client's SPOP is picking members, must_hold() is true for that client's later
  /// requests. The caller must then pass them to hold(), which sends them afterwards (pop_queue.h).
  bool must_hold(const call::Call& call) const { return pop_queue_.must_hold(call); }
  void hold(call::Call& call, const redis::Request& request, const LevelOverride& wanted) {
    pop_queue_.hold(call, request, wanted);
  }

  /// Sets whether scan cursors name the replica that issued them. Call it before the first request.
  void set_cursor_form(ScanCursors::Form form) noexcept { cursors_ = {view_.ring(), form}; }
  /// Shares the table of unanswered reads with `previous`, which served the same clients before the
  /// ring changed. A write sent through this object then keeps the client's earlier read on
  /// `previous` from being retried on another replica, where the read could see that later write.
  /// Call this function before the first request.
  void share_pending_reads(const QuorumPath& previous) { pending_reads_ = previous.pending_reads_; }

  /// Whether no RingCall is in progress.
  bool is_idle() const noexcept { return live_ == 0; }

 private:
  /// Fills replicas_ with all nodes. The first is the one whose reply the client should get.
  void choose_all(bool is_write, bool skips_own);
  /// Whether the request can go straight to the first of replicas_, without a RingCall. That
  /// replica must be available, and the request must be unable to need a second replica.
  bool passes_through(const Quorum::Options& options) const;
  /// Sends a request to replicas_ or, if `is_alone`, only to the first of them.
  void send_to_replicas(call::Call& call, const redis::Request& request,
                        const Quorum::Options& options, bool is_alone);
  /// Sends HSCAN, SSCAN or ZSCAN. A first page goes to replicas_, and a later page goes to the
  /// replica that issued the cursor.
  void send_scan(call::Call& call, const redis::Request& request, const Quorum::Options& options);
  /// Sends or refuses a write whose effect each store would choose for itself, such as SPOP.
  /// replicas_ must have more than one entry.
  void send_nondeterministic(call::Call& call, const redis::Request& request,
                             const Quorum::Options& options);

  // These overrides implement PopQueueHome.
  /// Returns a free RingCall, which keeps is_idle() false until on_over() takes it back.
  RingCall& take_ring_call() override;
  void dispatch(call::Call& call, const redis::Request& request,
                const LevelOverride& wanted) override {
    released_.send_released(call, request, wanted);
  }

  // These overrides implement RingCallHome.
  call::CallPool& calls() override { return calls_; }
  RingNodes& nodes() override { return nodes_; }
  PendingReads& pending_reads() override { return *pending_reads_; }
  const ScanCursors& scan_cursors() const override { return cursors_; }
  std::size_t& lingering_bytes() override { return lingering_bytes_; }
  void on_over(RingCall& call, const Quorum* quorum) override;

  call::CallPool& calls_;
  RingView view_;
  RingNodes& nodes_;
  RingCounts& counts_;
  ReleasedTarget& released_;
  ScanCursors cursors_{view_.ring(), ScanCursors::Form::Tagged};
  std::shared_ptr<PendingReads> pending_reads_ = std::make_shared<PendingReads>();
  base::ObjectPool<RingCall> ring_calls_;
  std::size_t live_ = 0;
  std::size_t lingering_bytes_ = 0;
  CasQueue cas_queue_{calls_, [this]() -> RingCall& { return take_ring_call(); }};
  PopQueue pop_queue_{*this, calls_};
  std::vector<Replica> replicas_;  // The replicas of the request that is being sent.
};

}  // namespace kvferry::ring
