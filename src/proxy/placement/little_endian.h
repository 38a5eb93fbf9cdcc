// These functions read little-endian words from a key, so that hashes are the same on every CPU.
// The caller must ensure that the bytes exist.
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>

namespace kvferry::placement {

inline std::uint16_t load_little16(const char* bytes) noexcept {
  std::uint16_t word = 0;
  std::memcpy(&word, bytes, sizeof word);
  if constexpr (std::endian::native == std::endian::big) {
    word = __builtin_bswap16(word);
  }
  return word;
}

inline std::uint32_t load_little32(const char* bytes) noexcept {
  std::uint32_t word = 0;
  std::memcpy(&word, bytes, sizeof word);
  if constexpr (std::endian::native == std::endian::big) {
    word = __builtin_bswap32(word);
  }
  return word;
}

inline std::uint64_t load_little64(const char* bytes) noexcept {
  return load_little32(bytes) | (std::uint64_t{load_little32(bytes + 4)} << 32);
}

/// Reads 0 to 3 bytes as one little-endian number.
inline std::uint32_t load_little_tail(const char* bytes, std::size_t size) noexcept {
  std::uint32_t word = 0;
  for (std::size_t at = size; at > 0; --at) {
    word = (word << 8) | static_cast<unsigned char>(bytes[at - 1]);
  }
  return word;
}

}  // namespace kvferry::placement
