// These pure functions parse the arguments of SCAN.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "store/local/redis/store_commands.h"

namespace kvferry::local {

struct ScanOptions {
  std::int64_t count = kScanCountDefault;
  std::string_view pattern = "*";
  bool has_strings = true;  // False if TYPE selects a type other than string.
};

/// Parses the words after the cursor. Returns the error, or an empty text.
/// It sets only the options that `words` name. `options.pattern` may then point into `words`.
std::string_view read_scan_options(std::span<const std::string_view> words, ScanOptions& options);

}  // namespace kvferry::local
