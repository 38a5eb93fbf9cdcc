// This header defines the line ending that all supported text protocols share.
#pragma once

#include <cstddef>
#include <string_view>

namespace kvferry::base {

inline constexpr std::string_view kLineEnd = "\r\n";
inline constexpr std::size_t kLineEndBytes = kLineEnd.size();

/// Returns `line` without a trailing LF or CR LF.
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
