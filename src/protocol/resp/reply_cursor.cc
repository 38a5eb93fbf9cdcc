#include "protocol/resp/reply_cursor.h"

#include <cstddef>

#include "base/line_end.h"
#include "protocol/resp/integer.h"
#include "protocol/resp/reply_scanner.h"

namespace kvferry::resp {

bool ReplyCursor::line(char& type, std::string_view& text) noexcept {
  const std::size_t end = rest_.find(base::kLineEnd);
  if (is_lost_ || end == std::string_view::npos || end == 0) {
    return lose();
  }
  type = rest_.front();
  text = rest_.substr(1, end - 1);
  rest_.remove_prefix(end + base::kLineEnd.size());
  return true;
}

bool ReplyCursor::array(std::int64_t& count) noexcept {
  char type = 0;
  std::string_view digits;
  if (!line(type, digits)) {
    return false;
  }
  if (type == '_') {
    count = -1;
    return true;
  }
  // Each element takes bytes, so a count that is no lie is bounded by them.
  const bool is_array = type == '*' || type == '~' || type == '%';
  if (!is_array || !read_integer(digits, count) || count < -1 ||
      static_cast<std::uint64_t>(count + 1) > rest_.size() + 1) {
    return lose();
  }
  count *= type == '%' && count > 0 ? 2 : 1;
  return true;
}

bool ReplyCursor::text(std::string_view& text) noexcept {
  char type = 0;
  std::string_view head;
  if (!line(type, head)) {
    return false;
  }
  if (type == '+') {
    text = head;
    return true;
  }
  std::int64_t size = 0;
  if ((type != '$' && type != '=') || !read_integer(head, size) || size < 0 ||
      static_cast<std::uint64_t>(size) + base::kLineEnd.size() > rest_.size() ||
      rest_.substr(static_cast<std::size_t>(size), base::kLineEnd.size()) != base::kLineEnd) {
    return lose();
  }
  text = rest_.substr(0, static_cast<std::size_t>(size));
  rest_.remove_prefix(static_cast<std::size_t>(size) + base::kLineEnd.size());
  constexpr std::size_t kFormatBytes = 4;  // "txt:" before a text for people.
  if (type == '=' && text.size() >= kFormatBytes) {
    text.remove_prefix(kFormatBytes);
  }
  return true;
}

bool ReplyCursor::integer(std::int64_t& number) noexcept {
  char type = 0;
  std::string_view digits;
  if (!line(type, digits)) {
    return false;
  }
  return (type == ':' && read_integer(digits, number)) || lose();
}

bool ReplyCursor::skip() noexcept {
  if (is_lost_) {
    return false;
  }
  ReplyScanner scanner;
  const ReplyScanner::Scan scan = scanner.scan(rest_);
  if (scan.state != ReplyScanner::State::End) {
    return lose();
  }
  rest_.remove_prefix(scan.taken_bytes);
  return true;
}

}  // namespace kvferry::resp
