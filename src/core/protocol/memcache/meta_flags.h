// parse_meta_flags() parses and validates the flags of a meta request, for code that executes it. A
// proxy forwards the flags without parsing them.
//
// Source:    memcached protocol.txt, "Meta Commands".
// Lifetime:  Views point into the request line.
// Errors:    The first bad flag sets a MetaError, which maps to memcached's exact error line.
// Threads:   The functions are pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "core/protocol/memcache/request.h"

namespace kvferry::memcache {

/// The limit includes the letter O.
inline constexpr std::size_t kOpaqueTokenBytesMax = 32;

enum class MetaError : std::uint8_t {
  None,
  InvalidFlag,
  DuplicateFlag,
  InvalidOrDuplicateFlag,  // ma reports this for any bad flag.
  TooManyTokens,
  BadLine,   // F
  BadToken,  // T, N, R, C, E
  BadInitialValue,
  BadDelta,
  OpaqueTooLong,
  BadKey,  // The key is not base64 despite b. The code that decodes the key reports this.
  BadSetMode,
  BadArithMode,
};
/// Returns the reply for `error`, including its "\r\n".
std::string_view meta_error_line(MetaError error) noexcept;

/// The flags of one request. Every command accepts every flag, and ignores those it does not use.
struct MetaFlags {
  MetaError error = MetaError::None;
  char mode = 0;  // Text of M; 0 when absent.
  std::uint8_t letter_count = 0;
  std::uint32_t client_flags = 0;    // F
  std::int32_t exptime = 0;          // T
  std::int32_t vivify_exptime = 0;   // N
  std::int32_t recache_exptime = 0;  // R
  std::uint64_t compare_cas = 0;     // C
  std::uint64_t new_cas = 0;         // E
  std::uint64_t initial = 0;         // J
  std::uint64_t delta = 1;           // D
  std::string_view opaque;           // O, the letter included, as it is echoed.
  std::array<char, kMetaTokensMax> letter_list{};

  /// Whether flag `letter` was given.
  /// The caller must ensure that it is one of 'A' to 'z'.
  bool has(char letter) const noexcept { return (present & bit_of(letter)) != 0; }
  /// Returns the letters in request order, which is also the order in which the reply echoes them.
  std::span<const char> letters() const noexcept { return {letter_list.data(), letter_count}; }

  /// `letter` is one of 'A' to 'z'.
  static constexpr std::uint64_t bit_of(char letter) noexcept {
    return std::uint64_t{1} << static_cast<unsigned>(letter - 'A');
  }
  std::uint64_t present = 0;  // Bits of bit_of().
};

/// Parses the flags of mg, ms, md, ma or me. The caller must check `error` first.
MetaFlags parse_meta_flags(const Request& request) noexcept;

}  // namespace kvferry::memcache
