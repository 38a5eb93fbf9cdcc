// RecordIndex: lists the store's records, and keeps the digests that anti-entropy compares.
// A record is a key with its version, a segment is a group of keys by hash, and a partner is
// another node that holds replicas of this node's keys.
//
// For each partner there is one digest per segment: the XOR of a hash of every record that both
// nodes own. A write updates the digests, and every listing recomputes those of its segment.
//
// Threads: Only the engine's thread uses this code.
// Lifetime: NodeContext owns it. The vector that a Listed callback receives is valid only during
// the call.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/base/callback.h"
#include "ring/engine/state/layout.h"
#include "ring/model/audit.h"
#include "ring/model/store.h"

namespace kvferry::convergence {

class LocalState;
struct NodeRuntime;

/// Background jobs list the keys of this many segments (hash buckets of keys) in one step, or of
/// more segments if those hold few keys.
inline constexpr std::uint32_t kSegmentsPerStep = 64;
inline constexpr std::uint32_t kSegmentsPerStepMax = 1024;
inline constexpr std::uint32_t kRecordsPerStep = 256;

class RecordIndex {
 public:
  /// A callback that receives the listed keys with their versions, or null if the store has failed.
  using Listed = base::Callback<void(std::vector<Record>*)>;

  RecordIndex(NodeRuntime& node, const LocalState& state);

  /// Computes the digests and counts of a store that has just opened, by listing all its keys and
  /// versions in the background.
  void rebuild(bool may_have_records);
  /// Recomputes the anti-entropy digests after the ranges have changed. That runs in the
  /// background, unless the store is empty.
  void follow_layout();
  bool is_valid() const noexcept;
  bool is_certainly_empty() const noexcept { return is_valid() && count_ == 0; }
  std::uint64_t count() const noexcept {
    return count_ < 0 ? 0 : static_cast<std::uint64_t>(count_);
  }
  std::uint32_t segment_count() const noexcept {
    return static_cast<std::uint32_t>(counts_.size());
  }

  /// Updates the digests and counts for a key whose version has changed. The callback of every
  /// store operation that changes a version must call it.
  void note(std::string_view key, Version before, Version after);

  /// Whether the key certainly has neither a version nor a tombstone. The caller must hold the
  /// key's lock.
  bool lacks(const std::string& key) const;
  /// Whether the key's version is certainly below `stamp`. The caller holds the key's lock.
  bool is_below(const std::string& key, const Stamp& stamp) const;
  /// Whether the key may have a write that bypassed the replicated log, with a version timestamp of
  /// `time` or later. REQUIRES: is_valid().
  bool may_be_unordered(std::string_view key, std::uint64_t time) const {
    KVF_AUDIT(is_valid());
    return latest_unordered_ >= time &&
           latest_unordered_by_group_.at(hash_bytes(key) % kStampGroups) >= time;
  }
  /// Returns the time of the latest version in the store that was written outside the logs.
  std::uint64_t latest_unordered() const noexcept { return latest_unordered_; }
  /// Returns an upper limit for the times of all versions in the store. REQUIRES: is_valid().
  std::uint64_t latest() const;

  /// Lists the keys and versions in `segments`. `done` never runs before this returns.
  void list(std::span<const std::uint16_t> segments, Listed done);
  /// Lists up to `count` segments from `first` on.
  void list_from(std::uint32_t first, std::uint32_t count, Listed done);
  /// Returns how many segments (hash buckets of keys) a background pass over the store should list
  /// in its next step, which begins at the segment `first`. The fewer keys the preceding segments
  /// held, the larger the step. Each step may wait for an fsync, so a small store should need fewer
  /// steps than a large one.
  std::uint32_t step_at(std::uint32_t first) const;

  /// Returns the digests of the children of `nodes` in the anti-entropy tree that this node shares
  /// with `peer`. The result is empty if the two nodes share no keys.
  std::vector<std::uint64_t> children(NodeId peer, unsigned depth,
                                      std::span<const std::uint16_t> nodes);

 private:
  /// A listing of keys that the store is still working on, with the writes that the listed segments
  /// have received meanwhile.
  struct OpenListing {
    /// The segments that are being listed, in ascending order.
    std::vector<std::uint16_t> segments{};
    std::map<std::string, Version, std::less<>> written{};
  };

  /// The index keeps the latest write time for each of this many groups of keys. With more groups,
  /// it is rarer that a recent write of another key makes is_below() return false.
  static constexpr std::size_t kStampGroups = 2048;

  /// Up to this many updates of digests are buffered, and then applied in one loop. The digests are
  /// rarely in the CPU's cache, and the cache misses of one loop overlap.
  static constexpr std::size_t kTogglesPendingMax = 256;

  struct Toggle {
    std::uint64_t* digest = nullptr;
    std::uint64_t hash = 0;
  };

  Version unless_flushed(std::string_view key, const Version& version) const;
  void apply_toggles();
  void raise_latest(std::uint64_t key_hash, const Version& version);
  /// Estimates the number of keys in kSegmentsPerStep segments, from the segments just before
  /// `first`. The result is never 0.
  std::uint32_t records_before(std::uint32_t first) const;
  void rebuild_from(std::uint32_t first, std::uint64_t rebuild);
  void finish_listing(const OpenListing& listing, std::vector<Record>& records);
  void toggle(std::uint32_t segment, std::string_view key, std::uint64_t hash);

  NodeRuntime& node_;
  const LocalState& state_;
  std::shared_ptr<const Layout> layout_;
  std::map<NodeId, std::vector<std::uint64_t>> digests_;
  std::vector<std::vector<std::uint64_t*>> digests_by_range_;
  /// Buffered updates of the digests. They are applied before any digest is read.
  std::vector<Toggle> toggles_;
  /// The number of keys with a version in each segment. A count may be negative during a rebuild.
  std::vector<std::int32_t> counts_;
  std::int64_t count_ = 0;
  /// For each group of keys, an upper limit for the times of the keys' versions. It never
  /// decreases.
  std::array<std::uint64_t, kStampGroups> latest_{};
  std::array<std::uint64_t, kStampGroups> latest_unordered_by_group_{};
  std::uint64_t latest_unordered_ = 0;
  std::list<OpenListing> listings_;
  /// Counts the rebuilds, so that a rebuild stops when a later one has begun.
  std::uint64_t rebuild_ = 0;
  bool is_built_ = false;
  /// `counts_` is reliable, so a listing may skip the segments whose count is 0.
  bool are_counts_exact_ = false;
};

}  // namespace kvferry::convergence
