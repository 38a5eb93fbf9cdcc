#include "proxy/front/credentials.h"

#include <algorithm>

namespace kvferry::front {
namespace {

/// Compares all bytes, so that the time taken does not reveal where the first difference is.
bool is_same(std::string_view left, std::string_view right) noexcept {
  if (left.size() != right.size()) {
    return false;
  }
  unsigned difference = 0;
  for (std::size_t i = 0; i < left.size(); ++i) {
    difference |= static_cast<unsigned char>(left[i]) ^ static_cast<unsigned char>(right[i]);
  }
  return difference == 0;
}

std::string_view without_outer_blanks(std::string_view line) {
  constexpr std::string_view kOuterBlanks = " \t";
  line.remove_prefix(std::min(line.find_first_not_of(kOuterBlanks), line.size()));
  return line.substr(0, line.find_last_not_of(kOuterBlanks) + 1);
}

/// Turns "user:password" into what a client sends.
std::string login_of(std::string_view line) {
  std::string login(line);
  login[line.find(':')] = ' ';
  return login;
}

}  // namespace

base::Result<Credentials> Credentials::parse(std::string_view text) {
  Credentials made;
  for (std::size_t number = 1; !text.empty(); ++number) {
    std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(line.size() == text.size() ? line.size() : line.size() + 1);
    if (line.ends_with('\r')) {
      line.remove_suffix(1);
    }
    const std::string_view entry = without_outer_blanks(line);
    if (entry.empty()) {
      continue;
    }
    const std::size_t colon = entry.find(':');
    if (colon == std::string_view::npos || colon == 0) {
      return base::Error(base::ErrorCode::InvalidInput,
                         "line " + std::to_string(number) + " must have the form user:password");
    }
    // Also accept the line without its outer blanks, unless that leaves an empty password.
    if (entry != line && colon + 1 != entry.size()) {
      made.values_.push_back(login_of(entry));
    }
    made.values_.push_back(login_of(line));
  }
  if (made.values_.empty()) {
    return base::Error(base::ErrorCode::InvalidInput,
                       "there is no user; add a line of the form user:password");
  }
  return made;
}

bool Credentials::allow(std::string_view value) const noexcept {
  bool is_allowed = false;
  for (const std::string& known : values_) {
    is_allowed = is_same(known, value) || is_allowed;
  }
  return is_allowed;
}

}  // namespace kvferry::front
