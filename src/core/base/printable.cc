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

std::string printable(std::string_view text, std::string_view separators) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const std::string_view character =
        text.substr(0, std::max<std::size_t>(utf8_character_bytes(text), 1));
    if (is_control_character(character) ||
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

}  // namespace kvferry::base
