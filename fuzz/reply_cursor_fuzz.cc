// ReplyCursor ends a value where ReplyScanner does, and returns only views into its input. The
// words of an array, and the keys of an invalidation, give the same bytes when written again.
#include "core/protocol/resp/reply_cursor.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/protocol/resp/reply_scanner.h"
#include "core/protocol/resp/request_writer.h"
#include "fuzz/fuzz_support.h"
#include "proxy/pool/redis/tracking/invalidation_feed.h"

namespace kvferry::resp {
namespace {

using fuzz::is_inside;
using fuzz::require;

void check_value(std::string_view bytes) {
  const ReplyScanner::Scan scan = ReplyScanner().scan(bytes);
  std::string_view value;
  require(ReplyCursor(bytes).value(value) == (scan.state == ReplyScanner::State::End));
  require(value.empty() || value == bytes.substr(0, scan.taken_bytes));
}

/// Reads each value with the method for its type, until the cursor ends or fails.
void check_walk(std::string_view bytes) {
  ReplyCursor cursor(bytes);
  for (char type = cursor.type(); type != '\0'; type = cursor.type()) {
    std::int64_t number = 0;
    std::string_view text;
    if (cursor.null()) {
      continue;
    }
    if (type == '*' || type == '~' || type == '%') {
      require(!cursor.array(number) || number <= 2 * std::ssize(bytes));
    } else if (type == ':') {
      cursor.integer(number);
    } else if (type == '$' || type == '=' || type == '+') {
      require(!cursor.text(text) || is_inside(text, bytes));
    } else {
      require(!cursor.line(text) || is_inside(text, bytes));
    }
  }
}

void check_words(std::string_view bytes) {
  std::vector<std::string_view> words;
  std::string again;
  if (pool::read_invalidation(bytes, words) == pool::InvalidationKind::Keys) {
    again = ">2\r\n$10\r\ninvalidate\r\n";
  } else if (!split_words(bytes, words)) {
    return;
  }
  append_request(words, again);
  require(again == bytes);
}

}  // namespace
}  // namespace kvferry::resp

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  kvferry::resp::check_value(bytes);
  kvferry::resp::check_walk(bytes);
  kvferry::resp::check_words(bytes);
  return 0;
}
