// These functions select the bytes of a key that are hashed, and hash them.
//
// Source: twemproxy 0.5.0 for its twelve hashes, bit for bit on x86-64, and memcached's built-in
// proxy for its key filters.
// Units: Xxh3 fills 64 bits, Atol is a signed 64-bit number, and other hashes are below 2^32.
// Lifetime: returned views point into the key.
// Threads: any. The functions have no shared state and never allocate.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "proxy/placement/placement_options.h"

namespace kvferry::placement {

inline constexpr std::uint32_t kSlotCount = 16384;  // Hash slots of a Redis cluster.

std::uint64_t hash_key(HashKind kind, std::string_view key) noexcept;

/// The hash slot of `key` in a Redis Cluster.
std::uint32_t cluster_slot(std::string_view key) noexcept;

/// The number of keys that hash_keys() takes.
inline constexpr std::size_t kHashLanes = 4;
using KeyLanes = std::array<std::string_view, kHashLanes>;

/// Whether hash_keys() implements `kind`.
constexpr bool has_lanes(HashKind kind) noexcept {
  return kind == HashKind::Fnv1a_64 || kind == HashKind::Fnv1a_32;
}

/// Returns hash_key() of each key. FNV waits for one multiplication per byte, so interleaving
/// several keys takes about as long as hashing one. Requires has_lanes(kind).
std::array<std::uint32_t, kHashLanes> hash_keys(HashKind kind, const KeyLanes& keys) noexcept;

/// Returns the 64-bit XXH3 with `seed`. hash_key() uses seed 0.
std::uint64_t hash_xxh3(std::string_view key, std::uint64_t seed) noexcept;

/// Applies twemproxy's rule for `hash_tag`, which is empty or two bytes such as "{}". Returns the
/// bytes between the first '{' and the next '}', or the whole key if they are missing or empty.
std::string_view hashed_part(std::string_view key, std::string_view hash_tag) noexcept;

/// Applies any key filter. MemcachedTags is like HashTag, except that an empty tag hashes the empty
/// string. MemcachedStop returns the bytes before the first `conf`.
std::string_view hashed_part(std::string_view key, KeyFilter filter,
                             std::string_view conf) noexcept;

/// Returns the name of `kind` in configuration files, such as "fnv1a_64".
std::string_view name_of(HashKind kind) noexcept;

}  // namespace kvferry::placement
