// Finds options in the words of a Redis command, in any letter case, and strings in its reply.
//
// Threads: Any thread may call these functions, which have no state.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>
#include <vector>

#include "core/protocol/resp/reply_cursor.h"
#include "core/protocol/resp/words.h"

namespace kvferry::convergence {

using RedisWords = std::span<const std::string_view>;
using resp::first_text_in;
using resp::has_among;
using resp::index_among;
using resp::is_among;

/// Returns the value of `name` in an array of names and values, or "".
inline std::string_view value_named(std::string_view pairs, std::string_view name) {
  std::vector<std::string_view> parts;
  resp::split_array(pairs, parts);
  for (std::size_t i = 0; i + 1 < parts.size(); i += 2) {
    if (resp::bulk_of(parts[i]) == name) {
      return parts[i + 1];
    }
  }
  return {};
}

}  // namespace kvferry::convergence
