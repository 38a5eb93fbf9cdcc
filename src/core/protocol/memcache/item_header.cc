#include "core/protocol/memcache/item_header.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "core/protocol/memcache/reply.h"
#include "core/protocol/memcache/request.h"

namespace kvferry::memcache {
namespace {

/// A length with at most this many digits cannot exceed the limit.
constexpr std::ptrdiff_t kSafeLengthDigits = 9;
static_assert(999'999'999 <= kValueBytesMax);

/// Returns the first space or control byte, or `end` if it finds none. It reads eight bytes at a
/// time, and ignores a shorter remainder.
const char* end_of_key(const char* at, const char* end) {
  constexpr std::uint64_t kEachByte = 0x0101010101010101;
  if constexpr (std::endian::native != std::endian::little) {
    return std::find_if(at, end, [](unsigned char byte) { return byte <= ' '; });
  }
  for (std::uint64_t word = 0; end - at >= 8; at += 8) {
    std::memcpy(&word, at, sizeof(word));
    // Subtracting '!' from a lower byte borrows. That may mark later bytes too, but never earlier
    // ones.
    const std::uint64_t marks = (word - kEachByte * '!') & ~word & (kEachByte * 0x80);
    if (marks != 0) {
      return at + std::countr_zero(marks) / 8;
    }
  }
  return end;
}

/// Moves `at` past a space and a number, which wraps on overflow. Returns the number of digits.
inline std::ptrdiff_t take_field(const char*& at, const char* end, std::uint64_t& number) {
  if (at == end || *at != ' ') {
    return 0;
  }
  const char* const first = ++at;
  for (number = 0; at != end && *at >= '0' && *at <= '9'; ++at) {
    number = number * 10 + static_cast<std::uint64_t>(*at - '0');
  }
  return at - first;
}

}  // namespace

ItemHeader peek_item_header(std::string_view bytes) noexcept {
  constexpr std::string_view kWord = ItemHeader::kWord;
  // g++ compiles starts_with() to a call of memcmp(), but this form to two comparisons.
  if (bytes.size() < kWord.size() || std::memcmp(bytes.data(), kWord.data(), kWord.size()) != 0) {
    return {};
  }
  const char* const end = bytes.data() + std::min(bytes.size(), kReplyLineBytesMax);
  const char* const key = bytes.data() + kWord.size();
  const char* at = end_of_key(key, end);
  ItemHeader header{.key_bytes = static_cast<std::uint32_t>(at - key)};
  std::uint64_t flags = 0;
  if (header.key_bytes == 0 || take_field(at, end, flags) == 0) {
    return {};
  }
  const std::ptrdiff_t digits = take_field(at, end, header.value_bytes);
  std::uint64_t cas = 0;
  take_field(at, end, cas);
  if (digits == 0 || digits > kSafeLengthDigits || end - at < 2 || at[0] != '\r' || at[1] != '\n') {
    return {};
  }
  header.line_bytes = static_cast<std::uint32_t>(at + 2 - bytes.data());
  return header;
}

}  // namespace kvferry::memcache
