// These functions parse the decimal numbers of the memcached protocol. They check the range, and
// accept neither spaces nor a plus sign.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/base/number_text.h"

namespace kvferry::memcache {

using base::read_number;

/// Parses the announced length of a value, which must not exceed `bytes_max`.
/// Returns false for any other text. `bytes_max` must be below 2^60, so that no step overflows.
inline bool read_value_length(std::string_view text, std::uint64_t bytes_max,
                              std::uint64_t& bytes) noexcept {
  std::uint64_t sum = 0;
  for (const char byte : text) {
    const unsigned digit = static_cast<unsigned char>(byte) - unsigned{'0'};
    if (digit > 9) {
      return false;
    }
    sum = sum * 10 + digit;
    if (sum > bytes_max) {
      return false;
    }
  }
  bytes = sum;
  return !text.empty();
}

}  // namespace kvferry::memcache
