// A key with its hash, which is computed once per operation.
//
// Lifetime: A Key only views its bytes, which must outlive it. It does not check their length.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "core/base/store_keys.h"

namespace kvferry::store {

/// One database, or with nothing all of them.
using DatabaseChoice = std::optional<std::uint32_t>;

/// Bits 0 to 31 of the hash select the index bucket, 32 to 47 give the tag, and 48 to 63 the shard.
std::uint64_t hash_of(std::string_view key) noexcept;

/// The flash file has one byte for the length of a name, which must not be 0.
constexpr bool fits_flash(std::string_view name) noexcept {
  return !name.empty() && name.size() <= base::kShortKeyBytesMax;
}

struct Key {
  Key() = default;
  explicit Key(std::string_view key_bytes) noexcept : bytes(key_bytes), hash(hash_of(key_bytes)) {}

  std::uint64_t tag() const noexcept { return (hash >> 32) & 0xffff; }
  std::size_t shard_bits() const noexcept { return static_cast<std::size_t>(hash >> 48); }

  std::string_view bytes;  // The name, of at most base::kStoreNameBytesMax.
  std::uint64_t hash = 0;
};

}  // namespace kvferry::store
