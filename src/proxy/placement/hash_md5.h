// This is MD5 (RFC 1321) for placing keys and ring points as other proxies do. It must not be used
// for security. It uses libmd, because OpenSSL allocates a context for each digest.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace kvferry::placement {

/// The digest as four words; word n is made of digest bytes 4n to 4n + 3, little-endian.
using Md5Words = std::array<std::uint32_t, 4>;

Md5Words md5_words(std::string_view text) noexcept;

/// Returns the first word of the digest, which is the key hash `md5`.
inline std::uint32_t hash_md5(std::string_view key) noexcept {
  return md5_words(key)[0];
}

}  // namespace kvferry::placement
