#include "store/local/redis/scan_options.h"

#include "core/protocol/resp/integer.h"

namespace kvferry::local {

std::string_view read_scan_options(std::span<const std::string_view> words, ScanOptions& options) {
  for (std::size_t i = 0; i < words.size(); i += 2) {
    if (i + 1 == words.size()) {
      return kSyntaxError;
    }
    const std::string_view said = words[i + 1];
    if (is_word(words[i], "count")) {
      if (!resp::read_integer(said, options.count)) {
        return kNoIntegerError;
      }
      if (options.count < 1) {
        return kSyntaxError;
      }
    } else if (is_word(words[i], "match")) {
      options.pattern = said;
    } else if (is_word(words[i], "type")) {
      options.has_strings = is_word(said, "string");
    } else {
      return kSyntaxError;
    }
  }
  return {};
}

}  // namespace kvferry::local
