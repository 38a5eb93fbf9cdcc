#include "core/request/redis_type.h"

#include <algorithm>

namespace kvferry::request {

RedisType type_of(std::string_view reply) noexcept {
  if (reply.empty()) {
    return RedisType::None;
  }
  const bool has_no_size = reply.size() > 1 && reply[1] == '-';
  switch (reply.front()) {
    case '+':
      return RedisType::Simple;
    case '-':
    case '!':
      return RedisType::Error;
    case ':':
      return RedisType::Integer;
    case '_':
      return RedisType::Null;
    case '$':
      return has_no_size ? RedisType::Null : RedisType::Bulk;
    case '*':
    case '>':
      return has_no_size ? RedisType::Null : RedisType::Array;
    case '#':
      return RedisType::Boolean;
    case ',':
      return RedisType::Double;
    case '(':
      return RedisType::Big;
    case '=':
      return RedisType::Verbatim;
    case '%':
      return RedisType::Map;
    case '~':
      return RedisType::Set;
    default:
      return RedisType::None;
  }
}

std::string_view text_of_reply(std::string_view reply) noexcept {
  const std::size_t end = reply.find('\r');
  if (end == std::string_view::npos) {
    return {};
  }
  if (reply.front() == '+' || reply.front() == '-') {
    return reply.substr(1, end - 1);
  }
  if (reply.front() != '!') {
    return {};
  }
  // A blob error has its size on the first line, and a line end after its text.
  reply.remove_prefix(std::min(end + 2, reply.size()));
  return reply.substr(0, reply.size() < 2 ? 0 : reply.size() - 2);
}

}  // namespace kvferry::request
