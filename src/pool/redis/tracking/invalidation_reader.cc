#include "pool/redis/tracking/invalidation_reader.h"

#include "protocol/resp/reply_cursor.h"

namespace kvferry::pool {

InvalidationKind read_invalidation(std::string_view push, std::vector<std::string_view>& keys) {
  constexpr std::string_view kHead = ">2\r\n$10\r\ninvalidate\r\n";
  keys.clear();
  if (!push.starts_with(kHead)) {
    return InvalidationKind::OtherPush;
  }
  const std::string_view body = push.substr(kHead.size());
  if (body == "_\r\n" || body == "*-1\r\n" || body == "$-1\r\n") {
    return InvalidationKind::Everything;
  }
  resp::ReplyCursor cursor(body);
  std::int64_t count = 0;
  if (!cursor.array(count) || count < 0) {
    return InvalidationKind::Malformed;
  }
  std::string_view key;
  for (; count > 0 && cursor.text(key); --count) {
    keys.push_back(key);
  }
  return count == 0 && cursor.is_over() ? InvalidationKind::Keys : InvalidationKind::Malformed;
}

}  // namespace kvferry::pool
