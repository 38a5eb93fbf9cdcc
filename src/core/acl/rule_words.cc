#include "core/acl/rule_words.h"

#include <algorithm>
#include <cctype>

namespace kvferry::acl {

bool has_blank(std::string_view text) noexcept {
  return std::ranges::any_of(text, [](char byte) {
    return byte == '\0' || std::isspace(static_cast<unsigned char>(byte)) != 0;
  });
}

std::string_view join_selectors(std::span<const std::string_view> words,
                                std::vector<std::string>& rules) {
  std::string_view opening;
  for (const std::string_view word : words) {
    if (!opening.empty()) {
      rules.back().append(" ").append(word);
    } else {
      rules.emplace_back(word);
      opening = word.starts_with('(') ? word : std::string_view();
    }
    if (word.ends_with(')')) {
      opening = {};
    }
  }
  return opening;
}

}  // namespace kvferry::acl
