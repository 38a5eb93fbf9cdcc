// The names under which a ring and the embedded stores keep the keys of numbered databases.
//
// A key of database 0 is its own name. The name of any other key is kDatabaseMark, the database's
// number (2 bytes, big-endian) and the key. Commands always contain plain keys.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace kvferry::base {

/// A client's key must not begin with these bytes.
inline constexpr std::string_view kDatabaseMark = "\xfe\xc1kvf\x9d\xf7\xc0\xb3\xff";
inline constexpr std::size_t kDatabasePrefixBytes = kDatabaseMark.size() + 2;
inline constexpr std::uint32_t kDatabaseNumberMax = 0xffff;

constexpr bool has_database(std::string_view name) noexcept {
  return name.size() >= kDatabasePrefixBytes && name.front() == kDatabaseMark.front() &&
         name.starts_with(kDatabaseMark);
}

constexpr std::uint32_t database_of(std::string_view name) noexcept {
  if (!has_database(name)) {
    return 0;
  }
  const std::uint32_t high = static_cast<unsigned char>(name[kDatabaseMark.size()]);
  return (high << 8U) | static_cast<unsigned char>(name[kDatabaseMark.size() + 1]);
}

constexpr std::string_view plain_key_of(std::string_view name) noexcept {
  return has_database(name) ? name.substr(kDatabasePrefixBytes) : name;
}

inline void append_key_name(std::string& out, std::uint32_t database, std::string_view key) {
  if (database != 0) {
    out += kDatabaseMark;
    out += static_cast<char>(database >> 8U);
    out += static_cast<char>(database & 0xffU);
  }
  out += key;
}

inline std::string key_name(std::uint32_t database, std::string_view key) {
  std::string name;
  append_key_name(name, database, key);
  return name;
}

/// Replaces each of `keys` by its name, which lies in `buffer` unless the database is 0.
inline void name_keys(std::uint32_t database, std::span<std::string_view> keys,
                      std::string& buffer) {
  if (database == 0) {
    return;
  }
  buffer.clear();
  for (const std::string_view key : keys) {
    append_key_name(buffer, database, key);
  }
  std::string_view rest = buffer;
  for (std::string_view& key : keys) {
    key = rest.substr(0, kDatabasePrefixBytes + key.size());
    rest.remove_prefix(key.size());
  }
}

}  // namespace kvferry::base
