#include "core/protocol/resp/reply_cursor.h"

#include <cstddef>

#include "core/base/line_end.h"
#include "core/protocol/resp/integer.h"
#include "core/protocol/resp/reply_scanner.h"
#include "core/protocol/resp/short_reply.h"

namespace kvferry::resp {

bool ReplyCursor::line(std::string_view& text) noexcept {
  const std::size_t end = rest_.find(base::kLineEnd);
  if (end == std::string_view::npos || end == 0) {
    return fail();
  }
  text = rest_.substr(1, end - 1);
  rest_.remove_prefix(end + base::kLineEnd.size());
  return true;
}

inline bool ReplyCursor::number_line(std::int64_t& number) noexcept {
  // Most lengths and counts have one digit, and need neither a search nor a conversion.
  if (constexpr std::size_t kBytes = 4; rest_.size() >= kBytes && rest_[2] == '\r' &&
                                        rest_[3] == '\n' && rest_[1] >= '0' && rest_[1] <= '9') {
    number = rest_[1] - '0';
    rest_.remove_prefix(kBytes);
    return true;
  }
  const std::size_t end = rest_.find('\r');
  if (end == std::string_view::npos || end + 1 == rest_.size() || rest_[end + 1] != '\n' ||
      !read_integer(rest_.substr(1, end - 1), number)) {
    return false;
  }
  rest_.remove_prefix(end + base::kLineEnd.size());
  return true;
}

bool ReplyCursor::null() noexcept {
  return (rest_.starts_with("_\r\n") || rest_.starts_with("$-1\r\n") ||
          rest_.starts_with("*-1\r\n")) &&
         skip();
}

bool ReplyCursor::array(std::int64_t& count) noexcept {
  const char kind = type();
  if (kind == '_') {
    count = -1;
    return skip();
  }
  // Each element takes at least one byte, so a valid count cannot exceed the remaining size.
  if ((kind != '*' && kind != '~' && kind != '%') || !number_line(count) || count < -1 ||
      count > std::ssize(rest_)) {
    return fail();
  }
  count *= kind == '%' && count > 0 ? 2 : 1;
  return true;
}

bool ReplyCursor::text(std::string_view& text) noexcept {
  const char kind = type();
  if (kind == '+') {
    return line(text);
  }
  std::int64_t length = 0;
  if ((kind != '$' && kind != '=') || !number_line(length) || length < 0 ||
      length > std::ssize(rest_) - 2) {
    return fail();
  }
  const auto size = static_cast<std::size_t>(length);
  if (rest_[size] != '\r' || rest_[size + 1] != '\n') {
    return fail();
  }
  text = rest_.substr(0, size);
  rest_.remove_prefix(size + base::kLineEnd.size());
  constexpr std::size_t kFormatBytes = 4;  // A verbatim string has a prefix such as "txt:".
  if (kind == '=' && size >= kFormatBytes) {
    text.remove_prefix(kFormatBytes);
  }
  return true;
}

bool ReplyCursor::integer(std::int64_t& number) noexcept {
  return (type() == ':' && number_line(number)) || fail();
}

bool ReplyCursor::value(std::string_view& bytes) noexcept {
  std::size_t size = rest_.empty() ? 0 : short_reply_size(rest_);
  if (size == 0) {
    const ReplyScanner::Scan scan = ReplyScanner().scan(rest_);
    if (scan.state != ReplyScanner::State::End) {
      return fail();
    }
    size = scan.taken_bytes;
  }
  bytes = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return true;
}

std::optional<std::int64_t> integer_of(std::string_view reply) noexcept {
  std::int64_t number = 0;
  return ReplyCursor(reply).integer(number) ? std::optional(number) : std::nullopt;
}

std::optional<std::string_view> bulk_of(std::string_view reply) noexcept {
  std::string_view content;
  const bool is_bulk = reply.starts_with('$') && ReplyCursor(reply).text(content);
  return is_bulk ? std::optional(content) : std::nullopt;
}

bool split_array(std::string_view reply, std::vector<std::string_view>& elements) {
  elements.clear();
  ReplyCursor cursor(reply);
  std::int64_t count = -1;
  if (cursor.type() == '*' && cursor.array(count)) {
    while (count > 0 && cursor.value(elements.emplace_back())) {
      --count;
    }
  }
  return count == 0 && cursor.is_over();
}

bool split_words(std::string_view reply, std::vector<std::string_view>& words) {
  words.clear();
  ReplyCursor cursor(reply);
  std::int64_t count = -1;
  if (cursor.type() == '*' && cursor.array(count)) {
    while (count > 0 && cursor.type() == '$' && cursor.text(words.emplace_back())) {
      --count;
    }
  }
  return count == 0 && cursor.is_over();
}

std::optional<std::string_view> first_text_in(std::string_view reply) noexcept {
  ReplyCursor cursor(reply);
  for (std::int64_t count = 0; cursor.type() == '*';) {
    cursor.array(count);
  }
  std::string_view text;
  return cursor.text(text) ? std::optional(text) : std::nullopt;
}

std::string_view info_field(std::string_view info, std::string_view name, char separator) noexcept {
  for (std::size_t at = info.find(name); at != std::string_view::npos;
       at = info.find(name, at + 1)) {
    const std::string_view rest = info.substr(at + name.size());
    if ((at == 0 || info[at - 1] == '\n') && rest.starts_with(separator)) {
      return rest.substr(0, rest.find_first_of(base::kLineEnd)).substr(1);
    }
  }
  return {};
}

}  // namespace kvferry::resp
