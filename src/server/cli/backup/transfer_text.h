// What a backup or a restore shows the operator.
//
// Threads: one.
#pragma once

#include <chrono>
#include <cstdint>
#include <fmt/format.h>
#include <string>
#include <string_view>

#include "server/cli/ring/terminal_text.h"

namespace kvferry::cli {

/// For example "1 key" or "2 keys".
inline std::string counted_text(std::uint64_t count, std::string_view one, std::string_view many) {
  return fmt::format("{} {}", count, count == 1 ? one : many);
}

inline std::string contents_text(std::uint64_t keys, std::uint64_t libraries) {
  return counted_text(keys, "key", "keys") +
         (libraries == 0
              ? ""
              : " and " + counted_text(libraries, "function library", "function libraries"));
}

inline std::string key_text(std::uint32_t database, std::string_view key) {
  constexpr std::size_t kShownBytesMax = 60;
  return fmt::format("the key '{}{}'{}", key.substr(0, kShownBytesMax),
                     key.size() > kShownBytesMax ? "..." : "",
                     database == 0 ? "" : fmt::format(" of database {}", database));
}

/// Shows a line such as "backup: [#####---------------]  25%, 1000 keys".
inline void show_transfer(ProgressLine& line, std::string_view step, std::uint64_t done,
                          std::uint64_t total, std::uint64_t keys) {
  constexpr std::uint64_t kWidth = 20;
  const std::uint64_t percent = done >= total ? 100 : 100 * done / total;
  line.update(fmt::format("{}: [{:-<{}}] {:3}%, {}", step, std::string(percent * kWidth / 100, '#'),
                          kWidth, percent, contents_text(keys, 0)),
              std::chrono::steady_clock::now());
}

}  // namespace kvferry::cli
