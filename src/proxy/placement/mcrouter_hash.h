// These functions split a key and place it as mcrouter does.
//
//   /region/cluster/user:42|#|avatar
//   ^routing prefix ^routing key, which ends at the hash stop
//
// Source:   mcrouter at commit 9d7f4342, bit for bit.
// Lifetime: Returned views point into the key.
// Threads:  any. The functions have no shared state and never allocate.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace kvferry::placement {

inline constexpr std::size_t kSaltBytesMax = 250;

/// Returns the routing prefix of `key` with its three slashes, or an empty text.
constexpr std::string_view routing_prefix_of(std::string_view key) noexcept {
  if (!key.starts_with('/')) [[likely]] {
    return {};
  }
  const std::size_t second = key.find('/', 1);
  const std::size_t third = second == std::string_view::npos ? second : key.find('/', second + 1);
  return third == std::string_view::npos ? std::string_view() : key.substr(0, third + 1);
}

constexpr std::string_view before_hash_stop(std::string_view key) noexcept {
  return key.substr(0, key.find("|#|"));
}

/// Returns the part of `key` between its routing prefix and its hash stop.
constexpr std::string_view routing_key_of(std::string_view key) noexcept {
  return before_hash_stop(key.substr(routing_prefix_of(key).size()));
}

// Each of these returns the bucket of `key` followed by `salt`. There must be 1 to 2^23 buckets.

/// A new last bucket takes keys from all others, and no other key moves.
std::uint32_t ch3_bucket(std::string_view key, std::string_view salt, std::uint32_t count) noexcept;
/// A bucket keeps the share of its keys that its weight, from 0 to 1, gives. The others are placed
/// again.
std::uint32_t weighted_ch3_bucket(std::string_view key, std::string_view salt,
                                  std::span<const double> weights) noexcept;
std::uint32_t crc32_bucket(std::string_view key, std::string_view salt,
                           std::uint32_t count) noexcept;

}  // namespace kvferry::placement
