// StoreHold locks a set of shards for one thread, so that several operations are atomic to all
// other threads.
//
// The holder uses the store as usual, but must not touch a shard outside its set. Shards are locked
// in a fixed order, so holders cannot deadlock. A nested hold must name only shards of the outer
// one, and then has no effect.
//
// Threads: one thread creates, uses and destroys it, without returning to its event loop.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "store/cache/key.h"

namespace kvferry::store {

class Store;

inline constexpr std::size_t kShardsMax = 256;

/// The set of shards that hold some keys, numbered as if the store had kShardsMax shards.
class ShardSet {
 public:
  void add(const Key& key) noexcept { insert(key.shard_bits() % kShardsMax); }
  void add_all() noexcept { words_.fill(~std::uint64_t{0}); }

 private:
  friend class StoreHold;
  static constexpr std::size_t kWordBits = 64;

  void insert(std::size_t shard) noexcept {
    words_[shard / kWordBits] |= std::uint64_t{1} << (shard % kWordBits);
  }
  /// Visits the members in ascending order.
  template <typename Visit>
  void for_each(Visit visit) const {
    for (std::size_t i = 0; i < words_.size(); ++i) {
      for (std::uint64_t word = words_[i]; word != 0; word &= word - 1) {
        visit(i * kWordBits + static_cast<std::size_t>(std::countr_zero(word)));
      }
    }
  }

  std::array<std::uint64_t, kShardsMax / kWordBits> words_{};
};

class StoreHold {
 public:
  /// Holds all shards.
  /// Both constructors block until they have the locks. `store` must outlive the hold.
  explicit StoreHold(Store& store);
  StoreHold(Store& store, const ShardSet& shards);
  StoreHold(const StoreHold&) = delete;
  StoreHold& operator=(const StoreHold&) = delete;
  ~StoreHold();

 private:
  void hold(std::size_t shard);

  Store& store_;
  ShardSet held_;  // It has the store's own numbers, and omits the shards of an outer hold.
};

}  // namespace kvferry::store
