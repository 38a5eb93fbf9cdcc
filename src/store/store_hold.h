// StoreHold locks a set of shards for one thread, so that several operations are atomic to all
// other threads.
//
// The holder uses the store as usual, but must not touch a shard outside its set. Shards are locked
// in a fixed order, so holders cannot deadlock. A nested hold must name only shards of the outer
// one, and then has no effect.
//
// Threads: one thread creates, uses and destroys it, without returning to its event loop.
#pragma once

#include <bitset>
#include <cstddef>

#include "store/key.h"

namespace kvferry::store {

class Store;

inline constexpr std::size_t kShardsMax = 256;

/// The set of shards that hold some keys.
class ShardSet {
 public:
  void add(const Key& key) noexcept { bits_.set(key.shard_bits() % kShardsMax); }
  void add_all() noexcept { bits_.set(); }

 private:
  friend class StoreHold;
  std::bitset<kShardsMax> bits_;  // Indexed as if the store had kShardsMax shards.
};

class StoreHold {
 public:
  StoreHold(Store& store, const ShardSet& shards);
  StoreHold(const StoreHold&) = delete;
  StoreHold& operator=(const StoreHold&) = delete;
  ~StoreHold();

 private:
  Store& store_;
  std::bitset<kShardsMax> held_;
};

}  // namespace kvferry::store
