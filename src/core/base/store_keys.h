// The keys and databases that the embedded stores hold. key_name.h describes their names.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "core/base/key_name.h"

namespace kvferry::base {

inline constexpr std::uint32_t kStoreDatabases = 16;
inline constexpr std::size_t kStoreKeyBytesMax = 4096;
inline constexpr std::size_t kStoreNameBytesMax = kDatabasePrefixBytes + kStoreKeyBytesMax;
inline constexpr std::size_t kShortKeyBytesMax = 250;

/// Whether `name` is a key of database 0 with 1 to 250 bytes. memcached clients see only those.
constexpr bool is_short_name(std::string_view name) noexcept {
  return !name.empty() && name.size() <= kShortKeyBytesMax && !has_database(name);
}

/// Returns a number below kStoreDatabases for any bytes.
constexpr std::uint32_t store_database_of(std::string_view name) noexcept {
  const std::uint32_t database = database_of(name);
  return database < kStoreDatabases ? database : 0;
}

constexpr bool is_store_name(std::string_view name) noexcept {
  return plain_key_of(name).size() <= kStoreKeyBytesMax && database_of(name) < kStoreDatabases;
}

inline constexpr std::string_view kLongKeyError = "ERR kvferry: a key has at most 4096 bytes";
inline constexpr std::string_view kNoDatabaseError = "ERR DB index is out of range";

/// Returns the error for a Redis client's key that the stores refuse, and otherwise "".
constexpr std::string_view store_key_refusal(std::string_view key) noexcept {
  if (has_database(key)) {
    return "ERR kvferry: the store reserves the first bytes of this key; choose another name";
  }
  return key.size() > kStoreKeyBytesMax ? kLongKeyError : std::string_view();
}

}  // namespace kvferry::base
