// These pure functions encode and decode the base64 keys of the meta flag b, without allocating.
// They use the alphabet with '+' and '/', and pad to groups of four.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string_view>

#include "core/protocol/memcache/request.h"

namespace kvferry::memcache {

inline constexpr std::size_t encoded_base64_bytes(std::size_t plain_bytes) noexcept {
  return (plain_bytes + 2) / 3 * 4;
}

/// Every decoded key fits into this size. Only binary clients reach it, because the limit of 250
/// bytes applies to the encoded key of a text client.
inline constexpr std::size_t kDecodedKeyBytesMax = kKeyBytesMax;

/// Decodes `encoded` into `out` and returns the result. Returns nothing if the input is empty, is
/// not base64, or does not fit. Like memcached, it ignores the bits that padding leaves over.
std::optional<std::string_view> decode_base64_key(std::string_view encoded,
                                                  std::span<char> out) noexcept;

/// Encodes `plain` into `out` and returns the result, which is empty if it does not fit.
std::string_view encode_base64_key(std::string_view plain, std::span<char> out) noexcept;

}  // namespace kvferry::memcache
