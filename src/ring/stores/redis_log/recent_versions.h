// RecentVersions: a cache of the versions that a leader has last written or read, so that a hot
// key's version need not be read from Redis for each batch.
//
// The cache is direct-mapped: each key has one possible entry, and evicts the key that was there.
// Any other code that changes a stored version must call forget() or clear().
//
// Threads: Only the thread that runs the node's replication engine uses this code.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "ring/model/audit.h"
#include "ring/model/version.h"

namespace kvferry::convergence {

inline constexpr std::size_t kRecentVersionsMax = 8'192;
inline constexpr std::size_t kRecentKeyBytesMax = 256;

class RecentVersions {
 public:
  /// Returns the cached version of `key`, or null. The pointer is valid until the cache changes. In
  /// all functions of this class, `hash` must be hash_bytes(key).
  const Version* find(std::string_view key, std::uint64_t hash) const noexcept {
    KVF_AUDIT(hash == hash_bytes(key));
    const Place* const place = places_.empty() ? nullptr : &places_[hash % kRecentVersionsMax];
    return place != nullptr && place->era == era_ && place->hash == hash && place->key == key
               ? &place->version
               : nullptr;
  }
  void put(std::string_view key, std::uint64_t hash, const Version& version) {
    KVF_AUDIT(hash == hash_bytes(key));
    if (key.size() <= kRecentKeyBytesMax) {
      places_.resize(kRecentVersionsMax);
      Place& place = places_[hash % kRecentVersionsMax];
      place.key = key;
      place.hash = hash;
      place.era = era_;
      place.version = version;
    }
  }
  void forget(std::uint64_t hash) noexcept {
    if (!places_.empty() && places_[hash % kRecentVersionsMax].hash == hash) {
      places_[hash % kRecentVersionsMax].era = 0;
    }
  }
  void clear() noexcept { ++era_; }

 private:
  struct Place {
    std::uint64_t hash = 0;
    std::uint64_t era = 0;
    Version version{};
    std::string key{};
  };

  std::vector<Place> places_;
  std::uint64_t era_ = 1;
};

}  // namespace kvferry::convergence
