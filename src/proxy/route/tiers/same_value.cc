#include "proxy/route/tiers/same_value.h"

#include <algorithm>
#include <cstddef>
#include <fmt/format.h>
#include <optional>
#include <string>
#include <utility>

#include "core/base/number_text.h"
#include "core/protocol/resp/reply_cursor.h"

namespace kvferry::route {
namespace {

/// PFCOUNT is a read, but caches its result in the header of a HyperLogLog.
constexpr std::size_t kHyperLogLogHeadBytes = 16;

std::optional<std::string_view> string_content(std::string_view reply) {
  const std::optional<std::string_view> text = resp::bulk_of(reply);
  const bool has_head = text && text->starts_with("HYLL") && text->size() >= kHyperLogLogHeadBytes;
  return has_head ? text->substr(kHyperLogLogHeadBytes) : text;
}

/// Returns each member of a set, a hash or a sorted set with its value or score.
std::vector<std::pair<std::string_view, std::string>> sorted_members(std::string_view type,
                                                                     std::string_view reply) {
  std::vector<std::string_view> words;
  resp::split_words(reply, words);
  const std::size_t width = type == "set" ? 1 : 2;
  std::vector<std::pair<std::string_view, std::string>> members;
  for (std::size_t i = 0; i + width <= words.size(); i += width) {
    const std::string_view value = words[i + width - 1];
    double score = 0;  // Versions print the same score differently.
    const bool is_score = type == "zset" && base::read_number(value, score);
    members.emplace_back(words[i], is_score ? fmt::to_string(score + 0.0) : std::string(value));
  }
  std::ranges::sort(members);
  return members;
}

}  // namespace

std::vector<std::string_view> value_read(std::string_view type, std::string_view key) {
  if (type == "list") {
    return {"LRANGE", key, "0", "-1"};
  }
  if (type == "zset") {
    return {"ZRANGE", key, "0", "-1", "WITHSCORES"};
  }
  if (type == "stream") {
    return {"XRANGE", key, "-", "+"};
  }
  if (type == "set" || type == "hash") {
    return {type == "set" ? "SMEMBERS" : "HGETALL", key};
  }
  return {type == "string" ? "GET" : "DUMP", key};
}

bool is_same_redis_value(std::string_view type, std::string_view new_reply,
                         std::string_view old_reply) {
  const bool is_absent = old_reply == "$-1\r\n" || (old_reply == "*0\r\n" && type != "stream");
  if (is_absent || new_reply == old_reply) {
    return true;
  }
  if (type == "set" || type == "hash" || type == "zset") {
    return sorted_members(type, new_reply) == sorted_members(type, old_reply);
  }
  return type == "string" && string_content(new_reply) == string_content(old_reply);
}

}  // namespace kvferry::route
