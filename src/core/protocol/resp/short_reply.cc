#include "core/protocol/resp/short_reply.h"

#include <cstring>

namespace kvferry::resp {

namespace {

constexpr std::string_view kNullBulk = "$-1\r\n";
constexpr std::string_view kNullOfVersionThree = "_\r\n";
constexpr std::string_view kOkLine = "+OK\r\n";
/// With more elements to come, the scanner reads each head, because it checks for an overflow.
constexpr std::int64_t kShortElementsMax = std::int64_t{1} << 32;

/// Unlike starts_with(), this compiles to a comparison of constant size.
inline bool has_prefix(std::string_view bytes, std::string_view prefix) noexcept {
  return bytes.size() >= prefix.size() &&
         std::memcmp(bytes.data(), prefix.data(), prefix.size()) == 0;
}

std::size_t short_line_size(std::string_view bytes) noexcept {
  const std::size_t end = bytes.substr(0, kShortLineBytesMax).find('\n');
  return end == std::string_view::npos || bytes[end - 1] != '\r' ? 0 : end + 1;
}

inline std::size_t short_bulk_size(std::string_view bytes) noexcept {
  std::size_t length = 0;
  const std::size_t head_bytes = short_head_size(bytes, length);
  if (head_bytes == 0) {
    return has_prefix(bytes, kNullBulk) ? kNullBulk.size() : 0;
  }
  return has_line_end_at(bytes, head_bytes + length) ? head_bytes + length + 2 : 0;
}

}  // namespace

std::size_t short_reply_size(std::string_view bytes) noexcept {
  switch (bytes.front()) {
    case '$':
      return short_bulk_size(bytes);
    case '+':
      return has_prefix(bytes, kOkLine) ? kOkLine.size() : short_line_size(bytes);
    case '-':
    case ':':
      return short_line_size(bytes);
    case '_':
      return has_prefix(bytes, kNullOfVersionThree) ? kNullOfVersionThree.size() : 0;
    default:
      return 0;
  }
}

ShortHead short_aggregate_head(std::string_view bytes) noexcept {
  const char type = bytes.front();
  if (type != '*' && type != '%' && type != '~') {
    return {};
  }
  std::size_t count = 0;
  const std::size_t size = short_head_size(bytes, count);
  return {.size_bytes = size,
          .element_count = static_cast<std::uint32_t>(type == '%' ? 2 * count : count)};
}

ShortElements skip_short_elements(std::string_view bytes, std::int64_t elements_left) noexcept {
  std::size_t at = 0;
  std::uint32_t null_count = 0;
  for (; elements_left != 0 && at != bytes.size(); --elements_left) {
    const std::string_view rest(bytes.data() + at, bytes.size() - at);
    std::size_t size = 0;
    if (rest[0] == '$') {
      size = short_bulk_size(rest);
      null_count += size != 0 && rest[1] == '-' ? 1U : 0U;
    } else if (const ShortHead head = short_aggregate_head(rest);
               head.size_bytes != 0 && elements_left < kShortElementsMax) {
      size = head.size_bytes;
      elements_left += head.element_count;
    } else {
      size = rest[0] == ',' ? short_line_size(rest) : short_reply_size(rest);
      null_count += size != 0 && rest[0] == '_' ? 1U : 0U;
    }
    if (size == 0) {
      break;
    }
    at += size;
  }
  return {.size_bytes = at, .elements_left = elements_left, .null_count = null_count};
}

}  // namespace kvferry::resp
