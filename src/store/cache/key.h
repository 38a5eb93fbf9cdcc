// A key with its hash, which is computed once per operation.
//
// Lifetime: A Key only views its bytes, which must outlive it. It does not check their length.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace kvferry::store {

inline constexpr std::size_t kKeyBytesMax = 250;

/// Bits 0 to 31 of the hash select the index bucket, 32 to 47 give the tag, and 48 to 63 the shard.
std::uint64_t hash_of(std::string_view key) noexcept;

struct Key {
  Key() = default;
  explicit Key(std::string_view key_bytes) noexcept : bytes(key_bytes), hash(hash_of(key_bytes)) {}

  std::uint64_t tag() const noexcept { return (hash >> 32) & 0xffff; }
  std::size_t shard_bits() const noexcept { return static_cast<std::size_t>(hash >> 48); }

  std::string_view bytes;  // At most kKeyBytesMax, at least 1.
  std::uint64_t hash = 0;
};

}  // namespace kvferry::store
