#include "core/base/printable.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "core/base/json_text.h"

namespace kvferry::base {

bool is_control_character(std::string_view character) noexcept {
  const auto first = static_cast<std::uint8_t>(character[0]);
  return first < 0x20 || first == 0x7F ||
         (first == 0xC2 && character.size() == 2 && static_cast<std::uint8_t>(character[1]) < 0xA0);
}

namespace {

std::string escape_characters(std::string_view text, std::string_view separators,
                              bool keeps_invalid) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const std::size_t size = utf8_character_bytes(text);
    const std::string_view character = text.substr(0, std::max<std::size_t>(size, 1));
    if ((size == 0 && !keeps_invalid) || is_control_character(character) ||
        separators.find(character[0]) != std::string_view::npos) {
      for (const char byte : character) {
        append_hex_escape(out, byte);
      }
    } else {
      out += character;
    }
    text.remove_prefix(character.size());
  }
  return out;
}

}  // namespace

std::string printable(std::string_view text, std::string_view separators) {
  return escape_characters(text, separators, true);
}

std::string terminal_safe(std::string_view text) {
  return escape_characters(text, {}, false);
}

}  // namespace kvferry::base
