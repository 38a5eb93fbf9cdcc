// These pure functions convert numbers and bytes from and to text. The parsers check the range and
// accept neither spaces nor a plus sign. Signed types accept a minus sign.
#pragma once

#include <array>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

namespace kvferry::base {

/// Parses all of `text`. After a failure, `number` may hold the number at the start of `text`.
template <int Radix = 10, typename Number>
bool read_number(std::string_view text, Number& number) noexcept {
  const char* const begin = std::to_address(text.begin());
  const char* const end = begin + text.size();
  std::from_chars_result read{};
  if constexpr (Radix == 10) {
    read = std::from_chars(begin, end, number);
  } else {
    read = std::from_chars(begin, end, number, Radix);
  }
  return read.ec == std::errc{} && read.ptr == end;
}

/// Parses all of `text`.
template <typename Number = std::uint64_t>
std::optional<Number> to_number(std::string_view text) noexcept {
  Number number = 0;
  return read_number(text, number) ? std::optional(number) : std::nullopt;
}

/// Returns the number at the start of `text`, or 0 if there is none or it is out of range.
template <typename Number = std::uint64_t>
Number leading_number(std::string_view text) noexcept {
  Number number = 0;
  read_number(text, number);
  return number;
}

inline void append_number(std::string& out, std::uint64_t number) {
  std::array<char, 20> digits{};
  const char* const end = std::to_chars(digits.data(), digits.data() + digits.size(), number).ptr;
  out.append(digits.data(), static_cast<std::size_t>(end - digits.data()));
}

/// Returns the value of a hexadecimal digit in either letter case, or -1 for any other byte.
constexpr int hex_value(char digit) noexcept {
  if (digit >= '0' && digit <= '9') {
    return digit - '0';
  }
  const auto lower = static_cast<char>(digit | 0x20);
  return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

/// Returns two lower-case digits for each byte.
template <typename Bytes>
std::string to_hex(const Bytes& bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  text.reserve(bytes.size() * 2);
  for (const auto byte : bytes) {
    text += kDigits[static_cast<unsigned char>(byte) >> 4U];
    text += kDigits[static_cast<unsigned char>(byte) & 15U];
  }
  return text;
}

}  // namespace kvferry::base
