#include "core/base/json_text.h"

#include <cstdint>
#include <utf8/unchecked.h>

namespace kvferry::base {

namespace {

constexpr std::string_view kHexDigits = "0123456789abcdef";

void append_control(std::string& out, char control) {
  switch (control) {
    case '\n':
      out += "\\n";
      return;
    case '\r':
      out += "\\r";
      return;
    case '\t':
      out += "\\t";
      return;
    default:
      out += "\\u00";
      out += kHexDigits[static_cast<std::uint8_t>(control) >> 4];
      out += kHexDigits[static_cast<std::uint8_t>(control) & 15];
  }
}

}  // namespace

std::size_t utf8_character_bytes(std::string_view bytes) noexcept {
  constexpr std::size_t kCharacterBytesMax = 4;
  const std::string_view front = bytes.substr(0, kCharacterBytesMax);
  const auto* end = front.begin();
  if (utf8::find_invalid(front.begin(), front.end()) != front.begin()) {
    utf8::unchecked::next(end);
  }
  return static_cast<std::size_t>(end - front.begin());
}

void append_hex_escape(std::string& out, char byte) {
  out += "\\x";
  out += kHexDigits[static_cast<std::uint8_t>(byte) >> 4];
  out += kHexDigits[static_cast<std::uint8_t>(byte) & 15];
}

std::string json_string(std::string_view text) {
  std::string out;
  append_json_string(out, text);
  return out;
}

void append_json_string(std::string& out, std::string_view text) {
  out += '"';
  while (!text.empty()) {
    const char first = text.front();
    const std::size_t size = utf8_character_bytes(text);
    if (size == 0) {
      out += '\\';  // JSON's own escape of the backslash that follows.
      append_hex_escape(out, first);
    } else if (first == '"' || first == '\\') {
      out += '\\';
      out += first;
    } else if (static_cast<std::uint8_t>(first) < 0x20 || first == 0x7F) {
      append_control(out, first);
    } else {
      out += text.substr(0, size);
    }
    text.remove_prefix(size == 0 ? 1 : size);
  }
  out += '"';
}

}  // namespace kvferry::base
