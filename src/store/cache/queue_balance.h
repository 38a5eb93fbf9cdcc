// QueueBalance divides a shard's memory between new items (Small) and items that were used (Main).
//
// Each queue has a ghost of the keys that it has evicted last. A key that returns from a ghost
// would have been a hit if that queue had been a little larger. The two ghosts are equally long, so
// their hits show which queue makes better use of more memory, and each hit moves the border. ARC
// (Megiddo and Modha, FAST 2003) adapts in a similar way. bench/hit_ratio_bench.cc measures this.
//
// Threads: the caller holds the shard's lock.
#pragma once

#include <algorithm>
#include <cstddef>

#include "store/cache/ghost.h"
#include "store/cache/key.h"
#include "store/cache/segment.h"

namespace kvferry::store {

class QueueBalance {
 public:
  explicit QueueBalance(std::size_t memory_bytes)
      : small_(memory_bytes / kBytesPerGhost), main_(memory_bytes / kBytesPerGhost) {}

  /// Eviction shrinks Small down to this share of the memory, and then turns to Main.
  double small_share() const noexcept { return small_share_; }
  std::size_t size_bytes() const noexcept { return small_.size_bytes() + main_.size_bytes(); }

  /// `share` is the evicted item's size as a share of the memory, and `items` counts the shard's.
  void on_evicted(const Key& key, QueueName from, double share, std::size_t items) noexcept {
    if (items > 2 * items_ || 2 * items < items_) [[unlikely]] {
      items_ = items;
      small_.set_length(items / kItemsPerGhost);
      main_.set_length(items / kItemsPerGhost);
    }
    (from == QueueName::Small ? small_ : main_).add(key);
    grow(from, share * kGrowthPerEviction);
  }
  /// Returns whether the new `key` was evicted recently, and learns from that.
  bool on_stored(const Key& key) noexcept {
    if (items_ == 0) {
      return false;
    }
    const bool was_small = small_.take(key);
    if (!was_small && !main_.take(key)) {
      return false;
    }
    grow(was_small ? QueueName::Small : QueueName::Main,
         kGrowthPerReturn / static_cast<double>(items_));
    return true;
  }

 private:
  /// Each ghost has an entry for this many items, but at most one for this many bytes of memory. A
  /// longer ghost would count keys that no small change of the border could have kept.
  static constexpr std::size_t kItemsPerGhost = 3;
  static constexpr std::size_t kBytesPerGhost = 512;
  /// A returning key enlarges its queue by this many items. A larger step follows a change of the
  /// traffic sooner, but also follows noise.
  static constexpr double kGrowthPerReturn = 3;
  /// An eviction enlarges its queue by this part of the item. The other queue therefore gives up
  /// its unused items in the end, even if no key ever returns.
  static constexpr double kGrowthPerEviction = 1.0 / 64;
  static constexpr double kShareMin = 0.05;
  static constexpr double kSmallShareAtFirst = 1.0 / 3;

  void grow(QueueName queue, double share) noexcept {
    small_share_ = queue == QueueName::Small ? std::min(small_share_ + share, 1 - kShareMin)
                                             : std::max(small_share_ - share, kShareMin);
  }

  Ghost small_;
  Ghost main_;
  std::size_t items_ = 0;  // Within a factor of two, or 0 before the first eviction.
  double small_share_ = kSmallShareAtFirst;
};

}  // namespace kvferry::store
