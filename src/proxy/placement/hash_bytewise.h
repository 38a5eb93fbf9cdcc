// These hashes read a key byte by byte: the FNV family and Jenkins' one-at-a-time.
//
// twemproxy sign-extends bytes above 0x7f, which affects where non-ASCII keys are placed. Dynomite
// does so only for one-at-a-time, so the FNV hashes have a signed and an unsigned form.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvferry::placement {

inline constexpr std::uint64_t kFnv64Offset = 0xcbf29ce484222325U;
inline constexpr std::uint64_t kFnv64Prime = 0x100000001b3U;
inline constexpr std::uint32_t kFnv32Offset = 0x811c9dc5U;
inline constexpr std::uint32_t kFnv32Prime = 0x01000193U;

/// How the bytes of a key are read: signed as in twemproxy, or unsigned as in Dynomite.
enum class ByteSign : std::uint8_t { Signed, Unsigned };

constexpr std::uint64_t signed_byte64(char byte) noexcept {
  return static_cast<std::uint64_t>(static_cast<std::int64_t>(static_cast<signed char>(byte)));
}

inline std::uint32_t signed_byte32(char byte) noexcept {
  return static_cast<std::uint32_t>(static_cast<std::int32_t>(static_cast<signed char>(byte)));
}

template <ByteSign Sign>
constexpr std::uint64_t widened_byte(char byte) noexcept {
  return Sign == ByteSign::Signed ? signed_byte64(byte)
                                  : std::uint64_t{static_cast<unsigned char>(byte)};
}

inline std::uint32_t hash_one_at_a_time(std::string_view key) noexcept {
  std::uint32_t hash = 0;
  for (const char byte : key) {
    hash += signed_byte32(byte);
    hash += hash << 10;
    hash ^= hash >> 6;
  }
  hash += hash << 3;
  hash ^= hash >> 11;
  hash += hash << 15;
  return hash;
}

template <ByteSign Sign = ByteSign::Signed>
std::uint32_t hash_fnv1_64(std::string_view key) noexcept {
  std::uint64_t hash = kFnv64Offset;
  for (const char byte : key) {
    hash *= kFnv64Prime;
    hash ^= widened_byte<Sign>(byte);
  }
  return static_cast<std::uint32_t>(hash);
}

/// This is a 32-bit hash despite its name, because twemproxy and libmemcached keep only the low
/// halves of the 64-bit constants.
template <ByteSign Sign = ByteSign::Signed>
std::uint32_t hash_fnv1a_64(std::string_view key) noexcept {
  constexpr auto kPrime = static_cast<std::uint32_t>(kFnv64Prime);
  auto hash = static_cast<std::uint32_t>(kFnv64Offset);
  for (const char byte : key) {
    hash ^= static_cast<std::uint32_t>(widened_byte<Sign>(byte));
    hash *= kPrime;
  }
  return hash;
}

template <ByteSign Sign = ByteSign::Signed>
std::uint32_t hash_fnv1_32(std::string_view key) noexcept {
  std::uint32_t hash = kFnv32Offset;
  for (const char byte : key) {
    hash *= kFnv32Prime;
    hash ^= static_cast<std::uint32_t>(widened_byte<Sign>(byte));
  }
  return hash;
}

template <ByteSign Sign = ByteSign::Signed>
std::uint32_t hash_fnv1a_32(std::string_view key) noexcept {
  std::uint32_t hash = kFnv32Offset;
  for (const char byte : key) {
    hash ^= static_cast<std::uint32_t>(widened_byte<Sign>(byte));
    hash *= kFnv32Prime;
  }
  return hash;
}

}  // namespace kvferry::placement
