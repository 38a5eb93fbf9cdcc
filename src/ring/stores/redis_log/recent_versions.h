// RecentVersions: the versions that a leader has last given or read, so that a busy key's record
// need not be read for each batch.
//
// Each key has one place, and a newer key takes it over. Whatever else changes a record must call
// forget() or clear().
//
// Threads: that of the engine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "ring/model/version.h"

namespace kvferry::convergence {

inline constexpr std::size_t kRecentVersionsMax = 8'192;
inline constexpr std::size_t kRecentKeyBytesMax = 256;

class RecentVersions {
 public:
  /// `hash` is always hash_bytes() of the key. The result is null or valid until the next change.
  const Version* find(std::string_view key, std::uint64_t hash) const noexcept {
    const Place* const place = places_.empty() ? nullptr : &places_[hash % kRecentVersionsMax];
    return place != nullptr && place->era == era_ && place->hash == hash && place->key == key
               ? &place->version
               : nullptr;
  }
  void put(std::string_view key, std::uint64_t hash, const Version& version) {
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
