// TokenWalker iterates over the words of a line. Spaces separate words, and tabs do not.
//
// Lifetime:  The returned views point into the caller's text.
// Threads:   Each walker belongs to one thread at a time.
#pragma once

#include <cstddef>
#include <string_view>

namespace kvferry::memcache {

class TokenWalker {
 public:
  /// `text` must not include a line end.
  explicit TokenWalker(std::string_view text) noexcept : rest_(text) {}

  /// Returns the next word, or an empty view at the end.
  std::string_view next() noexcept {
    skip_blanks();
    const std::size_t size = rest_.find(' ');
    const std::string_view token = rest_.substr(0, size);
    rest_.remove_prefix(token.size());
    return token;
  }

  /// Like next(), but faster for a short word such as a number, because it avoids a libc call.
  std::string_view next_short() noexcept {
    skip_blanks();
    std::size_t size = 0;
    while (size < rest_.size() && rest_[size] != ' ') {
      ++size;
    }
    const std::string_view token = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return token;
  }

  /// Returns the text after the last returned word, including spaces.
  std::string_view rest() const noexcept { return rest_; }

 private:
  void skip_blanks() noexcept {
    while (!rest_.empty() && rest_.front() == ' ') {
      rest_.remove_prefix(1);
    }
  }

  std::string_view rest_;
};

/// Walks Request::keys.
using KeyWalker = TokenWalker;

/// Returns word `index` of `text`, where the command is word 0, or an empty view if there is none.
inline std::string_view token_at(std::string_view text, std::size_t index) noexcept {
  TokenWalker walker(text);
  std::string_view token = walker.next();
  while (index > 0 && !token.empty()) {
    token = walker.next();
    --index;
  }
  return token;
}

/// Returns whether a word after the key of the meta request `line` starts with `letter`.
inline bool has_meta_flag(std::string_view line, char letter) noexcept {
  TokenWalker words(line);
  words.next();
  words.next();
  std::string_view flag = words.next_short();
  while (!flag.empty() && flag.front() != letter) {
    flag = words.next_short();
  }
  return !flag.empty();
}

}  // namespace kvferry::memcache
