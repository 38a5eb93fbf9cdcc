#include "proxy/route/chunks/chunk_format.h"

#include <algorithm>
#include <fmt/format.h>

#include "core/base/number_text.h"
#include "core/protocol/memcache/request.h"

namespace kvferry::route {

namespace {

constexpr std::string_view kIndexVersionPrefix = "1-";

}  // namespace

std::string format_chunk_index(const ChunkIndex& index) {
  return fmt::format("{}{}-{}", kIndexVersionPrefix, index.count, index.id);
}

std::optional<ChunkIndex> parse_chunk_index(std::string_view text) {
  if (!text.starts_with(kIndexVersionPrefix)) {
    return std::nullopt;
  }
  const ChunkIndex index{
      .count = base::leading_number<std::uint32_t>(text.substr(kIndexVersionPrefix.size())),
      .id = base::leading_number(text.substr(text.rfind('-') + 1))};
  if (index.count == 0 || index.count > kChunksMax || format_chunk_index(index) != text) {
    return std::nullopt;
  }
  return index;
}

std::string chunk_key(std::string_view key, std::uint32_t number, std::uint64_t id) {
  // Different keys may become equal here. The identifier still keeps their chunks apart.
  const std::string suffix = fmt::format(":{}:{}", number, id);
  const bool fits = key.size() + suffix.size() <= memcache::kKeyBytesMax;
  std::string text(fits ? key : key.substr(0, kShortenedKeyBytes));
  std::ranges::replace_if(
      text, [](char byte) { return byte == ' ' || byte == '\r' || byte == '\n' || byte == '\0'; },
      '_');
  return text + suffix;
}

}  // namespace kvferry::route
