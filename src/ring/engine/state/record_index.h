// RecordIndex: lists the store's records, and keeps the digests that anti-entropy compares.
// A record is a key with its version, a segment is a group of keys by hash, and a partner is
// another node that holds replicas of this node's keys.
//
// For each partner there is one digest per segment: the XOR of a hash of every record that both
// nodes own. A write updates the digests, and every listing recomputes those of its segment.
//
// Threads: one.
// Lifetime: NodeContext owns it. The vector that a Listed callback receives is valid only during
// the
//           call.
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
#include "ring/model/store.h"

namespace kvferry::convergence {

class LocalState;
struct NodeRuntime;

/// Background jobs list this many segments in one step, or more if those hold few records.
inline constexpr std::uint32_t kSegmentsPerStep = 64;
inline constexpr std::uint32_t kSegmentsPerStepMax = 1024;
inline constexpr std::uint32_t kRecordsPerStep = 256;

class RecordIndex {
 public:
  /// Receives null if the store has failed.
  using Listed = base::Callback<void(std::vector<Record>*)>;

  RecordIndex(NodeRuntime& node, const LocalState& state);

  /// Reads all records of a store that has just opened, in the background.
  void rebuild(bool may_have_records);
  /// Recomputes the digests for a new layout, in the background unless there is no record.
  void follow_layout();
  bool is_valid() const noexcept;
  bool is_certainly_empty() const noexcept { return is_valid() && count_ == 0; }
  std::uint64_t count() const noexcept {
    return count_ < 0 ? 0 : static_cast<std::uint64_t>(count_);
  }
  std::uint32_t segment_count() const noexcept {
    return static_cast<std::uint32_t>(counts_.size());
  }

  /// Must be called from the callback of every store operation that has changed a record.
  void note(std::string_view key, Version before, Version after);

  /// Whether the key certainly has no record. The caller holds the key's lock.
  bool lacks(const std::string& key) const;
  /// Whether the key's version is certainly below `stamp`. The caller holds the key's lock.
  bool is_below(const std::string& key, const Stamp& stamp) const;
  /// Whether the key may have a version from `time` on that no log has given. REQUIRES: is_valid().
  bool may_be_unordered(std::string_view key, std::uint64_t time) const {
    return latest_unordered_ >= time &&
           latest_unordered_by_group_.at(hash_bytes(key) % kStampGroups) >= time;
  }
  /// The time of the highest such version.
  std::uint64_t latest_unordered() const noexcept { return latest_unordered_; }
  /// A time that no version exceeds. REQUIRES: is_valid().
  std::uint64_t latest() const;

  /// `done` never runs before this returns.
  void list(std::span<const std::uint16_t> segments, Listed done);
  /// Lists up to `count` segments from `first` on.
  void list_from(std::uint32_t first, std::uint32_t count, Listed done);
  /// Returns how many segments a job should list next, once it has listed those before `first`.
  /// Each step may wait for a sync, so a small store must not take as many steps as a large one.
  std::uint32_t step_at(std::uint32_t first) const;

  /// Returns the digests of the children of `nodes`, or nothing if `peer` is not a partner.
  std::vector<std::uint64_t> children(NodeId peer, unsigned depth,
                                      std::span<const std::uint16_t> nodes);

 private:
  /// A listing in progress, with the writes that its segments have received meanwhile.
  struct OpenListing {
    std::vector<std::uint16_t> segments{};  // In ascending order.
    std::map<std::string, Version, std::less<>> written{};
  };

  /// More groups make it rarer that a newer write of another key hides that a version is low.
  static constexpr std::size_t kStampGroups = 2048;

  /// Digests rarely are in the CPU's cache, and many misses in one loop overlap.
  static constexpr std::size_t kTogglesPendingMax = 256;

  struct Toggle {
    std::uint64_t* digest = nullptr;
    std::uint64_t hash = 0;
  };

  Version unless_flushed(std::string_view key, const Version& version) const;
  void apply_toggles();
  void raise_latest(std::uint64_t key_hash, const Version& version);
  /// Estimates the records in kSegmentsPerStep segments, from those before `first`. It is not 0.
  std::uint32_t records_before(std::uint32_t first) const;
  void rebuild_from(std::uint32_t first, std::uint64_t rebuild);
  void finish_listing(const OpenListing& listing, std::vector<Record>& records);
  void toggle(std::uint32_t segment, std::string_view key, std::uint64_t hash);

  NodeRuntime& node_;
  const LocalState& state_;
  std::shared_ptr<const Layout> layout_;
  std::map<NodeId, std::vector<std::uint64_t>> digests_;
  std::vector<std::vector<std::uint64_t*>> digests_by_range_;
  std::vector<Toggle> toggles_;       // They are applied before any digest is read.
  std::vector<std::int32_t> counts_;  // By segment. They may be negative during a rebuild.
  std::int64_t count_ = 0;
  /// For each group of keys, a time that no record's stamp exceeds. It never goes back.
  std::array<std::uint64_t, kStampGroups> latest_{};
  std::array<std::uint64_t, kStampGroups> latest_unordered_by_group_{};
  std::uint64_t latest_unordered_ = 0;
  std::list<OpenListing> listings_;
  std::uint64_t rebuild_ = 0;  // Identifies the latest rebuild.
  bool is_built_ = false;
  bool are_counts_exact_ = false;  // Empty segments need not be listed.
};

}  // namespace kvferry::convergence
