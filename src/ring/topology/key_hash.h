// From a key to its place on the ring, as Netflix Dynomite computes it.
//
// Most functions are those of twemproxy, which pools use (placement/key_hash.h). What differs is
// how bytes above 0x7f are read, so `fnv1a_64` of a ring and of a pool are two functions. murmur3
// and murmur3_x64_64 come from Dynomite's rewrite: the original knows the first by name, and then
// sends every key to the lowest token of each rack. Source:    observed on running nodes
// (tests/data/ring/tokens.csv). Lifetime:  returned views point into the key. Threads:   pure
// functions.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::ring {

enum class KeyHash : std::uint8_t {
  OneAtATime,
  Md5,
  Crc16,
  Crc32,
  Crc32a,
  Fnv1_64,
  Fnv1a_64,
  Fnv1_32,
  Fnv1a_32,
  Hsieh,
  Murmur,
  Jenkins,
  Murmur3,
  Murmur3X64,
};

/// The place of `key` among tokens.
std::uint32_t hash_for_tokens(KeyHash hash, std::string_view key) noexcept;

/// The place of `key` among slices of 2^64 numbers. Needs a hash that is_wide().
std::uint64_t hash_for_slices(KeyHash hash, std::string_view key) noexcept;

/// Whether the function gives 64 bits; the places of others would all be in the first slice.
constexpr bool is_wide(KeyHash hash) noexcept {
  return hash == KeyHash::Murmur3 || hash == KeyHash::Murmur3X64;
}

/// The largest place that keys can have among tokens.
constexpr std::uint32_t largest_place(KeyHash hash) noexcept {
  return hash == KeyHash::Crc32 ? 0x7fffU : 0xffffffffU;
}

}  // namespace kvferry::ring
