// These hashes read a key in words: MurmurHash2, MurmurHash3, Hsieh's SuperFastHash and Jenkins'
// lookup3. They use the seeds of twemproxy and Dynomite.
#pragma once

#include <cstdint>
#include <string_view>

#include "proxy/placement/hash_bytewise.h"
#include "proxy/placement/little_endian.h"

namespace kvferry::placement {

/// MurmurHash2 with twemproxy's seed. It is inline because many pools use it for every request.
inline std::uint32_t hash_murmur(std::string_view key) noexcept {
  constexpr std::uint32_t kMultiplier = 0x5bd1e995U;
  const auto size = static_cast<std::uint32_t>(key.size());
  std::uint32_t hash = (0xdeadbeefU * size) ^ size;

  const char* bytes = key.data();
  std::size_t left = key.size();
  for (; left >= 4; left -= 4, bytes += 4) {
    std::uint32_t word = load_little32(bytes) * kMultiplier;
    word ^= word >> 24;
    hash = (hash * kMultiplier) ^ (word * kMultiplier);
  }
  if (left > 0) {
    hash = (hash ^ load_little_tail(bytes, left)) * kMultiplier;
  }

  hash ^= hash >> 13;
  hash *= kMultiplier;
  hash ^= hash >> 15;
  return hash;
}

/// The seed of Dynomite's rewrite for all forms of MurmurHash3.
inline constexpr std::uint32_t kMurmur3Seed = 0xc0a1e5ceU;

/// Returns the first two words of MurmurHash3 x86_128, with the first in the low half.
std::uint64_t hash_murmur3_pair(std::string_view key) noexcept;

/// Returns the first word of MurmurHash3 x86_128.
inline std::uint32_t hash_murmur3(std::string_view key) noexcept {
  return static_cast<std::uint32_t>(hash_murmur3_pair(key));
}

/// SuperFastHash with seed 0. `sign` applies only to the last byte of a three-byte tail.
std::uint32_t hash_hsieh(std::string_view key, ByteSign sign = ByteSign::Signed) noexcept;

/// Returns the result `c` of lookup3's hashlittle() with seed 13.
std::uint32_t hash_jenkins(std::string_view key) noexcept;

}  // namespace kvferry::placement
