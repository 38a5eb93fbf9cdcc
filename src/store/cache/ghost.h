// A Ghost keeps fingerprints of the keys that a queue has evicted recently.
//
// The table is direct-mapped: a new fingerprint overwrites an old one, so entries are forgotten at
// about the rate of evictions. A false match only wastes a place in the main queue.
//
// Threads: the caller holds the shard's lock.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "store/cache/key.h"

namespace kvferry::store {

class Ghost {
 public:
  /// `places` is the number of fingerprints that the table can hold.
  explicit Ghost(std::size_t places) : prints_(std::max<std::size_t>(places, 1)) {}

  /// Uses only this many places, and so forgets sooner. A change also forgets the present keys.
  void set_length(std::size_t places) noexcept {
    length_ = std::clamp<std::size_t>(places, 1, prints_.size());
  }
  void add(const Key& key) noexcept { place_of(key) = print_of(key); }
  /// Returns whether `key` was evicted recently, and forgets it.
  bool take(const Key& key) noexcept {
    std::uint16_t& place = place_of(key);
    if (place != print_of(key)) {
      return false;
    }
    place = 0;
    return true;
  }
  std::size_t size_bytes() const noexcept { return prints_.size() * sizeof(prints_[0]); }

 private:
  /// Never 0, which marks an empty place.
  static std::uint16_t print_of(const Key& key) noexcept {
    return static_cast<std::uint16_t>(key.hash >> 32) | 1;
  }
  /// Uses bits of the hash that are not in the fingerprint.
  std::uint16_t& place_of(const Key& key) noexcept {
    const std::uint64_t low = key.hash & 0xffffffff;
    return prints_[static_cast<std::size_t>(low * length_ >> 32)];
  }

  std::vector<std::uint16_t> prints_;
  std::size_t length_ = prints_.size();
};

}  // namespace kvferry::store
