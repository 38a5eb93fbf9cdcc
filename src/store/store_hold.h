// StoreHold: the items of some keys for one thread alone: what it does with the store meanwhile
// happens at one moment to all others, who wait.
//
// The holder uses the store as always, and touches no shard that is not in its set. Shards are
// locked in one order, so holders do not wait for each other in a circle. A nested hold must name
// only shards of the outer one, and then has no effect.
// Threads: made, used and ended by one thread, within one piece of work.
#pragma once

#include <bitset>
#include <cstddef>

#include "store/key.h"

namespace kvferry::store {

class Store;

inline constexpr std::size_t kShardsMax = 256;

/// Shards of a store, by the keys in them.
class ShardSet {
 public:
  void add(const Key& key) noexcept { bits_.set(key.shard_bits() % kShardsMax); }
  void add_all() noexcept { bits_.set(); }

 private:
  friend class StoreHold;
  std::bitset<kShardsMax> bits_;  // As if there were kShardsMax of them.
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
