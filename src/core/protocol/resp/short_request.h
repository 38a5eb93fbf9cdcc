// Reads the parts of a request in its most common form: an array of at most 9999 bulk strings of 1
// to 9999 bytes each. RequestParser handles every other form, and reports the errors.
// The caller must ensure that `at` is at most the size of `bytes`. Returned views point into
// `bytes`.
//
// Threads: These are pure functions.
#pragma once

#include <cstddef>
#include <string_view>

#include "core/base/line_end.h"

namespace kvferry::resp {

/// Reads `mark`, a number from 1 to 9999 and a line end at `at`, and moves `at` behind them.
/// Returns 0 for anything else; `at` is then meaningless.
inline std::size_t take_short_head(std::string_view bytes, char mark, std::size_t& at) {
  constexpr std::size_t kHeadBytesMax = std::string_view("$9999\r\n").size();
  // The shortest argument with its head is as long, so nothing that is whole is turned away here.
  if (bytes.size() - at < kHeadBytesMax || bytes[at] != mark || bytes[at + 1] == '0') {
    return 0;
  }
  const std::size_t digits_end = at + kHeadBytesMax - base::kLineEndBytes;
  std::size_t number = 0;
  for (++at; at < digits_end && bytes[at] >= '0' && bytes[at] <= '9'; ++at) {
    number = number * 10 + static_cast<std::size_t>(bytes[at] - '0');
  }
  const bool is_ended = bytes[at] == '\r' && bytes[at + 1] == '\n';
  at += base::kLineEndBytes;
  return is_ended ? number : 0;
}

/// Reads a complete bulk string at `at`, and moves `at` behind it. Returns an empty view for
/// anything else; `at` is then meaningless.
inline std::string_view take_short_bulk(std::string_view bytes, std::size_t& at) {
  const std::size_t size = take_short_head(bytes, '$', at);
  if (size == 0 || bytes.size() - at < size + base::kLineEndBytes || bytes[at + size] != '\r' ||
      bytes[at + size + 1] != '\n') {
    return {};
  }
  const std::string_view bulk(bytes.data() + at, size);
  at += size + base::kLineEndBytes;
  return bulk;
}

}  // namespace kvferry::resp
