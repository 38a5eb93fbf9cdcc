#include "ring/stores/strings/peer_limit.h"

#include <algorithm>
#include <fmt/format.h>
#include <string_view>
#include <vector>

#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::convergence {
namespace {

std::size_t longest_value_bytes(std::string_view command, bool is_redis) {
  if (!is_redis) {
    constexpr std::string_view kLineEnd = "\r\n";
    const std::size_t line_bytes = std::min(command.find(kLineEnd), command.size());
    return command.size() - std::min(command.size(), line_bytes + (2 * kLineEnd.size()));
  }
  std::vector<std::string_view> words;
  if (!resp::split_words(command, words) || words.empty()) {
    return 0;
  }
  return std::ranges::max(words, {}, &std::string_view::size).size();
}

}  // namespace

std::string peer_limit_error(const LogRequest& request, std::uint64_t peer_item_bytes_max,
                             bool is_redis) {
  if (peer_item_bytes_max == 0 || request.kind == LogRequest::Kind::Read || request.keys.empty()) {
    return {};
  }
  if (request.command.size() + kItemOverheadBytesMax <= peer_item_bytes_max) {
    return {};
  }
  const std::size_t value_bytes = longest_value_bytes(request.command, is_redis);
  const std::size_t key_bytes = std::ranges::max(request.keys, {}, &std::string_view::size).size();
  if (value_bytes + key_bytes + kItemOverheadBytesMax <= peer_item_bytes_max) {
    return {};
  }
  return fmt::format(
      "{} kvferry: the value has {} bytes, but on another node an item may have {} with its key; "
      "raise that node's item_size_max, or the option -I of its memcached\r\n",
      is_redis ? "-ERR" : "SERVER_ERROR", value_bytes, peer_item_bytes_max);
}

}  // namespace kvferry::convergence
