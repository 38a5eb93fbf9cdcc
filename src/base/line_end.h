// The end of a line, in all protocols that we speak.
#pragma once

#include <cstddef>
#include <string_view>

namespace kvferry::base {

inline constexpr std::string_view kLineEnd = "\r\n";
inline constexpr std::size_t kLineEndBytes = kLineEnd.size();

/// `line` without the LF or CR LF at its end.
constexpr std::string_view without_line_end(std::string_view line) {
  if (line.ends_with('\n')) {
    line.remove_suffix(1);
  }
  if (line.ends_with('\r')) {
    line.remove_suffix(1);
  }
  return line;
}

}  // namespace kvferry::base
