#include "config/syntax/source.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

namespace kvferry::config {
namespace {

// This list covers every dialect, so that a file for a later version does not reveal its secrets.
constexpr std::array<std::string_view, 8> kSecretKeys = {
    "redis_auth",    "redis_requirepass", "password",           "token",
    "sentinel_auth", "server_auth",       "server_credentials", "users"};

/// Other programs' names for a password, which people write here by mistake.
constexpr std::array<std::string_view, 3> kForeignSecretKeys = {"requirepass", "masterauth",
                                                                "redis_password"};

/// libyaml ends a line at each of these, so line numbers must count the same ones.
constexpr std::array<std::string_view, 6> kLineBreaks = {"\r\n",   "\n",     "\r",
                                                         "\u0085", "\u2028", "\u2029"};

constexpr std::size_t kNowhere = std::string_view::npos;

bool is_word(char byte) {
  return std::isalnum(static_cast<unsigned char>(byte)) != 0 || byte == '_' || byte == '-';
}

/// Letter case does not matter, and a hyphen counts as an underscore.
bool names_secret(std::string_view word) {
  std::string key(word);
  for (char& byte : key) {
    byte = byte == '-' ? '_' : static_cast<char>(std::tolower(static_cast<unsigned char>(byte)));
  }
  return is_secret_key(key) || std::ranges::count(kForeignSecretKeys, key) != 0;
}

/// Returns the offset behind the first secret key of `line` and its separator. This looks only at
/// the text, because a file with a syntax error has no tree, and its lines are shown too.
std::size_t end_of_secret_key(std::string_view line) {
  const std::size_t first_word = line.find_first_not_of(" \t-\"'");
  for (std::size_t start = first_word; start < line.size();) {
    std::size_t end = start;
    while (end < line.size() && is_word(line[end])) {
      ++end;
    }
    const std::string_view word = line.substr(start, end - start);
    const bool is_first = start == first_word;
    if (names_secret(word)) {
      const std::size_t next = line.find_first_not_of("\"' \t", end);
      if (next != kNowhere && (line[next] == ':' || line[next] == '=')) {
        return next + 1;
      }
      if (is_first && next != kNowhere) {
        return end;  // The colon was forgotten.
      }
    }
    if (is_first && word == "user" && line.substr(end).starts_with(' ')) {
      return end;  // This is an entry of `users`, wherever it appears.
    }
    start = end + 1;
  }
  return kNowhere;
}

/// Returns the offset of the first word of `line` that has the form "user:password@host".
std::size_t start_of_credentials(std::string_view line) {
  for (std::size_t start = 0; start < line.size();) {
    const std::string_view word = line.substr(start, line.find(' ', start) - start);
    const std::size_t sign = word.rfind('@');
    if (sign != kNowhere && word.find(':') < sign) {
      return start;
    }
    start += word.size() + 1;
  }
  return kNowhere;
}

/// Returns the offset of the first secret value of `line`.
std::size_t first_secret(std::string_view line) {
  return std::min(line.find_first_not_of(" \t", end_of_secret_key(line)),
                  start_of_credentials(line));
}

/// Returns the nesting of `line`, or kNowhere if it is empty or a comment. A list may be indented
/// like its key, so a leading dash counts as indentation.
std::size_t depth_of(std::string_view line) {
  const std::size_t first = line.find_first_not_of(" \t");
  if (first == kNowhere || line[first] == '#') {
    return kNowhere;
  }
  return line[first] == '-' ? first + 1 : first;
}

/// Takes the lines of a file in order, and finds those that continue the secret of an earlier one.
/// This covers files with syntax errors, for which Source::hide_lines() is never called.
class SecretScanner {
 public:
  /// Returns the offset from which `line` must be hidden, or kNowhere.
  std::size_t next(std::string_view line) {
    if (closer_ != '\0') {
      closer_ = line.find(closer_) == kNowhere ? closer_ : '\0';
      return 0;
    }
    const std::size_t depth = depth_of(line);
    if (key_depth_ != kNowhere && depth > key_depth_) {
      return 0;
    }
    const std::size_t key_end = end_of_secret_key(line);
    const std::size_t value = line.find_first_not_of(" \t", key_end);
    // An unindented key without a value is the name of a pool, which may be "users".
    key_depth_ = key_end != kNowhere && (depth != 0 || value != kNowhere) ? depth : kNowhere;
    if (value != kNowhere && depth != kNowhere) {
      closer_ = missing_closer(line.substr(value));
    }
    return first_secret(line);
  }

 private:
  static char missing_closer(std::string_view value) {
    constexpr std::string_view kOpeners = "\"'[{";
    constexpr std::string_view kClosers = "\"']}";
    const std::size_t kind = kOpeners.find(value.front());
    return kind != kNowhere && value.find(kClosers[kind], 1) == kNowhere ? kClosers[kind] : '\0';
  }

  std::size_t key_depth_ = kNowhere;  // The depth of the secret key that deeper lines belong to.
  char closer_ = '\0';                // The quote or bracket that would end an open secret.
};

/// Returns the size of the line break at the front of `text`, or 0.
std::size_t line_break_bytes(std::string_view text) {
  if (text.front() >= ' ' && text.front() <= '~') {
    return 0;
  }
  const auto* const found = std::ranges::find_if(
      kLineBreaks, [text](std::string_view line_break) { return text.starts_with(line_break); });
  return found == kLineBreaks.end() ? 0 : found->size();
}

}  // namespace

bool is_secret_key(std::string_view key) noexcept {
  return std::find(kSecretKeys.begin(), kSecretKeys.end(), key) != kSecretKeys.end();
}

bool holds_secret(std::string_view text) {
  return first_secret(text) != kNowhere;
}

Source::Source(std::string name, std::string text)
    : name_(std::move(name)), text_(std::move(text)), line_starts_{0} {
  for (std::size_t at = 0; at < text_.size();) {
    const std::size_t size = line_break_bytes(std::string_view(text_).substr(at));
    if (size != 0) {
      line_ends_.push_back(at);
      line_starts_.push_back(at + size);
    }
    at += std::max<std::size_t>(size, 1);
  }
  line_ends_.push_back(text_.size());
  SecretScanner scanner;
  for (std::uint32_t number = 1; number <= line_starts_.size(); ++number) {
    secret_starts_.push_back(scanner.next(raw_line(number)));
  }
}

std::string_view Source::raw_line(std::uint32_t number) const {
  if (number == 0 || number > line_starts_.size()) {
    return {};
  }
  const std::size_t start = line_starts_[number - 1];
  return std::string_view(text_).substr(start, line_ends_[number - 1] - start);
}

std::string Source::line(std::uint32_t number) const {
  // Lines are truncated, because each use of a pool keeps a copy of its line for a later message,
  // and a generated file may be one long line.
  constexpr std::size_t kLineBytesMax = 1024;
  const std::string_view whole = raw_line(number).substr(0, kLineBytesMax);
  if (whole.empty() || secret_starts_[number - 1] == kNowhere) {
    return std::string(whole);
  }
  return std::string(whole.substr(0, secret_starts_[number - 1])) + "***";
}

std::uint32_t Source::line_of(std::size_t offset) const {
  const auto after = std::upper_bound(line_starts_.begin(), line_starts_.end(), offset);
  return static_cast<std::uint32_t>(after - line_starts_.begin());
}

void Source::hide_lines(std::uint32_t first, std::uint32_t last) {
  for (std::size_t at = first; at <= last && at <= secret_starts_.size(); ++at) {
    secret_starts_[at - 1] = 0;
  }
}

}  // namespace kvferry::config
