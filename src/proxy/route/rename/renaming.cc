#include "proxy/route/rename/renaming.h"

#include <algorithm>

namespace kvferry::route {
namespace {

/// Returns the pattern that matches only `text`.
std::string literal_pattern(std::string_view text) {
  constexpr std::string_view kSpecialBytes = "*?[]\\";
  std::string pattern;
  for (const char byte : text) {
    pattern.append(kSpecialBytes.find(byte) == std::string_view::npos ? "" : "\\").push_back(byte);
  }
  return pattern;
}

}  // namespace

void Renaming::to_server(std::string_view text, std::size_t at, std::string& out) const {
  out.assign(text);
  if (text.substr(at).starts_with(from)) {
    out.replace(at, from.size(), to);
  }
}

bool Renaming::may_concern(std::string_view pattern) const {
  const std::string_view start = fixed_start_of(pattern);
  return start.starts_with(from) || from.starts_with(start);
}

std::string Renaming::pattern_to_server(std::string_view pattern) const {
  if (!may_concern(pattern)) {
    return std::string(pattern);
  }
  const std::string_view start = fixed_start_of(pattern);
  const std::string spelled_from = start.starts_with(from) ? from : literal_pattern(from);
  if (pattern.starts_with(spelled_from)) {
    return literal_pattern(to).append(pattern.substr(spelled_from.size()));
  }
  // A pattern such as *:cart may match a part of the old prefix, and names without that prefix.
  std::string_view shared = to;
  if (!covers_all_keys) {
    shared = {shared.begin(), std::ranges::mismatch(shared, start).in1};
  }
  return literal_pattern(shared).append("*");
}

}  // namespace kvferry::route
