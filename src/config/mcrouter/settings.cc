#include "config/mcrouter/settings.h"

#include <algorithm>
#include <fmt/format.h>

namespace kvferry::mcrouter {

std::optional<std::string> parse_routing_prefix(std::string_view text) {
  std::string prefix =
      fmt::format("{}{}{}", text.starts_with('/') ? "" : "/", text, text.ends_with('/') ? "" : "/");
  const auto is_blank = [](char byte) { return static_cast<unsigned char>(byte) <= ' '; };
  if (std::ranges::count(prefix, '/') != 3 || prefix.find("//") != std::string::npos ||
      std::ranges::any_of(prefix, is_blank)) {
    return std::nullopt;
  }
  return prefix;
}

}  // namespace kvferry::mcrouter
